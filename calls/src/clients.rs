//! The two builders of HTTP clients. Callers add their time limits and the authorities that they trust.
//!
//! Neither client follows a redirect by itself, because reqwest would take credentials along. See [`crate::redirects`].

use crate::{names::Resolver, proxies};
use reqwest::{Client, ClientBuilder, redirect::Policy};

/// Who calls the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    /// A server, or a command that runs or sets up one. It never takes a proxy.
    Server,
    /// A user's program. It takes the proxy that the environment names.
    User,
}

/// For calls to the cluster's own servers.
pub fn inside(caller: Caller) -> ClientBuilder {
    let builder = direct().dns_resolver(Resolver).http1_only();
    match caller {
        Caller::Server => builder,
        Caller::User => proxies::ENVIRONMENT.apply(builder),
    }
}

/// For calls to all other servers. Send them with [`crate::requests`].
pub fn outside() -> ClientBuilder {
    proxies::ENVIRONMENT.apply(direct())
}

fn direct() -> ClientBuilder {
    Client::builder().no_proxy().redirect(Policy::none()).user_agent(concat!("microtome/", env!("CARGO_PKG_VERSION")))
}
