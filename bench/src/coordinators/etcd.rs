//! The etcd baseline: three members with default settings, accessed over gRPC like etcd's own clients.

use super::{
    member_address::MemberAddress,
    write_values::{KEYS, VALUES, value},
};
use crate::{
    load_generator::{self, LoadClient},
    process::Process,
    report::note,
};
use bytes::{BufMut as _, Bytes, BytesMut};
use h2::client::SendRequest;
use http::{HeaderMap, Method, Request};
use std::{
    env,
    fs::File,
    io,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
    time::Duration,
};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Looks up `program` in `PATH`.
pub(super) fn find(program: &Path) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let found = env::split_paths(&path).map(|folder| folder.join(program)).find(|program| program.is_file());
    if found.is_none() {
        note("etcd not found, skipping it: apt-get install etcd-server, or --etcd FILE");
    }
    found
}

/// Starts a member of the group.
pub(super) fn start(
    program: &Path,
    folder: &Path,
    addresses: &[MemberAddress],
    index: usize,
) -> anyhow::Result<Process> {
    let name = |at: usize| format!("member-{}", at + 1);
    let all: Vec<_> =
        addresses.iter().enumerate().map(|(at, address)| format!("{}=http://{}", name(at), address.members)).collect();
    let clients = format!("http://{}", addresses[index].clients);
    let members = format!("http://{}", addresses[index].members);
    let log = File::create(folder.join(format!("{}.log", name(index))))?;
    let mut command = Command::new(program);
    for (variable, _) in env::vars_os() {
        if variable.to_str().is_some_and(|name| name.starts_with("ETCD_")) {
            command.env_remove(variable);
        }
    }
    command
        .args(["--name", &name(index), "--logger", "zap", "--log-level", "error"])
        .args(["--listen-client-urls", &clients, "--advertise-client-urls", &clients])
        .args(["--listen-peer-urls", &members, "--initial-advertise-peer-urls", &members])
        .args(["--initial-cluster", &all.join(","), "--initial-cluster-state", "new"])
        .arg("--data-dir")
        .arg(folder.join(name(index)))
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log);
    Process::spawn(&name(index), &mut command)
}

/// Returns the index of the leader.
pub(super) fn leader(addresses: &[MemberAddress]) -> io::Result<Option<usize>> {
    for (index, address) in addresses.iter().enumerate() {
        let metrics = load_generator::once(address.clients, b"GET /metrics HTTP/1.1\r\nHost: bench\r\n\r\n")?;
        if String::from_utf8_lossy(&metrics).lines().any(|line| line == "etcd_server_is_leader 1") {
            return Ok(Some(index));
        }
    }
    Ok(None)
}

/// Builds `Put` messages. Consecutive writes to a key have different values.
pub(super) fn puts() -> Arc<Vec<Bytes>> {
    let one = |number: usize| put(format!("/materials/{:012}", number % KEYS).as_bytes(), value(number).as_bytes());
    Arc::new((0..KEYS * VALUES).map(one).collect())
}

/// Encodes a `PutRequest` as protobuf in a gRPC frame.
fn put(key: &[u8], value: &[u8]) -> Bytes {
    let mut message = BytesMut::new();
    for (number, field) in [(1, key), (2, value)] {
        message.put_u8(number << 3 | 2);
        let mut len = field.len();
        while len >= 0x80 {
            message.put_u8(len as u8 | 0x80);
            len >>= 7;
        }
        message.put_u8(len as u8);
        message.put_slice(field);
    }
    let mut framed = BytesMut::new();
    framed.put_u8(0);
    framed.put_u32(message.len() as u32);
    framed.put(message);
    framed.freeze()
}

/// A persistent HTTP/2 connection. Must be used in [`load_generator::block_on_local`].
pub(super) struct EtcdClient {
    send: SendRequest<Bytes>,
    messages: Arc<Vec<Bytes>>,
    url: String,
}

impl EtcdClient {
    pub(super) async fn open(address: SocketAddr, messages: Arc<Vec<Bytes>>) -> io::Result<Self> {
        let stream = load_generator::connect(address).await?;
        let (send, connection) = h2::client::handshake(stream).await.map_err(io::Error::other)?;
        tokio::task::spawn_local(async move {
            // Requests report connection errors.
            let _ = connection.await;
        });
        Ok(Self { send, messages, url: format!("http://{address}/etcdserverpb.KV/Put") })
    }

    async fn put(&mut self, message: Bytes) -> Result<usize, h2::Error> {
        let mut request = Request::new(());
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.url.parse().map_err(|_| h2::Reason::INTERNAL_ERROR)?;
        let headers = request.headers_mut();
        headers.insert("content-type", http::HeaderValue::from_static("application/grpc"));
        headers.insert("te", http::HeaderValue::from_static("trailers"));
        let mut send = self.send.clone().ready().await?;
        let (response, mut body) = send.send_request(request, false)?;
        body.send_data(message, true)?;
        let response = response.await?;
        let rejected_in_headers = is_rejected(response.headers());
        let mut body = response.into_body();
        let mut len = 0;
        while let Some(chunk) = body.data().await {
            let chunk = chunk?;
            len += chunk.len();
            body.flow_control().release_capacity(chunk.len())?;
        }
        let trailers = body.trailers().await?.unwrap_or_default();
        if rejected_in_headers || is_rejected(&trailers) || !trailers.contains_key(STATUS) {
            Err(h2::Reason::REFUSED_STREAM.into())
        } else {
            Ok(len)
        }
    }
}

const STATUS: &str = "grpc-status";

fn is_rejected(headers: &HeaderMap) -> bool {
    headers.get(STATUS).is_some_and(|status| status != "0")
}

impl LoadClient for EtcdClient {
    async fn request(&mut self, number: usize) -> io::Result<usize> {
        let message = self.messages[number % self.messages.len()].clone();
        let result = tokio::time::timeout(RESPONSE_TIMEOUT, self.put(message)).await;
        result.map_err(|_| io::Error::other("request timed out"))?.map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn put_is_encoded_as_framed_protobuf() {
        assert_eq!(&put(b"k", b"vw")[..], b"\0\0\0\0\x07\x0a\x01k\x12\x02vw");
        let long = put(b"", &[b'x'; 300]);
        assert_eq!(&long[..10], b"\0\0\0\x01\x31\x0a\0\x12\xac\x02");
        assert_eq!(long.len(), 310);
    }
}
