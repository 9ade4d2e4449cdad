//! Requires TLS for the internal API.
//!
//! The token of an unencrypted request has already been exposed. Rejecting the request reveals the server whose
//! configuration is out of date.

use super::Tls;
use crate::{ClientIp, Proxied, Scheme};
use axum::{
    extract::{Request, State},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{Code, Problem, tls::BetweenServers};

/// Middleware that rejects unencrypted requests from other machines, before the token check.
pub async fn require_tls(State(tls): State<Tls>, request: Request, next: Next) -> Response {
    // Behind a proxy, check the connection from the proxy.
    let proxied = request.extensions().get::<Proxied>();
    let scheme = proxied.map_or_else(|| Scheme::of(request.extensions()), |proxied| proxied.scheme);
    let peer = proxied.map(|proxied| &proxied.peer).or_else(|| request.extensions().get::<ClientIp>());
    let from = peer.map(|peer| peer.0.to_canonical());
    match from {
        Some(from) if tls.between == BetweenServers::On && scheme == Scheme::Http && !from.is_loopback() => {
            let detail = format!("{from} sent this request without encryption, so it could be read in transit");
            Problem::new(Code::EncryptionNeeded, detail).into_response()
        }
        _ => next.run(request).await,
    }
}
