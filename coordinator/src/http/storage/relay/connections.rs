//! The relay's calls to the nodes.

use super::OriginalClient;
use crate::http::App;
use axum::{
    body::Body,
    http::{HeaderName, HeaderValue, header, request::Parts},
    response::Response,
};
use microtome_incoming_http::passing::{PassedRequest, while_alive};
use microtome_proto::proxy;

/// Relayed responses have the origin of the web page, whose login they must not reach. Browsers apply this in addition to
/// the node's own policy.
const SANDBOX: HeaderValue = HeaderValue::from_static("sandbox allow-scripts allow-downloads");

impl App {
    /// Waits for `work` as long as the node shows signs of life.
    pub(super) async fn while_alive<T>(&self, node: &str, has_spare: bool, work: impl Future<Output = T>) -> Option<T> {
        while_alive(&self.group.peers().node_calls, node, has_spare, work).await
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
        let Self { node, path, head, has_spare } = self;
        let peers = app.group.peers();
        let mut headers = OriginalClient::of(head).introduce(peers, node, head.headers.clone());
        headers.insert(const { HeaderName::from_static(proxy::ADDRESSES) }, HeaderValue::from_static(proxy::INTERNAL));
        let passed = PassedRequest { server: node, path, method: head.method.clone(), headers, has_spare };
        let mut response = app.relay.connections.send(&peers.node_calls, passed, body).await.ok()?;
        response.headers_mut().append(header::CONTENT_SECURITY_POLICY, SANDBOX);
        Some(response)
    }
}
