//! Passes a client's request on to another server, with the client's own credential. Both bodies are streamed.
//!
//! Coordinators pass requests to nodes, and nodes to coordinators. A node never passes one to another node, which could not
//! verify [whose request it is](crate::original_client).

mod buffered_socket;
mod kept_body;
mod resolver;

pub use kept_body::KeptBody;

use crate::{
    Tls,
    auth::token_cookie,
    cors::AllowedOrigins,
    tls::{Peer, TlsError},
};
use axum::{body::Body, response::Response};
use buffered_socket::{ADD_BUFFER, AddBuffer};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header, request::Parts};
use hyper_rustls::HttpsConnector;
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::{TokioExecutor, TokioTimer},
};
use microtome_outgoing_http::CallLog;
use microtome_proto::{internal::relay::is_node_route, proxy, tus};
use resolver::Resolver;
use std::time::Duration;
use tokio::time::timeout;
use tower::util::MapResponse;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Servers close idle connections after twice this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// For each direction of a transfer.
const BUFFER_LEN_MAX: usize = 256 << 10;
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Test calls in a row that a server may miss if no other can take the request.
const MISSES_WITHOUT_SPARE: u32 = 8;

/// Whether this client must be answered at the server that it has asked, even if another has what it wants.
///
/// A redirect costs a browser its `Authorization` header, and many tus clients follow none. It also turns a page's origin
/// into `null`, which is never allowed to send credentials.
pub fn cannot_be_redirected<B>(request: &Request<B>, origins: &AllowedOrigins) -> bool {
    let headers = request.headers();
    let follows_by_itself = match headers.get(proxy::ADDRESSES) {
        Some(addresses) => addresses == proxy::INTERNAL || !headers.contains_key(header::ORIGIN),
        None => false,
    };
    !follows_by_itself && (is_upload(request.uri().path()) || origins.of(headers).is_named())
}

/// Whether a path is the address of an upload.
pub fn is_upload(path: &str) -> bool {
    path.starts_with("/v1/uploads/") && is_node_route(path)
}

/// Gives a failure on the way to an upload's node the form that tus clients retry.
pub fn let_upload_resume(head: &Parts, response: &mut Response) {
    if is_upload(head.uri.path()) && response.status().is_server_error() {
        response.headers_mut().insert(tus::RESUMABLE, HeaderValue::from_static(tus::VERSION));
        // After any other status, tus-js-client would give up what it has sent.
        if head.method == Method::HEAD {
            *response.status_mut() = StatusCode::LOCKED;
        }
    }
}

/// Returns the path and the query of a request.
pub fn path_of(head: &Parts) -> &str {
    head.uri.path_and_query().map_or("/", |path| path.as_str())
}

/// A client's request on its way to one server.
pub struct PassedRequest<'a> {
    /// The base URL.
    pub server: &'a str,
    /// With the query.
    pub path: &'a str,
    /// The client's method.
    pub method: Method,
    /// The client's headers, and those that say whose request it is.
    pub headers: HeaderMap,
    /// Whether another server could take the request if this one falls silent.
    pub has_spare: bool,
}

/// Why a request that was passed on has no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unanswered {
    /// The server has not seen it.
    NotSent,
    /// It may have taken effect.
    Lost,
}

/// The connections to one kind of server.
pub struct Connections {
    /// Unlike reqwest, this leaves paths as they are, and passes trailers on.
    http: Client<HttpsConnector<MapResponse<HttpConnector<Resolver>, AddBuffer>>, Body>,
    tls: Tls,
}

impl Connections {
    /// Opens none yet.
    ///
    /// # Errors
    /// Fails if TLS cannot be set up.
    pub fn new(tls: &Tls, peer: Peer) -> Result<Self, TlsError> {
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
            .build(HttpsConnector::from((MapResponse::new(tcp, ADD_BUFFER), tls.client_config(peer)?)));
        Ok(Self { http, tls: tls.clone() })
    }

    /// Asks a server for something small, without credentials.
    pub async fn get(&self, server: &str, path: &str) -> Option<Response> {
        let uri = format!("{}{path}", self.tls.request_url(server)).parse().ok()?;
        Some(timeout(PROBE_TIMEOUT, self.http.get(uri)).await.ok()?.ok()?.map(Body::new))
    }

    /// Sends a request, and waits for the head of its response.
    ///
    /// # Errors
    /// Says whether the server may have got it. `calls` then has the server as suspect.
    pub async fn send(&self, calls: &CallLog, passed: PassedRequest<'_>, body: Body) -> Result<Response, Unanswered> {
        let PassedRequest { server, path, method, mut headers, has_spare } = passed;
        for name in [header::CONNECTION, header::UPGRADE, header::PROXY_AUTHORIZATION] {
            headers.remove(name);
        }
        // Other cookies belong to whatever else is served on that host.
        match token_cookie(&headers) {
            Some(cookie) => headers.insert(header::COOKIE, cookie),
            None => headers.remove(header::COOKIE),
        };
        let mut request = Request::new(body);
        *request.method_mut() = method;
        *request.uri_mut() = [&self.tls.request_url(server), path].concat().try_into().or(Err(Unanswered::NotSent))?;
        *request.headers_mut() = headers;
        let mut response = match while_alive(calls, server, has_spare, self.http.request(request)).await {
            Some(Ok(response)) => response,
            outcome => {
                tracing::debug!(server, ?outcome, "a request that was passed on got no response");
                calls.suspect(server);
                let is_unsent = matches!(outcome, Some(Err(error)) if error.is_connect());
                return Err(if is_unsent { Unanswered::NotSent } else { Unanswered::Lost });
            }
        };
        for name in [header::CONNECTION, header::TRANSFER_ENCODING, header::SET_COOKIE] {
            response.headers_mut().remove(name);
        }
        Ok(response.map(Body::new))
    }
}

/// Waits for `work` as long as the server shows signs of life. A large region or the check of an upload takes long.
pub async fn while_alive<T>(
    calls: &CallLog,
    server: &str,
    has_spare: bool,
    work: impl Future<Output = T>,
) -> Option<T> {
    let misses_max = if has_spare { 1 } else { MISSES_WITHOUT_SPARE };
    calls.while_answering(server, misses_max, work).await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stays(path: &str, headers: &[(&str, &str)]) -> bool {
        let mut request = Request::get(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        cannot_be_redirected(&request.body(()).unwrap(), &AllowedOrigins::new(&["https://app.example".to_owned()]))
    }

    #[test]
    fn uploads_and_pages_of_named_origins_are_not_redirected() {
        let named = ("origin", "https://app.example");
        let other = ("origin", "https://news.example");
        assert!(stays("/v1/uploads/m-1", &[]));
        assert!(stays("/tiles/m-1/0/0_0.jpg", &[named]));
        assert!(!stays("/tiles/m-1/0/0_0.jpg", &[other]));
        assert!(!stays("/tiles/m-1/0/0_0.jpg", &[]));
    }

    #[test]
    fn our_own_programs_are_redirected_but_not_our_page() {
        let direct = (proxy::ADDRESSES, "direct");
        assert!(!stays("/v1/uploads/m-1", &[direct]));
        assert!(stays("/v1/uploads/m-1", &[direct, ("origin", "https://slides.example")]));
        assert!(!stays("/v1/uploads/m-1", &[(proxy::ADDRESSES, proxy::INTERNAL), ("origin", "https://app.example")]));
    }
}
