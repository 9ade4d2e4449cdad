//! The two builders of HTTP clients. Callers add their time limits and the authorities that they trust.
//!
//! Neither client follows a redirect by itself, because reqwest would take credentials along. See [`crate::redirects`].

use crate::{names::Resolver, proxies};
use reqwest::{Client, ClientBuilder, redirect::Policy};
use std::time::Duration;

/// Our servers close a connection that has been idle for 20 seconds, and a request that crosses the closing is lost.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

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
    let builder = direct().dns_resolver(Resolver).http1_only().pool_idle_timeout(IDLE_TIMEOUT);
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
