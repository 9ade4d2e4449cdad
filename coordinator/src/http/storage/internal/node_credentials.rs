//! Signs and confirms for nodes, which can do neither.

use crate::{
    core::{
        data::{
            records::{admission::NodeCredentials, materials::Materials, runs::Runs},
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{App, Shared, access::forbidden, validate},
};
use axum::{
    Extension,
    extract::{Request, State},
    middleware::Next,
    response::Response,
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path},
};
use microtome_proto::{
    Code, MaterialId, NodeId, Problem, RunId,
    account::Confidential,
    internal::node_credentials::{CredentialRequest, NodeCredential, TicketRequest, key_hash},
    material::CreateMaterial,
    token::{Bearer, Pass, Transfer},
};
use std::{collections::BTreeMap, sync::Arc};

/// Middleware that gives an internal request its [`Subject`], and refuses a node that is removed or unknown.
pub(in crate::http) async fn guard(State(app): Shared, mut request: Request, next: Next) -> Result<Response, Problem> {
    let caller = Caller::of(request.extensions())?;
    if caller.pass().is_some() {
        app.group.linearize_by_lease().await?;
        if app.group.peers().cluster().is_none() {
            app.control.await_registration();
        }
    }
    let subject = app.subject(caller)?;
    request.extensions_mut().insert(subject);
    Ok(next.run(request).await)
}

/// `POST /internal/v1/nodes/{id}/credential`.
pub(in crate::http) async fn renew(
    State(app): Shared,
    Path(node): Path<NodeId>,
    Json(keys): Json<CredentialRequest>,
) -> Result<axum::Json<NodeCredential>, Problem> {
    app.issue_credential(&node, &keys).await.map(axum::Json)
}

/// `POST /internal/v1/nodes/{id}/tickets`.
pub(in crate::http) async fn ticket(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(node): Path<NodeId>,
    Json(TicketRequest { material, transfer }): Json<TicketRequest>,
) -> Result<axum::Json<String>, Problem> {
    // After a restore, other nodes hold materials that the state does not know.
    let record = app.read_state(|view| view.get_record::<Materials>(&material))?;
    let record = record.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {material}")))?;
    let action = if transfer == Transfer::Send { Action::Upload } else { Action::Read };
    app.require(&subject, action, Resource::Material(&material, &record))?;
    app.auth.sign_pass(Pass::Ticket { node, material, transfer }).map(axum::Json)
}

/// `POST /internal/v1/nodes/{id}/confirmations`. Every coordinator answers, also without a majority.
pub(in crate::http) async fn confirm(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    token: Result<Json<Confidential>, Problem>,
) -> Result<axum::Json<Result<Arc<Bearer>, Problem>>, Problem> {
    match app.subject(&caller) {
        // A follower may not have heard of the node yet.
        Err(problem) if problem.code == Code::Unauthorized => Err(Problem::new(Code::NotReady, problem.detail)),
        Err(problem) => Err(problem),
        Ok(_) => Ok(axum::Json(app.auth.bearer(&token?.0.0).await)),
    }
}

/// `POST /internal/v1/materials/{id}/redirect`. The result allows no more than the token that the node shows.
pub(in crate::http) async fn redirect_token(
    State(app): Shared,
    Path(id): Path<MaterialId>,
    Json(token): Json<Confidential>,
) -> Result<axum::Json<String>, Problem> {
    let caller = app.auth.caller_of(token).await?;
    app.require_on(&app.subject(&caller)?, Action::Read, &id)?;
    app.auth.redirect_token(&caller, &id).map(axum::Json)
}

impl App {
    pub(super) async fn issue_credential(
        &self,
        node: &NodeId,
        keys: &CredentialRequest,
    ) -> Result<NodeCredential, Problem> {
        let key_hash = key_hash(&keys.node_key.0);
        self.read_state(|view| Subject::of_node(view, node, &key_hash))??;
        let mut addresses = self.read_state(|view| view.get_record::<NodeCredentials>(node))?.unwrap_or_default().hosts;
        let record = self.require_member(node)?;
        if keys.certificate_key.is_some() {
            addresses.extend(self.further_names(&record, &key_hash).await);
        }
        // The leader has reached the node there.
        addresses.insert(record.url);
        let certify = |key: &Vec<u8>| self.tls.certify_node(key, addresses.iter().map(String::as_str));
        Ok(NodeCredential {
            pass: Confidential(self.auth.sign_pass(Pass::Node { node: node.clone(), key_hash })?),
            certificate: keys
                .certificate_key
                .as_ref()
                .map(certify)
                .transpose()
                .map_err(|error| validate::bad_request(error.to_string()))?,
            authorities: self.tls.own_authorities(),
            public_keys: self.auth.public_keys().unwrap_or_default(),
            secrets: self.auth.secrets_in_use().map(|secrets| microtome_proto::internal::SecretsInUse {
                previous_used_by: BTreeMap::new(),
                ..secrets
            }),
            keys_digest: self.keys_digest().unwrap_or_default(),
        })
    }

    pub(super) fn keys_digest(&self) -> Option<String> {
        Some(key_hash(&self.auth.public_keys()?))
    }

    /// Lets a node act on a run only while the run is its own.
    pub(in crate::http) fn require_own_run(&self, subject: &Subject, id: &RunId) -> Result<(), Problem> {
        if let Some(node) = subject.node()
            && let Some(run) = self.read_state(|view| view.get_record::<Runs>(id))?
            && !self.may(subject, Action::Change, Resource::Run(&run))?
        {
            // This is what an honest node hears after its run was given to another.
            return Err(Problem::new(Code::StaleGeneration, format!("{id} is not assigned to {node}")));
        }
        Ok(())
    }

    /// Lets a node create only the outputs of its runs, and DICOM series.
    pub(in crate::http) fn require_result_or_series(
        &self,
        subject: &Subject,
        params: &CreateMaterial,
    ) -> Result<(), Problem> {
        if subject.node().is_none() {
            return Ok(());
        }
        if let Some(origin) = &params.origin {
            return self.require_own_run(subject, &origin.run);
        }
        // With a hash, the response would name a file that has it.
        let (Some(space), Some(key), None) = (&params.space, &params.key, &params.blake3) else {
            return Err(forbidden("a node stores only results and DICOM series"));
        };
        self.require(subject, Action::Upload, Resource::Folder(space, key))
    }
}
