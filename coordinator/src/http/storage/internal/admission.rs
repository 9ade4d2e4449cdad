//! `POST /internal/v1/admissions`: registers a node that shows its own key, the secret or an admission key.

use super::registration::KnownNode;
use crate::{
    core::data::{commands::admission::AdmissionCommand, records::admission::CredentialRecord},
    http::{App, Shared, validate},
};
use axum::extract::State;
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    Code, Problem,
    admission::{AdmissionKey, Admits},
    internal::node_credentials::{AdmissionRequest, Admitted, key_hash},
};
use std::collections::BTreeSet;

pub(in crate::http) async fn admit(
    State(app): Shared,
    Json(request): Json<AdmissionRequest>,
) -> Result<axum::Json<Admitted>, Problem> {
    app.auth.must_be_on()?;
    app.group.linearize().await?;
    let node = &request.registration;
    let known = app.known_node(&node.instance)?;
    let before = known.as_ref().and_then(|known| known.credential.clone());
    let is_known = before.as_ref().is_some_and(|known| known.key_hash == key_hash(&request.keys.node_key.0));
    let has_secret = match &request.server_token {
        Some(token) => app.auth.require_server_token(&token.0).await.is_ok(),
        None => false,
    };
    let key = if is_known || has_secret {
        Ok(app.spare_key(&request, before.as_ref()))
    } else {
        app.key_of(&request, known.as_ref()).map(Some)
    };
    if key.is_ok() || request.last_pass.as_ref().is_some_and(|pass| app.auth.has_signed_pass(&pass.0)) {
        app.check_cluster_of(node).await?;
    }
    let key = key?;
    if let Some(known) = &known {
        app.require_member(&known.id)?;
    }
    if node.start.is_none() {
        return Err(validate::bad_request("'start' is missing"));
    }
    app.check_identity(node, Some(&request.keys)).await?;

    let mut credential = app.credential_record(&request, known.as_ref(), has_secret);
    let refused: Vec<_> = request.dicom_spaces.difference(&credential.dicom_spaces).cloned().collect();
    let is_renewal = is_known && key.is_none();
    let command = match known {
        Some(_) if is_renewal && before.as_ref() == Some(&credential) => None,
        Some(known) if is_renewal => {
            Some(AdmissionCommand::SetCredential { node: known.id, credential: Some(credential) })
        }
        _ => {
            credential.admission_key = key.as_ref().map(|key| key.id.clone());
            Some(AdmissionCommand::Admit { instance: node.instance.clone(), credential, key })
        }
    };
    let mut registered = app.register(request.registration, command).await?;
    if !refused.is_empty() {
        registered.warning = Some(format!(
            "this node may not store DICOM in {}: add its [[dicom.senders]] to the coordinators' configuration too, and \
             restart them and then this node",
            refused.join(", ")
        ));
    }
    let credential = app.issue_credential(&registered.node, &request.keys).await?;
    Ok(axum::Json(Admitted { registered, credential, has_earlier_nodes: false }))
}

impl App {
    /// Returns the admission key of a node that has no other way in.
    fn key_of(&self, request: &AdmissionRequest, known: Option<&KnownNode>) -> Result<AdmissionKey, Problem> {
        let refused = |detail: &str| Problem::new(Code::Unauthorized, detail);
        let text = request.admission_key.as_ref().ok_or_else(|| {
            refused("the cluster does not know this node, which has neither a valid secret nor an admission key")
        })?;
        let key = self.verify_admission_key(&text.0)?;
        if key.admits == Admits::Servers {
            return Err(refused("a join token also gives the secret, so it does not belong on a node"));
        }
        match known {
            // Anybody can learn a node's identity, but only the node answers at its address.
            Some(known) if known.record.url != request.registration.url => Err(Problem::new(
                Code::Forbidden,
                format!(
                    "{} can be admitted again only at {}: start this node there, or with --new-identity",
                    known.id, known.record.url
                ),
            )),
            _ => Ok(key),
        }
    }

    /// Returns a new key that a node has without needing it. Left unused, it would let the node return after its removal.
    fn spare_key(&self, request: &AdmissionRequest, before: Option<&CredentialRecord>) -> Option<AdmissionKey> {
        let key = self.verify_admission_key(&request.admission_key.as_ref()?.0).ok()?;
        let is_recorded = before.is_some_and(|credential| credential.admission_key.as_ref() == Some(&key.id));
        if is_recorded || key.admits == Admits::Servers { None } else { Some(key) }
    }

    fn credential_record(
        &self,
        request: &AdmissionRequest,
        known: Option<&KnownNode>,
        has_secret: bool,
    ) -> CredentialRecord {
        let mut credential = match known {
            Some(KnownNode { credential: Some(before), .. }) => before.clone(),
            // It may be from a version that gave every node the secret.
            Some(_) => CredentialRecord { secret_ids: self.secret_ids().clone(), ..CredentialRecord::default() },
            None => CredentialRecord::default(),
        };
        credential.key_hash = key_hash(&request.keys.node_key.0);
        credential.holds_secret = has_secret;
        credential.reported_secret_ids.extend(request.former_ids.intersection(self.secret_ids()).cloned());
        if has_secret {
            credential.secret_ids.extend(request.secret_ids.iter().cloned());
            credential.hosts.clone_from(&request.hosts);
        }
        let is_granted = |space: &&String| {
            has_secret || credential.dicom_spaces.contains(*space) || self.config.dicom_spaces.contains(*space)
        };
        credential.dicom_spaces = request.dicom_spaces.iter().filter(is_granted).cloned().collect();
        credential
    }

    pub(in crate::http) const fn secret_ids(&self) -> &BTreeSet<String> {
        &self.config.alerts.protection.secret_ids
    }
}
