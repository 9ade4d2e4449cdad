//! RPCs to other coordinators: JSON over HTTP/1.1, with TLS if a secret is configured. Each request in flight has a
//! separate connection, so a snapshot or a large batch never delays a heartbeat. Entries and heartbeats use a
//! [stream](super::append_stream) where they can.

use super::{
    addresses::Addresses,
    append_stream::{StreamSlot, frame, unframed},
    types::{TypeConfig, Vote},
};
use crate::store::snapshot_format::Snapshot;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, future::BoxFuture, stream::BoxStream};
use microtome_incoming_http::{Auth, Tls, tls::Peer};
use microtome_outgoing_http::{
    CallLog,
    clients::{self, Caller},
    end_forgotten_connections, test_caller,
};
use microtome_proto::{ClusterId, CoordinatorId};
use openraft::{
    BasicNode, OptionalSend,
    alias::SnapshotOf,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable},
    network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential},
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};
use std::{
    collections::BTreeMap,
    io,
    io::Read,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::task::spawn_blocking;

/// The header with the recipient's id.
pub(crate) const TO: &str = "microtome-to";
/// The header with the sender's cluster, once it knows it.
pub(crate) const CLUSTER: &str = "microtome-cluster";
/// The header with the lineage of the sender's state, if it was restored from a backup or a survivor's log.
pub(crate) const LINEAGE: &str = "microtome-lineage";
/// The header with the sender's protocol version.
pub(crate) const PROTOCOL: &str = "microtome-protocol";
/// The header with the leader's vote beside a snapshot.
pub(crate) const VOTE: &str = "microtome-vote";

/// Entries have to reach the follower's disk, which takes longer than a heartbeat may.
const APPEND_TIMEOUT_MIN: Duration = Duration::from_secs(2);
/// Bytes per second of the slowest link on which a follower still catches up: 1 Mbit/s.
const LINK_RATE_MIN: f64 = 125_000.0;
/// How long the notice of a commit waits for further entries. Only followers wait for it, and no client.
const COMMIT_NOTICE_DELAY: Duration = Duration::from_millis(5);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Bytes of a snapshot read from disk at once.
const CHUNK_LEN: usize = 256 << 10;

type RpcFailure = RPCError<TypeConfig>;

/// URLs of the coordinators, and the HTTP client for calls to other servers.
pub(crate) struct Peers {
    pub(crate) id: CoordinatorId,
    pub(super) addresses: Addresses,
    pub(crate) node_calls: Arc<CallLog>,
    cluster: Mutex<Option<ClusterId>>,
    /// See [`FoundingRecord::lineage`](crate::core::data::records::cluster::FoundingRecord::lineage); none while it is not known.
    lineage: OnceLock<Option<String>>,
    /// This coordinator's protocol version.
    pub(crate) protocol: u32,
    auth: Auth,
    tls: Tls,
    /// For requests that may have a large body.
    http: Pools,
    /// For the others. See [`end_forgotten_connections`].
    brisk_http: Pools,
    /// For [test calls](super::peer_calls) to coordinators.
    unpooled: reqwest::Client,
}

/// A client for each kind of peer, so that a connection is never reused for one that it was not verified for.
struct Pools {
    coordinators: reqwest::Client,
    servers: reqwest::Client,
    unverified: reqwest::Client,
}

impl Pools {
    fn new(tls: &Tls, builder: impl Fn() -> reqwest::ClientBuilder) -> Result<Self, String> {
        let client = |peer| {
            builder()
                .tls_backend_preconfigured(tls.client_config(peer).map_err(|error| error.to_string())?)
                .connect_timeout(CONNECT_TIMEOUT)
                .tcp_nodelay(true)
                .build()
                .map_err(|error| error.to_string())
        };
        Ok(Self {
            coordinators: client(Peer::Coordinator)?,
            servers: client(Peer::Server)?,
            unverified: client(Peer::Unverified)?,
        })
    }

    const fn of(&self, peer: Peer) -> &reqwest::Client {
        match peer {
            Peer::Coordinator => &self.coordinators,
            Peer::Server => &self.servers,
            Peer::Unverified => &self.unverified,
        }
    }
}

impl Peers {
    pub(crate) fn new(
        id: CoordinatorId,
        urls: BTreeMap<CoordinatorId, String>,
        cluster: Option<ClusterId>,
        protocol: u32,
        auth: Auth,
        tls: Tls,
    ) -> Result<Self, String> {
        let http = Pools::new(&tls, || clients::inside(Caller::Server))?;
        let brisk_http = Pools::new(&tls, || end_forgotten_connections(clients::inside(Caller::Server)))?;
        let config = |peer| tls.client_config(peer).map_err(|error| error.to_string());
        let unpooled = test_caller(config(Peer::Coordinator)?).map_err(|error| error.to_string())?;
        let node_calls = CallLog::new(config(Peer::Server)?, tls.encrypts()).map_err(|error| error.to_string())?;
        Ok(Self {
            id,
            addresses: Addresses::new(urls),
            node_calls,
            cluster: Mutex::new(cluster),
            lineage: OnceLock::new(),
            protocol,
            auth,
            tls,
            http,
            brisk_http,
            unpooled,
        })
    }

    /// Returns the configured coordinators, including this one.
    pub(crate) fn configured(&self) -> &BTreeMap<CoordinatorId, String> {
        self.addresses.configured()
    }

    /// Returns where a coordinator is called. `node` has its address in the log.
    pub(crate) fn url(&self, id: CoordinatorId, node: Option<&BasicNode>) -> Option<String> {
        self.addresses.current(id, node.map(|node| node.addr.as_str()))
    }

    pub(super) fn own_url(&self) -> String {
        self.url(self.id, None).unwrap_or_default()
    }

    pub(crate) fn cluster(&self) -> Option<ClusterId> {
        self.cluster.lock().clone()
    }

    pub(crate) fn set_cluster(&self, cluster: &ClusterId) {
        self.cluster.lock().get_or_insert_with(|| cluster.clone());
    }

    /// Returns the lineage of this coordinator's state. The outer `None` means that it is not known yet.
    pub(crate) fn lineage(&self) -> Option<&Option<String>> {
        self.lineage.get()
    }

    /// Sets the lineage once. Messages with another lineage are rejected from then on.
    pub(crate) fn set_lineage(&self, lineage: Option<String>) {
        self.lineage.get_or_init(|| lineage);
    }

    /// Builds a request to a node without this server's token. Uses TLS if the cluster does.
    pub(crate) fn proxy_request(&self, method: reqwest::Method, url: &str) -> reqwest::RequestBuilder {
        self.plain_request(Peer::Server, method, url)
    }

    pub(crate) fn plain_request(&self, peer: Peer, method: reqwest::Method, url: &str) -> reqwest::RequestBuilder {
        self.traced(self.http.of(peer), method, url)
    }

    /// Like [`plain_request`](Self::plain_request), for a body that the other server reads at once.
    pub(crate) fn small_request(&self, peer: Peer, method: reqwest::Method, url: &str) -> reqwest::RequestBuilder {
        self.traced(self.brisk_http.of(peer), method, url)
    }

    fn traced(&self, http: &reqwest::Client, method: reqwest::Method, url: &str) -> reqwest::RequestBuilder {
        let request = http.request(method, &*self.tls.request_url(url));
        match microtome_incoming_http::traces::trace_parent() {
            Some(parent) => request.header(microtome_proto::proxy::TRACE_PARENT, parent),
            None => request,
        }
    }

    /// Builds a request to a node, with a pass for that node if authentication is on.
    pub(crate) fn call(&self, method: reqwest::Method, url: &str) -> reqwest::RequestBuilder {
        self.with_token(Peer::Server, url, self.small_request(Peer::Server, method, url))
    }

    pub(crate) fn call_coordinator(&self, method: reqwest::Method, url: &str) -> reqwest::RequestBuilder {
        self.with_token(Peer::Coordinator, url, self.plain_request(Peer::Coordinator, method, url))
    }

    /// Returns the token with which this coordinator calls the server at `url`, if authentication is on.
    pub(crate) fn token_for(&self, peer: Peer, url: &str) -> Option<String> {
        if peer == Peer::Coordinator {
            self.auth.server_token(&format!("coordinator {}", self.id))
        } else {
            self.auth.pass_to_node(url)
        }
    }

    fn with_token(&self, peer: Peer, url: &str, request: reqwest::RequestBuilder) -> reqwest::RequestBuilder {
        match self.token_for(peer, url) {
            Some(token) => request.bearer_auth(token),
            None => request,
        }
    }

    /// Like [`call`](Self::call), for a GET that is sent to all servers.
    pub(crate) fn poll(&self, peer: Peer, url: &str) -> reqwest::RequestBuilder {
        self.with_token(peer, url, self.brisk_http.of(peer).get(&*self.tls.request_url(url)))
    }

    /// Builds a request to another coordinator, with the raft headers.
    pub(crate) fn request(&self, method: reqwest::Method, url: &str, target: CoordinatorId) -> reqwest::RequestBuilder {
        self.with_raft_headers(self.call_coordinator(method, url), target)
    }

    /// Builds a test call to another coordinator, which tells it this one's URL.
    pub(super) fn introduce(&self, url: &str, target: CoordinatorId) -> reqwest::RequestBuilder {
        let request = self.unpooled.get(&*self.tls.request_url(url));
        let request = request.query(&[("of", self.id.to_string()), ("url", self.own_url())]);
        self.with_raft_headers(self.with_token(Peer::Coordinator, url, request), target)
    }

    fn with_raft_headers(&self, request: reqwest::RequestBuilder, target: CoordinatorId) -> reqwest::RequestBuilder {
        let request = request.header(TO, target).header(PROTOCOL, self.protocol);
        let request = match self.lineage() {
            Some(Some(lineage)) => request.header(LINEAGE, lineage),
            _ => request,
        };
        match self.cluster() {
            Some(cluster) => request.header(CLUSTER, cluster.as_str()),
            None => request,
        }
    }
}

pub(crate) struct Network(pub(crate) Arc<Peers>);

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = PeerConnection;

    async fn new_client(&mut self, target: CoordinatorId, node: &BasicNode) -> PeerConnection {
        PeerConnection { peers: Arc::clone(&self.0), target, node: node.clone(), stream: StreamSlot::default() }
    }
}

/// RPC client for one coordinator.
pub(crate) struct PeerConnection {
    peers: Arc<Peers>,
    target: CoordinatorId,
    node: BasicNode,
    stream: StreamSlot,
}

impl PeerConnection {
    /// It may change at any time.
    fn url(&self) -> String {
        self.peers.url(self.target, Some(&self.node)).unwrap_or_default()
    }

    async fn call<T: DeserializeOwned>(
        &self,
        action: RPCTypes,
        path: &str,
        message: &impl Serialize,
        timeout: Duration,
    ) -> Result<T, RpcFailure> {
        self.send(action, self.post(path).json(message), timeout).await
    }

    fn post(&self, path: &str) -> reqwest::RequestBuilder {
        self.peers.request(reqwest::Method::POST, &format!("{}/internal/v1/raft/{path}", self.url()), self.target)
    }

    async fn send<T: DeserializeOwned>(
        &self,
        action: RPCTypes,
        request: reqwest::RequestBuilder,
        timeout: Duration,
    ) -> Result<T, RpcFailure> {
        let response = request.timeout(timeout).send().await.map_err(|error| self.failure(action, &error, timeout))?;
        let status = response.status();
        if !status.is_success() {
            let text = response.text().await.unwrap_or_default();
            return Err(
                Unreachable::<TypeConfig>::from_string(format!("{} returned {status}: {text}", self.url())).into()
            );
        }
        response.json().await.map_err(|error| self.failure(action, &error, timeout))
    }

    fn failure(&self, action: RPCTypes, error: &reqwest::Error, timeout: Duration) -> RpcFailure {
        if error.is_connect() || error.is_builder() {
            Unreachable::<TypeConfig>::new(error).into()
        } else if error.is_timeout() {
            Timeout::<TypeConfig> { action, id: self.peers.id, target: self.target, timeout }.into()
        } else {
            NetworkError::<TypeConfig>::new(error).into()
        }
    }
}

impl RaftNetworkV2<TypeConfig> for PeerConnection {
    type SnapshotData = Snapshot;

    async fn append_entries(
        &mut self,
        message: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RpcFailure> {
        let frame = frame(&message).map_err(|error| NetworkError::<TypeConfig>::new(&error))?;
        let mut timeout = option.soft_ttl();
        if !message.entries.is_empty() {
            timeout = timeout.max(APPEND_TIMEOUT_MIN) + Duration::from_secs_f64(frame.len() as f64 / LINK_RATE_MIN);
        }
        let (action, target) = (RPCTypes::AppendEntries, self.target);
        let requests = || {
            let peers = Arc::clone(&self.peers);
            let node = self.node.clone();
            move || {
                let url = peers.url(target, Some(&node)).unwrap_or_default();
                peers.request(reqwest::Method::POST, &format!("{url}/internal/v1/raft/stream"), target)
            }
        };
        if let Some(stream) = self.stream.take(requests) {
            let exchanged = tokio::time::timeout(timeout, stream.exchange(frame.clone())).await;
            let timed_out = |_| Timeout::<TypeConfig> { action, id: self.peers.id, target, timeout };
            if let Some((stream, response)) = exchanged.map_err(timed_out)? {
                self.stream.put_back(stream);
                return Ok(response);
            }
        }
        let request = self.post("append").header(reqwest::header::CONTENT_TYPE, "application/json");
        Box::pin(self.send(action, request.body(unframed(&frame)), timeout)).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<StreamAppendResult<TypeConfig>, RpcFailure>>, RpcFailure>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        stream_append_sequential(self, Box::pin(merge_commit_notices(input)), option)
    }

    async fn vote(
        &mut self,
        message: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcFailure> {
        self.call(RPCTypes::Vote, "vote", &message, option.soft_ttl()).await
    }

    async fn pre_vote(
        &mut self,
        message: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcFailure> {
        self.call(RPCTypes::Vote, "pre-vote", &message, option.soft_ttl()).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, Snapshot>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let url = format!("{}/internal/v1/raft/snapshot", self.url());
        let vote = serde_json::to_string(&vote).map_err(|error| NetworkError::<TypeConfig>::new(&error))?;
        let request = self
            .peers
            .request(reqwest::Method::POST, &url, self.target)
            .header(VOTE, vote)
            .header(reqwest::header::CONTENT_LENGTH, snapshot.snapshot.len())
            .body(reqwest::Body::wrap_stream(chunks(snapshot.snapshot.reader())));
        tokio::select! {
            closed = cancel => Err(closed.into()),
            answer = self.send(RPCTypes::InstallSnapshot, request, option.soft_ttl()) => Ok(answer?),
        }
    }

    async fn transfer_leader(
        &mut self,
        message: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcFailure> {
        self.call(RPCTypes::TransferLeader, "transfer", &message, option.soft_ttl()).await
    }
}

/// After each write, raft sends a message that only announces the commit. If entries follow soon, they announce it instead,
/// which halves the messages of a busy client. A heartbeat is the only message of its stream, so it does not wait.
fn merge_commit_notices(
    input: impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
) -> impl Stream<Item = AppendEntriesRequest<TypeConfig>> {
    futures_util::stream::unfold(Box::pin(input.peekable()), |mut input| async move {
        let message = input.next().await?;
        if !message.entries.is_empty() {
            return Some((message, input));
        }
        let continues = |next: &AppendEntriesRequest<TypeConfig>| next.prev_log_id == message.prev_log_id;
        let next = tokio::time::timeout(COMMIT_NOTICE_DELAY, input.as_mut().next_if(continues)).await;
        Some((next.ok().flatten().unwrap_or(message), input))
    })
}

/// Streams a file in chunks that are read on demand on blocking threads.
fn chunks(reader: impl Read + Send + 'static) -> impl Stream<Item = io::Result<Bytes>> {
    futures_util::stream::try_unfold(reader, |mut reader| async move {
        let read = spawn_blocking(move || {
            let mut chunk = vec![0; CHUNK_LEN];
            let len = reader.read(&mut chunk)?;
            chunk.truncate(len);
            io::Result::Ok((chunk, reader))
        });
        let (chunk, reader) = read.await.map_err(io::Error::other)??;
        Ok((!chunk.is_empty()).then(|| (Bytes::from(chunk), reader)))
    })
}
