//! `/internal/v1/join`: gives a new server the configuration, and the secret or an admission key.
//! See [`crate::join`] for the protocol.
//!
//! The caller has no access token yet. The secret never comes from the leader, because the connection to the leader may be
//! unencrypted.

use crate::{
    control::node_calls::fetch_json,
    core::data::{
        commands::{admission::AdmissionCommand, command::Command},
        records::actor::Actor,
    },
    http::{App, Shared},
    join::{self, AUTHORITIES_PATH, JOIN_PATH, JoinGrant, JoinRequest, Wants},
    raft::Leader,
};
use axum::{
    Extension, Router,
    extract::State,
    routing::{get, post},
};
use microtome_incoming_http::{ClientIp, Scheme, extract::Json};
use microtome_proto::{
    Code, Problem,
    admission::{Admits, CreateAdmissionKey},
};
use serde::{Deserialize, Serialize};
use std::{sync::Arc, time::Duration};

const LEADER_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) fn routes() -> Router<Arc<App>> {
    Router::new().route(AUTHORITIES_PATH, get(authorities)).route(JOIN_PATH, post(grant))
}

pub(in crate::http) async fn authorities(State(app): Shared) -> Result<String, Problem> {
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
    let key = app.verify_admission_key(&request.token).inspect_err(|problem| {
        tracing::warn!(target: "audit", %address, reason = problem.detail, "rejected a join token");
    })?;
    if key.admits != Admits::Servers {
        return Err(Problem::new(
            Code::Unauthorized,
            "this is an admission key, for a node's admission_key_file, and no join token",
        ));
    }
    app.ready().map_err(|reason| Problem::new(Code::NotReady, reason))?;
    let used = JoinTokenUse { key, wants: request.wants, address: address.to_string() };
    let admission_key = match app.group.leader() {
        Leader::Other(_, url) => {
            let call =
                app.group.peers().call_coordinator(reqwest::Method::POST, &format!("{url}/internal/v1/join/uses"));
            fetch_json(call.json(&used).timeout(LEADER_TIMEOUT)).await?
        }
        _ => record_use(State(Arc::clone(&app)), Json(used)).await?.0,
    };
    let secret = if request.wants == Wants::Secret {
        tracing::info!(target: "audit", %address, "gave the cluster's secret to a server with a join token");
        Some(secret.as_str().to_owned())
    } else {
        None
    };
    Ok(axum::Json(JoinGrant {
        secret,
        admission_key,
        cluster_name: app.config.cluster_name.clone(),
        configuration: app.config.configuration.get().text.clone(),
        coordinators: app.group.coordinators().into_iter().map(|one| (one.id, one.url)).collect(),
    }))
}

#[derive(Serialize, Deserialize)]
pub(in crate::http) struct JoinTokenUse {
    key: microtome_proto::admission::AdmissionKey,
    wants: Wants,
    address: String,
}

/// `POST /internal/v1/join/uses`: the leader's part. Returns the admission key, if one is wanted.
pub(in crate::http) async fn record_use(
    State(app): Shared,
    Json(JoinTokenUse { key, wants, address }): Json<JoinTokenUse>,
) -> Result<axum::Json<Option<String>>, Problem> {
    app.group.linearize().await?;
    app.require_usable_key(&key.id)?;
    let by = Some(Actor { name: key.id.clone(), user: None, address });
    match wants {
        Wants::Nothing => {}
        Wants::Secret => {
            let command = Command::Admission(Box::new(AdmissionCommand::GiveSecret { key }));
            app.group.propose_by(by, command).await?.into_result()?;
        }
        Wants::AdmissionKey => {
            let mut request = CreateAdmissionKey::default();
            request.label = Some(format!("from {}", key.id));
            return Ok(axum::Json(app.create_admission_key(by, request).await?.key.map(|key| key.0)));
        }
    }
    Ok(axum::Json(None))
}
