//! [`Client`]: server addresses, credentials and the connection pool.

use crate::{
    ClientError, TlsConfig,
    error::cause,
    saved_clusters,
    server_addresses::{self, ServerList, is_in_clear},
    tls,
    ways::Ways,
};
use microtome_outgoing_http::{
    CallLog,
    clients::{self, Caller},
    diagnose, end_forgotten_connections, proxies,
};
use microtome_proto::{
    internal::{calls::CallFailure, relay},
    proxy,
    tls::is_loopback,
};
use reqwest::{
    Response, Url,
    header::{HeaderMap, HeaderName, HeaderValue},
};
use std::{
    fmt,
    sync::{Arc, Once},
    time::Duration,
};

/// Supplies the token for a request. Servers sign a new one each time, while users reuse theirs.
pub type TokenSource = Arc<dyn Fn() -> Option<String> + Send + Sync>;

const DEADLINE: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// API client for a cluster. Clones share the server list and the connection pool.
#[derive(Clone)]
pub struct Client {
    pub(crate) shared: Arc<ClientShared>,
    pub(crate) deadline: Duration,
    /// Set on a node, whose own token is only for the coordinators.
    to_nodes: Option<ToNodes>,
    /// Set on a node.
    pub(crate) call_log: Option<Arc<CallLog>>,
    pub(crate) refused_max: Duration,
    pub(crate) trace_parent: fn() -> Option<HeaderValue>,
}

#[derive(Clone)]
struct ToNodes {
    http: Result<reqwest::Client, String>,
    token: TokenSource,
}

pub(crate) struct ClientShared {
    pub(crate) servers: ServerList,
    pub(crate) token: TokenSource,
    http: Result<reqwest::Client, String>,
    caller: Caller,
    /// Whether every request uses TLS.
    requires_tls: bool,
    /// Whether other machines may be called without TLS. A loopback address does not ask for that.
    allows_clear: bool,
    /// `None` on a server, which reaches the others directly.
    pub(crate) ways: Option<Ways>,
    memory: Option<Memory>,
}

/// What a client has saved for later ones.
struct Memory {
    /// The servers that the user has named.
    given: Vec<String>,
    coordinators: Once,
}

impl Client {
    /// Creates a client for `servers`, which may be any coordinators or nodes, with an optional access token.
    pub fn new(servers: Vec<String>, token: Option<String>) -> Self {
        Self::with_token_source(servers, Arc::new(move || token.clone()))
    }

    /// Creates a client that calls `token` for every request.
    pub fn with_token_source(servers: Vec<String>, token: TokenSource) -> Self {
        Self::encrypted(servers, token, TlsConfig::by_machine())
    }

    /// Creates a client with custom TLS settings. An address without a scheme means TLS, except on loopback. Unless one
    /// of `servers` is another machine's `http://` address, no redirect leads over a network unencrypted.
    pub fn encrypted(servers: Vec<String>, token: TokenSource, tls: TlsConfig) -> Self {
        let caller = tls.caller;
        let (config, always, is_server) = tls.into_parts();
        let servers = ServerList::new(servers);
        let urls = servers.in_order();
        let requires_tls = always || (!urls.is_empty() && urls.iter().all(|server| server.starts_with("https://")));
        // Between servers, their setting decides.
        let allows_clear = is_server || urls.iter().any(|server| is_in_clear(server));
        let http = config.and_then(|config| {
            let builder = http_builder(config, caller, is_server);
            // A server sends only small requests to the coordinators.
            http_client(if is_server { end_forgotten_connections(builder) } else { builder })
        });
        let ways = match &http {
            Ok(http) if !is_server => Some(Ways::new(http.clone())),
            _ => None,
        };
        let shared = ClientShared { servers, token, http, caller, requires_tls, allows_clear, ways, memory: None };
        Self {
            shared: Arc::new(shared),
            deadline: DEADLINE,
            to_nodes: None,
            call_log: None,
            refused_max: DEADLINE,
            trace_parent: || None,
        }
    }

    /// Has a new client save what it learns.
    pub(crate) fn remembering(mut self) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared)
            && let Some(ways) = &mut shared.ways
        {
            ways.saves_detours = true;
            shared.memory = Some(Memory { given: shared.servers.in_order(), coordinators: Once::new() });
        }
        self
    }

    /// Whether a server of the list was only remembered.
    pub(crate) fn is_stand_in(&self, server: &str) -> bool {
        self.shared.memory.as_ref().is_some_and(|memory| !memory.given.iter().any(|given| given == server))
    }

    /// Learns from the response to a call of `server`. After a redirect, `responder` is another one.
    pub(crate) fn note_response(&self, server: &str, responder: &str, headers: &HeaderMap) {
        if let Some(ways) = &self.shared.ways
            && headers.contains_key(relay::HEADER)
        {
            ways.set_relay(responder);
        }
        let Some(memory) = &self.shared.memory else { return };
        if self.is_stand_in(server) {
            return;
        }
        if let Some(named) = headers.get(relay::COORDINATORS)
            && let Ok(named) = named.to_str()
        {
            memory.coordinators.call_once(|| self.shared.servers.add(saved_clusters::save_coordinators(server, named)));
        }
    }

    /// Returns the URL at which this computer reaches what a server has named.
    pub(crate) async fn reachable(&self, url: Url) -> Url {
        let mut url = match &self.shared.ways {
            Some(ways) if !self.is_listed(&url) => Box::pin(ways.to_node(url)).await,
            _ => url,
        };
        if !self.shared.allows_clear && is_in_clear(url.as_str()) {
            // Servers take TLS on the same port. Neither step can fail for an HTTP URL.
            let port = url.port_or_known_default();
            let _ = url.set_scheme("https");
            let _ = url.set_port(port);
        }
        url
    }

    /// Has the way to a server tried anew, after a request to it has got no response.
    pub(crate) fn forget_way(&self, server: &str) {
        if let Some(call_log) = &self.call_log {
            call_log.suspect(server);
        }
        if let Some(ways) = &self.shared.ways {
            ways.forget(server);
        }
    }

    /// Returns why this computer cannot call a server without the relay, if so. Sends no token.
    #[doc(hidden)]
    pub async fn try_direct_call(&self, server: &str) -> Option<CallFailure> {
        let url = self.address(&format!("{server}/healthz")).ok()?;
        let request = self.shared.http.as_ref().ok()?.get(url.clone()).timeout(CONNECT_TIMEOUT);
        let failure = match request.send().await {
            Ok(response) => return self.answer_of_proxy(&response).map(CallFailure::WrongAnswer),
            Err(error) => diagnose(&error),
        };
        let note = self.proxy_note(&url);
        Some(if note.is_empty() { failure } else { CallFailure::WrongAnswer(format!("{failure}{note}")) })
    }

    /// Returns what the cause of a failed request ends with. It is empty unless the request has taken a proxy.
    pub(crate) fn proxy_note(&self, url: &Url) -> String {
        match self.shared.caller {
            Caller::Server => String::new(),
            Caller::User => proxies::note(url),
        }
    }

    /// Says why a request has got no response, with the proxy that it has taken.
    pub(crate) fn failure_cause(&self, error: &reqwest::Error) -> String {
        format!("{}{}", cause(error), error.url().map(|url| self.proxy_note(url)).unwrap_or_default())
    }

    /// Describes a response that the environment's proxy has given instead of the server.
    pub(crate) fn answer_of_proxy(&self, response: &Response) -> Option<String> {
        match self.shared.caller {
            Caller::Server => None,
            Caller::User => proxies::own_answer(response.url(), response.status(), response.headers()),
        }
    }

    pub(crate) fn is_listed(&self, url: &Url) -> bool {
        self.servers().iter().any(|server| self.address(server).is_ok_and(|it| it.origin() == url.origin()))
    }

    /// Returns a client that stops retrying after `deadline`. The default is 30 s.
    #[must_use]
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self { deadline, refused_max: deadline, ..self.clone() }
    }

    /// Returns a client that stops retrying after `refused_max` if all servers refuse the connection. Meant for
    /// interactive use.
    #[must_use]
    pub fn with_refused_max(&self, refused_max: Duration) -> Self {
        Self { refused_max, ..self.clone() }
    }

    /// Returns the URL of a page of the web interface.
    pub fn page_url(&self, path: &str) -> String {
        let base = self.servers().into_iter().next().unwrap_or_default();
        format!("{base}{path}")
    }

    /// As [`Client::page_url`], for a link that other people get. Where that address would lead them to their own
    /// computer, this has the one that the cluster is configured with.
    pub async fn page_url_for_others(&self, path: &str) -> String {
        let own = self.page_url(path);
        if !is_loopback(&own) {
            return own;
        }
        match self.login_options().await.ok().and_then(|options| options.page_url) {
            Some(page) => format!("{}{path}", page.trim_end_matches('/')),
            None => own,
        }
    }

    /// Returns a client that sends the result of `trace_parent` as the W3C header `traceparent` of each API call.
    #[must_use]
    pub fn with_trace_parent(&self, trace_parent: fn() -> Option<HeaderValue>) -> Self {
        Self { trace_parent, ..self.clone() }
    }

    /// Returns the known servers in the order in which they are tried.
    pub fn servers(&self) -> Vec<String> {
        let mut servers = self.shared.servers.in_order();
        if let Some(call_log) = &self.call_log {
            servers.sort_by_cached_key(|server| call_log.has_failed(server));
        }
        servers
    }

    /// Replaces the server list, keeping the given order. An empty list is ignored.
    pub fn set_servers(&self, servers: impl IntoIterator<Item = String>) {
        self.shared.servers.replace(servers);
    }

    /// Fetches the cluster's coordinators and adds them to the server list.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn learn(&self) -> Result<(), ClientError> {
        let cluster = self.cluster().await?;
        self.shared.servers.add(cluster.coordinators.into_iter().map(|coordinator| coordinator.url));
        Ok(())
    }

    /// Parses `url`, upgrading it to HTTPS if TLS is required.
    pub(crate) fn address(&self, url: &str) -> Result<Url, ClientError> {
        server_addresses::parse(&tls::address(url, self.shared.requires_tls))
    }

    /// Returns a client that uses other TLS settings, and no token, for all servers outside its list.
    #[doc(hidden)]
    #[must_use]
    pub fn with_nodes_apart(&self, tls: rustls::ClientConfig) -> Self {
        Self {
            to_nodes: Some(ToNodes {
                http: http_client(http_builder(tls, Caller::Server, true)),
                token: Arc::new(|| None),
            }),
            ..self.clone()
        }
    }

    /// Returns a client that notes the servers that do not respond, and tries them last until they do.
    #[doc(hidden)]
    #[must_use]
    pub fn with_call_log(&self, call_log: Arc<CallLog>) -> Self {
        Self { call_log: Some(call_log), ..self.clone() }
    }

    /// Sets the token for servers outside its list.
    #[doc(hidden)]
    #[must_use]
    pub fn with_token_for_nodes(&self, token: TokenSource) -> Self {
        Self { to_nodes: self.to_nodes.clone().map(|to_nodes| ToNodes { token, ..to_nodes }), ..self.clone() }
    }

    /// Begins a request, with the token that is meant for its server.
    pub(crate) fn request(&self, method: reqwest::Method, url: Url) -> Result<reqwest::RequestBuilder, ClientError> {
        let (http, token) = match &self.to_nodes {
            Some(nodes) if !self.is_listed(&url) => (&nodes.http, &nodes.token),
            _ => (&self.shared.http, &self.shared.token),
        };
        let http = http.as_ref().map_err(|cause| ClientError::Unreachable {
            servers: self.servers().join(", "),
            cause: format!("cannot create an HTTP client: {cause}"),
        })?;
        let mut request = http.request(method, url);
        if self.shared.memory.as_ref().is_some_and(|memory| !memory.coordinators.is_completed()) {
            request = request.header(relay::COORDINATORS, "?");
        }
        Ok(match token() {
            Some(token) => request.bearer_auth(token),
            None => request,
        })
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("servers", &self.servers()).finish_non_exhaustive()
    }
}

fn http_client(builder: reqwest::ClientBuilder) -> Result<reqwest::Client, String> {
    builder.build().map_err(|error| error.to_string())
}

fn http_builder(tls: rustls::ClientConfig, caller: Caller, is_server: bool) -> reqwest::ClientBuilder {
    let addresses = HeaderValue::from_static(if is_server { proxy::INTERNAL } else { relay::DIRECT });
    clients::inside(caller)
        .tls_backend_preconfigured(tls)
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_keepalive(Duration::from_secs(15))
        .default_headers(HeaderMap::from_iter([(HeaderName::from_static(proxy::ADDRESSES), addresses)]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn another_machine_is_called_in_clear_only_if_such_an_address_was_given() {
        for (given, named, expected) in [
            ("localhost:1", "http://b:2/v1", "https://b:2/v1"),
            ("localhost:1", "http://b/v1", "https://b:80/v1"),
            ("localhost:1", "http://127.0.0.1:2/v1", "http://127.0.0.1:2/v1"),
            ("http://a:1", "http://b:2/v1", "http://b:2/v1"),
        ] {
            let client = Client::new(vec![given.to_owned()], None);
            assert_eq!(client.reachable(named.parse().unwrap()).await.as_str(), expected, "{given}");
        }
    }
}
