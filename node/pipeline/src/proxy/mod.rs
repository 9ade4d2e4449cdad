//! An HTTP proxy on a Unix socket, through which programs reach the hosts that the operator has granted.
//!
//! A sandbox has no other network access. The proxy resolves names itself, so that DNS cannot point a granted name at
//! an internal machine (see [`address_filter`]). It records each host in the run's log. It does not inspect traffic; for
//! `https` it sees only the host name.

mod address_filter;
mod request_head;

use crate::{Log, sandbox::port_forwarding::API_PORT};
use address_filter::block_reason;
use microtome_proto::pipeline::Endpoint;
use parking_lot::Mutex;
use request_head::ProxyRequest;
use std::{
    collections::HashSet,
    io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpStream, UnixListener, UnixStream, lookup_host},
    sync::Semaphore,
    task::{JoinHandle, JoinSet},
    time::{sleep, timeout},
};

/// Maximum concurrent connections per program.
const CONNECTIONS_MAX: usize = 64;
/// Timeout for receiving the request head.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for resolving a host, and again for connecting to it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum number of distinct log lines.
const LINES_MAX: usize = 200;

/// The hosts that a program may connect to.
#[derive(Debug, Clone, Default)]
pub struct AllowedHosts {
    /// Hosts that the pipeline requested and the operator granted.
    pub hosts: Vec<Endpoint>,
    /// All hosts that the operator granted. A private address is reachable only if it is listed here.
    pub named: Vec<Endpoint>,
}

/// The proxy for one program. Stops when dropped.
#[derive(Debug)]
pub struct Proxy(JoinHandle<()>);

impl Drop for Proxy {
    fn drop(&mut self) {
        // This also drops the `JoinSet`, which aborts all connections.
        self.0.abort();
    }
}

struct ProxyState {
    allowed: AllowedHosts,
    log: Log,
    written: Mutex<HashSet<String>>,
    /// The node's socket. It is reachable through the proxy because many programs send every request there.
    api: Option<PathBuf>,
}

impl Proxy {
    /// Starts the proxy. Requests to the loopback port [`API_PORT`] are forwarded to the socket `api`.
    pub fn serve(listener: UnixListener, allowed: AllowedHosts, api: Option<&Path>, log: Log) -> Self {
        let (written, api) = (Mutex::default(), api.map(Path::to_owned));
        let shared = Arc::new(ProxyState { allowed, log, written, api });
        Self(tokio::spawn(async move {
            let (permits, mut connections) = (Arc::new(Semaphore::new(CONNECTIONS_MAX)), JoinSet::new());
            while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
                let Ok((program, _)) = listener.accept().await else {
                    // The node may be out of file descriptors for a moment.
                    sleep(ACCEPT_RETRY_DELAY).await;
                    continue;
                };
                while connections.try_join_next().is_some() {}
                let shared = Arc::clone(&shared);
                connections.spawn(async move {
                    // The program notices a broken connection.
                    let _ = shared.handle(program).await;
                    drop(permit);
                });
            }
        }))
    }
}

impl ProxyState {
    async fn handle(&self, mut program: UnixStream) -> io::Result<()> {
        let head = match timeout(HEAD_TIMEOUT, ProxyRequest::read(&mut program)).await {
            Ok(Ok(head)) => head,
            Ok(Err(reason)) => return reject(&mut program, "400 Bad Request", &reason).await,
            Err(_) => return Ok(()),
        };
        if let Some(api) = self.api.as_ref().filter(|_| head.to.port == API_PORT && head.to.host == "127.0.0.1") {
            return relay(program, UnixStream::connect(api).await?, &head).await;
        }
        let addresses = match self.addresses(&head.to).await {
            Ok(addresses) => addresses,
            Err(reason) => {
                self.log_once(&format!("network: {} is refused: {reason}", head.to));
                return reject(&mut program, "403 Forbidden", &format!("{} is refused: {reason}", head.to)).await;
            }
        };
        match timeout(CONNECT_TIMEOUT, TcpStream::connect(&*addresses)).await {
            Ok(Ok(host)) => {
                self.log_once(&format!("network: {}", head.to));
                relay(program, host, &head).await
            }
            failed => {
                let reason = match failed {
                    Ok(Err(error)) => error.to_string(),
                    _ => format!("no response within {} s", CONNECT_TIMEOUT.as_secs()),
                };
                self.log_once(&format!("network: {} cannot be reached: {reason}", head.to));
                reject(&mut program, "502 Bad Gateway", &format!("{} cannot be reached: {reason}", head.to)).await
            }
        }
    }

    /// Resolves a host to the addresses that the program may connect to.
    async fn addresses(&self, to: &Endpoint) -> Result<Vec<SocketAddr>, String> {
        if !self.allowed.hosts.contains(to) {
            return Err(
                "it was not granted to this pipeline, or 'network' in its pipeline.toml does not name it".to_owned()
            );
        }
        let found = timeout(CONNECT_TIMEOUT, lookup_host((&*to.host, to.port))).await;
        let found = found.map_err(|_| "the DNS lookup timed out".to_owned())?;
        let found: Vec<_> = found.map_err(|error| format!("the DNS lookup failed: {error}"))?.collect();
        let (rejected, allowed): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|address| block_reason(to, *address, &self.allowed.named).is_some());
        match rejected.first() {
            Some(address) if allowed.is_empty() => {
                Err(block_reason(to, *address, &self.allowed.named).unwrap_or_default())
            }
            None if allowed.is_empty() => Err("it has no address".to_owned()),
            _ => Ok(allowed),
        }
    }

    /// Writes a line to the run's log unless it is a repeat.
    fn log_once(&self, line: &str) {
        let mut written = self.written.lock();
        if written.len() < LINES_MAX && written.insert(line.to_owned()) {
            self.log.line(line);
        }
    }
}

/// Relays bytes between the program and the host until both have closed.
async fn relay(
    mut program: UnixStream,
    mut host: impl AsyncRead + AsyncWrite + Unpin,
    head: &ProxyRequest,
) -> io::Result<()> {
    if head.is_tunnel {
        program.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").await?;
    }
    host.write_all(&head.forwarded).await?;
    copy_bidirectional(&mut program, &mut host).await.map(drop)
}

async fn reject(program: &mut UnixStream, status: &str, reason: &str) -> io::Result<()> {
    let body = format!("{reason}\n");
    let len = body.len();
    let response = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: {len}\r\nConnection: close\r\n\r\n{body}"
    );
    program.write_all(response.as_bytes()).await
}

#[cfg(test)]
#[path = "proxy_test.rs"]
mod proxy_test;
