//! `/internal/v1/join`: gives a new server the cluster's secret. See [`crate::join`] for the protocol.
//!
//! The caller has no access token yet. Requests are never forwarded, because the connection to the leader may be
//! unencrypted.

use crate::{
    http::{App, Shared},
    join::{self, AUTHORITIES_PATH, InvalidJoinToken, JOIN_PATH, JoinGrant, JoinRequest, JoinToken},
};
use axum::{
    Extension, Router,
    extract::State,
    routing::{get, post},
};
use microtome_proto::{Code, Problem, token::now_s};
use microtome_server::{ClientIp, Scheme, extract::Json};
use std::sync::Arc;

pub(crate) fn routes() -> Router<Arc<App>> {
    Router::new().route(AUTHORITIES_PATH, get(authorities)).route(JOIN_PATH, post(grant))
}

async fn authorities(State(app): Shared) -> Result<String, Problem> {
    let read = tokio::task::spawn_blocking(move || join::authorities(&app.config.tls, &app.config.auth)).await;
    read.map_err(|error| error.to_string()).flatten().map_err(|error| {
        tracing::error!(error, "cannot provide the certificate authorities to a new server");
        Problem::new(Code::Internal, "the coordinator cannot read its certificate authorities")
    })
}

async fn grant(
    State(app): Shared,
    scheme: Scheme,
    Extension(ClientIp(address)): Extension<ClientIp>,
    Json(request): Json<JoinRequest>,
) -> Result<axum::Json<JoinGrant>, Problem> {
    let Some(secret) = &app.config.auth.secret else {
        return Err(Problem::new(Code::Conflict, "this cluster has no secret, so servers cannot join with a token"));
    };
    if scheme != Scheme::Https {
        return Err(Problem::new(Code::EncryptionNeeded, "the cluster's secret is sent only over TLS"));
    }
    request.token.parse().and_then(|token: JoinToken| token.verify(secret, now_s())).map_err(|reason| {
        tracing::warn!(target: "audit", %address, %reason, "rejected a join token");
        let code = if reason == InvalidJoinToken::Expired { Code::TokenExpired } else { Code::Unauthorized };
        Problem::new(code, reason.to_string())
    })?;
    app.ready().map_err(|reason| Problem::new(Code::NotReady, reason))?;
    tracing::info!(target: "audit", %address, "gave the cluster's secret to a server with a join token");
    Ok(axum::Json(JoinGrant {
        secret: secret.as_str().to_owned(),
        cluster_name: app.config.cluster_name.clone(),
        configuration: app.config.configuration.text.clone(),
        coordinators: app.group.coordinators().into_iter().map(|one| (one.id, one.url)).collect(),
    }))
}
