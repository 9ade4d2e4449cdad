//! Who a relayed client is, and which address it has used.

use crate::{
    http::{App, leader_forwarding::verified_peer},
    raft::network::Peers,
};
use axum::{
    extract::Request,
    http::{HeaderMap, HeaderValue, header, request::Parts},
};
use microtome_incoming_http::{
    ClientIp, Proxied, Scheme,
    forwarded_headers::is_plain_host,
    original_client::{EntryNode, PEER, RELAY, SCHEME, VOUCHER},
    tls::Peer,
};
use microtome_proto::token::origin;

/// The client on whose behalf a coordinator calls a node.
#[derive(Clone)]
pub(in crate::http) struct OriginalClient {
    address: String,
    scheme: Scheme,
    relay: Option<HeaderValue>,
}

impl OriginalClient {
    /// For a request that this coordinator has got from the client.
    pub(in crate::http) fn of(request: &Parts) -> Self {
        Self {
            address: request.extensions.get().map(|ClientIp(address)| address.to_string()).unwrap_or_default(),
            scheme: Scheme::of(&request.extensions),
            relay: request.headers.get(RELAY).cloned(),
        }
    }

    /// For a request that a follower may have passed on.
    pub(in crate::http) async fn on_leader(app: &App, request: &Parts) -> Self {
        Self { address: verified_peer(app, request).await, ..Self::of(request) }
    }

    /// Returns `headers` with those that name the client to the node at `url`. They replace any that the client has sent.
    pub(in crate::http) fn introduce(&self, peers: &Peers, url: &str, mut headers: HeaderMap) -> HeaderMap {
        let value = |text: &str| HeaderValue::from_str(text).unwrap_or(HeaderValue::from_static(""));
        headers.insert(PEER, value(&self.address));
        headers.insert(SCHEME, HeaderValue::from_static(self.scheme.as_str()));
        headers.insert(VOUCHER, value(&peers.token_for(Peer::Server, url).unwrap_or_default()));
        if let Some(base) = &self.relay {
            headers.insert(RELAY, base.clone());
        }
        headers
    }
}

/// Returns the base URL at which the client has reached this coordinator, or the node that has passed its request on.
pub(super) fn used_address(app: &App, request: &Request) -> String {
    if let Some(node) = EntryNode::of(request.headers()) {
        return node.base.to_owned();
    }
    let scheme = Scheme::of(request.extensions());
    let public_url = app.config.proxy.public_url.as_deref();
    let base_path = app.config.proxy.base_path();
    let configured = || scheme.address(public_url.unwrap_or(&app.own_url())).into_owned();
    let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    if !is_plain_host(host) {
        return configured();
    }
    if request.extensions().get::<Proxied>().is_none() {
        // A proxy that is not trusted hides the scheme.
        if public_url.is_some_and(|url| url.starts_with("https://") && origin(url) == host) {
            return configured();
        }
        // dicomweb-client leaves out the port.
        let lacks_port = !host.contains(':') || host.ends_with(']');
        if lacks_port
            && request.uri().path().contains("/dicomweb/")
            && let Ok(url) = reqwest::Url::parse(&configured())
            && let Some(port) = url.port()
        {
            return format!("{}://{host}:{port}{base_path}", url.scheme());
        }
    }
    [scheme.as_str(), "://", host, base_path].concat()
}
