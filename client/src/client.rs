//! [`Client`]: server addresses, credentials and the connection pool.

use crate::{
    ClientError, TlsConfig,
    server_addresses::{self, ServerList},
    tls,
};
use microtome_proto::proxy;
use reqwest::{
    Url,
    header::{HeaderName, HeaderValue},
};
use std::{fmt, sync::Arc, time::Duration};

/// Supplies the token for a request. Servers sign a new one each time, while users reuse theirs.
pub type TokenSource = Arc<dyn Fn() -> Option<String> + Send + Sync>;

const DEADLINE: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// API client for a cluster. Clones share the server list and the connection pool.
#[derive(Clone)]
pub struct Client {
    pub(crate) shared: Arc<ClientShared>,
    pub(crate) deadline: Duration,
    /// Set on a node, whose own token is only for the coordinators.
    to_nodes: Option<ToNodes>,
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
    /// Whether every request uses TLS.
    requires_tls: bool,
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

    /// Creates a client with custom TLS settings. If all `servers` use HTTPS, so does every redirect, and the token is
    /// never sent unencrypted.
    pub fn encrypted(servers: Vec<String>, token: TokenSource, tls: TlsConfig) -> Self {
        let (config, always, is_server) = tls.into_parts();
        let servers = ServerList::new(servers);
        let urls = servers.in_order();
        let requires_tls = always || (!urls.is_empty() && urls.iter().all(|server| server.starts_with("https://")));
        let shared = ClientShared {
            servers,
            token,
            http: config.and_then(|config| http_client(config, is_server)),
            requires_tls,
        };
        Self {
            shared: Arc::new(shared),
            deadline: DEADLINE,
            to_nodes: None,
            refused_max: DEADLINE,
            trace_parent: || None,
        }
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

    /// Returns a client that sends the result of `trace_parent` as the W3C header `traceparent` of each API call.
    #[must_use]
    pub fn with_trace_parent(&self, trace_parent: fn() -> Option<HeaderValue>) -> Self {
        Self { trace_parent, ..self.clone() }
    }

    /// Returns the known servers in the order in which they are tried.
    pub fn servers(&self) -> Vec<String> {
        self.shared.servers.in_order()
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
        Self { to_nodes: Some(ToNodes { http: http_client(tls, true), token: Arc::new(|| None) }), ..self.clone() }
    }

    /// Sets the token for those servers.
    #[doc(hidden)]
    #[must_use]
    pub fn with_token_for_nodes(&self, token: TokenSource) -> Self {
        Self { to_nodes: self.to_nodes.clone().map(|to_nodes| ToNodes { token, ..to_nodes }), ..self.clone() }
    }

    /// Begins a request, with the token that is meant for its server.
    pub(crate) fn request(&self, method: reqwest::Method, url: Url) -> Result<reqwest::RequestBuilder, ClientError> {
        let is_listed =
            || self.servers().iter().any(|server| self.address(server).is_ok_and(|it| it.origin() == url.origin()));
        let (http, token) = match &self.to_nodes {
            Some(nodes) if !is_listed() => (&nodes.http, &nodes.token),
            _ => (&self.shared.http, &self.shared.token),
        };
        let http = http.as_ref().map_err(|cause| ClientError::Unreachable {
            servers: self.servers().join(", "),
            cause: format!("cannot create an HTTP client: {cause}"),
        })?;
        let request = http.request(method, url);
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

/// Disables redirects, because [`crate::transport`] follows them and keeps the token. Ignores proxies from the
/// environment, which are meant for external hosts.
fn http_client(tls: rustls::ClientConfig, is_server: bool) -> Result<reqwest::Client, String> {
    let internal = (HeaderName::from_static(proxy::ADDRESSES), HeaderValue::from_static(proxy::INTERNAL));
    reqwest::Client::builder()
        .tls_backend_preconfigured(tls)
        .http1_only()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .connect_timeout(CONNECT_TIMEOUT)
        .pool_idle_timeout(IDLE_TIMEOUT)
        .tcp_keepalive(Duration::from_secs(15))
        .default_headers(is_server.then_some(internal).into_iter().collect())
        .user_agent(concat!("microtome/", env!("CARGO_PKG_VERSION")))
        .build()
        .map_err(|error| error.to_string())
}
