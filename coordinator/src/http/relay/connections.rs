//! The relay's connections to the nodes.

use super::{
    OriginalClient,
    buffered_socket::{ADD_BUFFER, AddBuffer},
    resolver::Resolver,
};
use crate::http::App;
use axum::{
    body::Body,
    http::{HeaderMap, HeaderName, HeaderValue, Request, header, request::Parts},
    response::Response,
};
use hyper::body::Incoming;
use hyper_rustls::HttpsConnector;
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::{TokioExecutor, TokioTimer},
};
use microtome_proto::proxy;
use microtome_server::{
    Tls,
    tls::{Peer, TlsError},
};
use std::time::Duration;
use tokio::time::timeout;
use tower::util::MapResponse;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Nodes close idle connections after twice this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// For each direction of a transfer.
const BUFFER_LEN_MAX: usize = 256 << 10;
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Test calls in a row that a node may miss if no other node can take the request.
const MISSES_WITHOUT_SPARE: u32 = 8;
/// Relayed responses have the origin of the web page, whose login they must not reach. Browsers apply this in addition to
/// the node's own policy.
const SANDBOX: HeaderValue = HeaderValue::from_static("sandbox allow-scripts allow-downloads");

pub(super) struct Connections {
    /// Unlike reqwest, this leaves paths as they are, and passes trailers on.
    http: Client<HttpsConnector<MapResponse<HttpConnector<Resolver>, AddBuffer>>, Body>,
    tls: Tls,
}

impl Connections {
    pub(super) fn new(tls: &Tls) -> Result<Self, TlsError> {
        let mut tcp = HttpConnector::new_with_resolver(Resolver);
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        tcp.set_keepalive(Some(IDLE_TIMEOUT));
        tcp.set_keepalive_interval(Some(PROBE_TIMEOUT));
        let http = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .http1_max_buf_size(BUFFER_LEN_MAX)
            .build(HttpsConnector::from((MapResponse::new(tcp, ADD_BUFFER), tls.client_config(Peer::Server)?)));
        Ok(Self { http, tls: tls.clone() })
    }

    /// Asks a node for something small, without credentials.
    pub(super) async fn get(&self, node: &str, path: &str) -> Option<Response<Incoming>> {
        let uri = format!("{}{path}", self.tls.request_url(node)).parse().ok()?;
        timeout(PROBE_TIMEOUT, self.http.get(uri)).await.ok()?.ok()
    }
}

impl App {
    /// Waits for `work` as long as the node shows signs of life. A large region or the check of an upload takes long.
    pub(super) async fn while_alive<T>(&self, node: &str, has_spare: bool, work: impl Future<Output = T>) -> Option<T> {
        let misses_max = if has_spare { 1 } else { MISSES_WITHOUT_SPARE };
        self.group.peers().node_calls.while_answering(node, misses_max, work).await.ok()
    }
}

/// A client's request on its way to one node.
pub(super) struct NodeCall<'a> {
    pub(super) node: &'a str,
    /// With the query.
    pub(super) path: &'a str,
    pub(super) head: &'a Parts,
    /// Whether another node could take the request.
    pub(super) has_spare: bool,
}

impl NodeCall<'_> {
    /// Returns the response as the client may get it, or `None` if there is none.
    pub(super) async fn send(self, app: &App, body: Body) -> Option<Response> {
        let connections = &app.relay.connections;
        let mut headers =
            OriginalClient::of(self.head).introduce(app.group.peers(), self.node, self.head.headers.clone());
        remove(&mut headers, [header::CONNECTION, header::UPGRADE, header::COOKIE, header::PROXY_AUTHORIZATION]);
        headers.insert(const { HeaderName::from_static(proxy::ADDRESSES) }, HeaderValue::from_static(proxy::INTERNAL));
        let mut request = Request::new(body);
        *request.method_mut() = self.head.method.clone();
        *request.uri_mut() = [&connections.tls.request_url(self.node), self.path].concat().try_into().ok()?;
        *request.headers_mut() = headers;
        let outcome = app.while_alive(self.node, self.has_spare, connections.http.request(request)).await;
        let Some(Ok(mut response)) = outcome else {
            tracing::debug!(node = self.node, ?outcome, "a relayed request got no response");
            app.group.peers().node_calls.suspect(self.node);
            return None;
        };
        let headers = response.headers_mut();
        remove(headers, [header::CONNECTION, header::TRANSFER_ENCODING, header::SET_COOKIE]);
        headers.append(header::CONTENT_SECURITY_POLICY, SANDBOX);
        Some(response.map(Body::new))
    }
}

fn remove(headers: &mut HeaderMap, names: impl IntoIterator<Item = HeaderName>) {
    for name in names {
        headers.remove(name);
    }
}

/// Returns the path and the query of a request.
pub(super) fn path_of(head: &Parts) -> &str {
    head.uri.path_and_query().map_or("/", |path| path.as_str())
}
