//! A server without logins answers only the user who runs it, and root.
//!
//! It listens on loopback, where Linux tells [whose a connection is](socket_owner). The owner's browser also works for
//! other websites, so each request is asked [which page it comes from](web_pages) as well.

mod socket_owner;
mod web_pages;

use crate::Auth;
use http::{HeaderMap, HeaderValue, Method, header};
use microtome_proto::{Code, Problem, proxy};
use rustix::process::geteuid;
use socket_owner::SocketTable;
use std::sync::Arc;
use tokio::net::TcpStream;
use web_pages::NamedOrigins;

const ROOT: u32 = 0;

/// Keeps strangers from a server without logins.
#[derive(Debug, Clone)]
pub struct OwnerOnly {
    owner: u32,
    sockets: SocketTable,
    origins: Arc<NamedOrigins>,
}

impl OwnerOnly {
    /// Returns `None` for a server with logins. `servers` has the URLs of this server and of the coordinators.
    ///
    /// # Errors
    /// Returns the problem and its fix, if this system does not tell whose a connection is.
    pub fn unless_logins<'a>(
        auth: &Auth,
        proxy: &'a proxy::Settings,
        servers: impl IntoIterator<Item = &'a String>,
    ) -> Result<Option<Self>, String> {
        if auth.is_on() {
            return Ok(None);
        }
        let owner = geteuid().as_raw();
        let sockets = SocketTable::find(owner).map_err(|error| {
            format!(
                "a server without logins answers only its owner, but this system does not tell whose a connection is \
                 ({error}): set 'secret' under [auth] in cluster.toml, or run 'microtome serve --colleagues'"
            )
        })?;
        let public_urls = proxy.public_url.iter().chain(proxy.coordinators.values());
        let origins = NamedOrigins::new(servers.into_iter().chain(public_urls).chain(&proxy.allowed_origins));
        Ok(Some(Self { owner, sockets, origins: Arc::new(origins) }))
    }

    /// Checks who has opened a connection.
    ///
    /// # Errors
    /// Fails unless that is known to be the owner or root.
    pub fn check_connection(&self, stream: &TcpStream) -> Result<(), Problem> {
        let finding = match self.sockets.user_at_other_end(stream) {
            Ok(user) if user == self.owner || user == ROOT => return Ok(()),
            Ok(user) => format!("this connection is that of user {user}"),
            // Such as a lack of file descriptors, which the owner's client should wait out.
            Err(error) if error.raw_os_error().is_some() => {
                return Err(Problem::new(Code::Unavailable, format!("cannot tell whose this connection is: {error}")));
            }
            Err(error) => format!("it cannot tell whose this connection is: {error}"),
        };
        let detail = format!("this server has no logins, so it answers only the user who runs it, and {finding}");
        let way_out = "Start a server of your own on another port, or ask the owner of this one to turn logins on.";
        Err(Problem { way_out: way_out.to_owned(), ..Problem::new(Code::Forbidden, detail) })
    }

    /// Checks that the owner's browser does not make a request for another website.
    pub(crate) fn check_request(&self, method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
        self.origins.check(method, headers)
    }
}

/// Has our own pages name their origin, without which a node could not tell their images from a stranger's. The rest of a
/// page's address, which may have a token, is still not sent.
pub(crate) fn let_page_name_its_origin(headers: &mut HeaderMap) {
    if let Some(policy) = headers.get_mut(header::REFERRER_POLICY) {
        *policy = HeaderValue::from_static("strict-origin");
    }
}
