//! Routes and layers that every server has.

use crate::{Auth, Metrics, Tls, middleware};
use axum::{
    Router,
    handler::Handler,
    http::{Method, Uri, header},
    response::IntoResponse,
    routing::get,
};
use microtome_proto::{Code, Problem, Timestamp};
use std::sync::Arc;

/// Readiness check for `/readyz`.
pub type Ready = Arc<dyn Fn() -> Result<(), String> + Send + Sync>;

/// A server's routes, by who may call them.
pub struct Routes {
    /// The public API.
    pub users: Router,
    /// The internal API.
    pub servers: Router,
    /// Routes that need no token.
    pub open: Router,
}

/// Builds a server's router. Adds `/healthz`, `/readyz` and `/metrics`. `fallback` handles all other paths.
pub fn assemble<T: 'static>(
    auth: &Auth,
    tls: &Tls,
    metrics: &Metrics,
    ready: Ready,
    Routes { users, servers, open }: Routes,
    fallback: impl Handler<T, ()>,
) -> Router {
    let own = Router::new().route("/metrics", get(Metrics::render)).with_state(metrics.clone());
    let own = own.route_layer(middleware::from_fn(crate::auth::administrators));
    let users = users.merge(own).layer(middleware::from_fn_with_state(auth.clone(), crate::auth::user));
    let servers = servers.layer(middleware::from_fn_with_state(auth.clone(), crate::auth::server));
    let servers = servers.layer(middleware::from_fn_with_state(tls.clone(), crate::tls::require_tls));
    Router::new()
        .route("/healthz", get(alive))
        .route("/readyz", get(move || async move { ready().map(|()| "ready\n").map_err(not_ready) }))
        .merge(users)
        .merge(servers)
        .merge(open)
        .fallback(fallback)
        .method_not_allowed_fallback(wrong_method)
        .layer(middleware::from_fn_with_state(metrics.clone(), Metrics::count))
        .layer(middleware::from_fn(crate::cors::allow_any_origin))
}

/// Coordinators compare clocks by this date. hyper's own would stand still after the clock was set back, until the clock
/// had caught up with it.
async fn alive() -> impl IntoResponse {
    ([(header::DATE, Timestamp::of_machine().to_http_date())], "ok\n")
}

fn not_ready(reason: String) -> Problem {
    Problem::new(Code::NotReady, reason)
}

/// Handler that responds with `not_found`.
pub async fn not_found(uri: Uri) -> Problem {
    Problem::new(Code::NotFound, format!("nothing is served at {}", uri.path()))
}

async fn wrong_method(method: Method, uri: Uri) -> Problem {
    Problem::new(Code::MethodNotAllowed, format!("{method} is not served at {}", uri.path()))
}
