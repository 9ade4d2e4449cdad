//! How a server that passes a request on tells the next server whose request it is.

use crate::{Auth, ClientIp, Scheme, auth::Caller};
use axum::extract::Request;
use http::{Extensions, HeaderMap, HeaderName, HeaderValue, Method, Uri, header};
use microtome_proto::{Code, NodeId, Problem, internal::relay, token::Role};

/// The client's IP address.
pub const PEER: HeaderName = HeaderName::from_static("microtome-peer");
/// The scheme that the client used.
pub const SCHEME: HeaderName = HeaderName::from_static("microtome-scheme");
/// The base URL at which the client reaches all nodes.
pub const RELAY: HeaderName = HeaderName::from_static(relay::HEADER);
/// The sending server's token or pass. It shows who has set the other headers, and gives the request no rights.
pub const VOUCHER: HeaderName = HeaderName::from_static("microtome-voucher");
/// Marks a request that a coordinator has forwarded to the leader.
pub const FORWARDED: HeaderName = HeaderName::from_static("microtome-forwarded");
/// Has the [`EntryNode`].
pub const ENTRY_NODE: HeaderName = HeaderName::from_static("microtome-entry-node");

/// The node that a client has asked, and that has passed the request on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EntryNode<'a> {
    /// An upload prefers this node.
    pub id: NodeId,
    /// Its base URL within the cluster.
    pub url: &'a str,
    /// Its base URL for this client.
    pub base: &'a str,
}

impl<'a> EntryNode<'a> {
    /// Returns the node that a request names. That shapes only the caller's own upload and answer, so it needs no proof.
    pub fn of(headers: &'a HeaderMap) -> Option<Self> {
        let mut words = headers.get(ENTRY_NODE)?.to_str().ok()?.split(' ');
        Some(Self { id: words.next()?.parse().ok()?, url: words.next()?, base: words.next()? })
    }

    /// Returns the client's headers as a coordinator gets them. `voucher` is the node's pass.
    pub fn introduce(&self, client: &Extensions, voucher: Option<String>, mut headers: HeaderMap) -> HeaderMap {
        let value = |text: String| HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static(""));
        // The coordinator may not answer under the node's name.
        headers.remove(header::HOST);
        headers.remove(FORWARDED);
        headers.insert(ENTRY_NODE, value(format!("{} {} {}", self.id, self.url, self.base)));
        headers.insert(PEER, value(client.get().map(|ClientIp(address)| address.to_string()).unwrap_or_default()));
        headers.insert(SCHEME, HeaderValue::from_static(Scheme::of(client).as_str()));
        headers.insert(VOUCHER, value(voucher.unwrap_or_default()));
        headers
    }
}

/// Gives a request from a coordinator the address and the scheme of its client.
///
/// # Errors
/// Fails without a valid voucher. The request would otherwise have the rights of the coordinator's address.
pub async fn adopt(auth: &Auth, request: &mut Request) -> Result<(), Problem> {
    if let Err(problem) = check_voucher(auth, request, &Uri::from_static("/internal/v1/health")).await {
        let detail = format!("the node cannot verify that a coordinator has relayed the request: {}", problem.detail);
        return Err(Problem::new(Code::Unavailable, detail));
    }
    take_client(request);
    Ok(())
}

/// Like [`adopt`], for a request that names an [`EntryNode`]. `require_member` refuses a node that has been removed.
///
/// # Errors
/// Fails unless the voucher is that node's.
pub async fn adopt_from_node(
    auth: &Auth,
    request: &mut Request,
    require_member: impl FnOnce(&Caller) -> Result<(), Problem>,
) -> Result<(), Problem> {
    let invalid = || Problem::new(Code::BadRequest, format!("the header '{ENTRY_NODE}' is only for nodes"));
    let node = EntryNode::of(request.headers()).ok_or_else(invalid)?.id;
    let for_that_node = Uri::try_from(format!("/internal/v1/nodes/{node}/passing")).map_err(|_| invalid())?;
    if let Err(problem) = check_voucher(auth, request, &for_that_node).await.and_then(|node| require_member(&node)) {
        let detail = format!("the coordinator cannot verify that {node} has passed the request on: {}", problem.detail);
        return Err(Problem::new(Code::Unavailable, detail));
    }
    take_client(request);
    Ok(())
}

/// Takes the voucher out of the request, and returns its server if that may call `path`.
async fn check_voucher(auth: &Auth, request: &mut Request, path: &Uri) -> Result<Caller, Problem> {
    let mut credentials = HeaderMap::new();
    if let Some(voucher) = request.headers_mut().remove(VOUCHER)
        && let Ok(bearer) = HeaderValue::from_bytes(&[b"Bearer ", voucher.as_bytes()].concat())
    {
        credentials.insert(header::AUTHORIZATION, bearer);
    }
    auth.check(Role::Server, &Method::GET, path, &credentials).await
}

fn take_client(request: &mut Request) {
    if let Some(peer) = request.headers().get(PEER)
        && let Ok(address) = peer.to_str().unwrap_or_default().parse()
    {
        request.extensions_mut().insert(ClientIp(address));
    }
    let is_encrypted = request.headers().get(SCHEME).is_some_and(|scheme| scheme == Scheme::Https.as_str());
    request.extensions_mut().insert(if is_encrypted { Scheme::Https } else { Scheme::Http });
}

/// Returns the base URL that stands for all nodes, if the request is relayed.
pub fn relay_base(headers: &HeaderMap) -> Option<&str> {
    let base = headers.get(RELAY)?.to_str().ok()?;
    if is_plain_base(base.trim_end_matches(relay::PREFIX)) { Some(base) } else { None }
}

/// Whether a base URL is safe to embed in a URL, header or JSON string.
fn is_plain_base(base: &str) -> bool {
    let Some(rest) = base.strip_prefix("https://").or(base.strip_prefix("http://")) else { return false };
    let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    crate::forwarded_headers::is_plain_host(host) && microtome_proto::proxy::check_base_path(path).is_ok()
}
