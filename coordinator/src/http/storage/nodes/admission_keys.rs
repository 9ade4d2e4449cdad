//! `/v1/admission-keys`.

use crate::{
    core::{
        data::{
            commands::{admission::AdmissionCommand, command::Command},
            records::{actor::Actor, admission::AdmissionKeys, cluster::Meta},
            state::reader::TableReader as _,
        },
        people::{
            access::Action,
            admission::holders::{is_older, key_refusal, usable_keys},
        },
    },
    http::{
        App, Shared,
        access::{RequestActor, Requires, forbidden},
        openapi::{
            handler_types::SchemaRef,
            route_declaration::{Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
        storage::internal::join::authorities,
        validate,
    },
    join::{InvalidJoinToken, JoinToken, LIFETIME_S},
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::{
    auth::{Caller, time_of},
    extract::{Json, Path},
};
use microtome_proto::{
    Code, Problem, Timestamp,
    account::Confidential,
    admission::{ADMISSION_KEY_S_MAX, AdmissionKey, Admits, CreateAdmissionKey},
    page::Page,
    token::{Secret, Settings, now_s},
};
use serde_json::json;
use std::sync::Arc;

pub(super) fn list_route() -> Operation {
    Operation::get("/v1/admission-keys", "listAdmissionKeys", "Lists the keys and join tokens that still admit servers")
        .handler(Requires::Cluster(Action::Administer), Gives::Nothing, list)
        .text("A key that was signed offline is listed from its first use.")
        .returns(200, "The keys, without their text.")
}

pub(super) fn create_route() -> Operation {
    Operation::post("/v1/admission-keys", "createAdmissionKey", "Creates a key that admits nodes")
        .handler(Requires::Cluster(Action::Administer), Gives::Nothing, create)
        .example(json!({ "admits": "nodes", "label": "autoscaler", "expires_in_s": 86_400 }))
        .returns(201, "The key. Its text is shown only here.")
        .errors(&[Code::Conflict])
}

pub(super) fn end_route() -> Operation {
    Operation::delete("/v1/admission-keys/{id}", "endAdmissionKey", "Ends a key or join token")
        .handler(Requires::Cluster(Action::Administer), Gives::Nothing, end)
        .with([Parameter::path(
            "id",
            "The key's id.",
            SchemaRef::Inline(json!({ "type": "string" })),
            "key-0123456789ab",
        )])
        .returns_empty(204, "It admits nobody. The nodes that it has admitted stay.")
        .errors(&[Code::NotFound, Code::Upgrading])
}

async fn list(State(app): Shared) -> Result<axum::Json<Page<AdmissionKey>>, Problem> {
    let items = app.read(|snapshot| usable_keys(snapshot.view, app.secret_ids(), Timestamp::now())).await?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Json(request): Json<CreateAdmissionKey>,
) -> Result<(StatusCode, axum::Json<AdmissionKey>), Problem> {
    if request.admits == Admits::Servers && caller.must_be_server().is_err() {
        return Err(forbidden(
            "a join token gives the secret, so only 'microtome cluster setup --invite' on a coordinator makes one",
        ));
    }
    Ok((StatusCode::CREATED, axum::Json(app.create_admission_key(by, request).await?)))
}

async fn end(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Path(id): Path<String>,
) -> Result<StatusCode, Problem> {
    validate::name("the id", &id)?;
    app.group.propose_by(by, Command::Admission(Box::new(AdmissionCommand::EndKey { id }))).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    pub(in crate::http) async fn create_admission_key(
        self: &Arc<Self>,
        by: Option<Actor>,
        request: CreateAdmissionKey,
    ) -> Result<AdmissionKey, Problem> {
        let Some(secret) = self.config.auth.secrets().next() else {
            return Err(Problem::new(
                Code::Conflict,
                "this cluster has no authentication, so nodes join without a key",
            ));
        };
        if let Some(label) = &request.label {
            validate::name("label", label)?;
        }
        let seconds = request.expires_in_s.unwrap_or(LIFETIME_S);
        if !(1..=ADMISSION_KEY_S_MAX).contains(&seconds) {
            return Err(validate::bad_request("a key lasts from a second to 3650 days"));
        }
        let authorities = authorities(State(Arc::clone(self))).await?;
        let mut token = match request.admits {
            Admits::Servers => JoinToken::issue(secret, &authorities, now_s()),
            admits => JoinToken::for_nodes(secret, &authorities, admits == Admits::Nodes, now_s(), seconds),
        };
        // Join tokens of the same second are equal, and that one may have been ended.
        while request.admits == Admits::Servers
            && self.read_state(|view| view.get_record::<AdmissionKeys>(&token.id()))?.is_some()
        {
            token = JoinToken::issue(secret, &authorities, token.issued_s() + 1);
        }
        let mut key = self.describe_key(&token, secret);
        key.label = request.label;
        self.group
            .propose_by(by, Command::Admission(Box::new(AdmissionCommand::CreateKey { key: key.clone() })))
            .await?
            .into_result()?;
        key.key = Some(Confidential(token.to_string()));
        Ok(key)
    }

    pub(in crate::http) fn verify_admission_key(&self, text: &str) -> Result<AdmissionKey, Problem> {
        let refused = |reason: InvalidJoinToken| {
            Problem::new(
                if reason == InvalidJoinToken::Expired { Code::TokenExpired } else { Code::Unauthorized },
                reason.to_string(),
            )
        };
        let token: JoinToken = text.parse().map_err(refused)?;
        // A join token of the previous secret must not fetch the new one.
        let accepted = if token.admits() == Admits::Servers { 1 } else { usize::MAX };
        let secret = self.config.auth.secrets().take(accepted).find(|secret| token.is_signed_with(secret));
        let secret = secret.ok_or_else(|| refused(InvalidJoinToken::Foreign))?;
        token.verify(secret, now_s()).map_err(refused)?;
        self.require_usable_key(&token.id())?;
        let key = self.describe_key(&token, secret);
        let meta = self.read_state(|view| view.get_record::<Meta>(&()))?.unwrap_or_default();
        // One that is newer than the backup may have been used or ended, and no review can list it.
        let is_lost = is_older(&key, meta.restored_at)
            && self.read_state(|view| view.get_record::<AdmissionKeys>(&key.id))?.is_none();
        if is_lost || is_older(&key, meta.credentials_from()) {
            return Err(Problem::new(
                Code::Unauthorized,
                format!("{} is from before the cluster was restored", token.id()),
            ));
        }
        Ok(key)
    }

    pub(in crate::http) fn require_usable_key(&self, id: &String) -> Result<(), Problem> {
        match self.read_state(|view| view.get_record::<AdmissionKeys>(id))?.as_ref().and_then(key_refusal) {
            Some(reason) => Err(Problem::new(Code::Unauthorized, reason)),
            None => Ok(()),
        }
    }

    fn describe_key(&self, token: &JoinToken, secret: &Secret) -> AdmissionKey {
        let alone = if self.config.auth.signing_key.as_ref() == Some(secret) {
            Settings { signing_key: Some(secret.clone()), ..Settings::default() }
        } else {
            Settings::of_secret(secret.as_str())
        };
        let mut key = AdmissionKey::default();
        key.id = token.id();
        key.admits = token.admits();
        key.created_at = time_of(token.issued_s());
        key.expires_at = time_of(token.expires_s());
        key.secret_id = alone.secret_ids().pop_first().unwrap_or_default();
        key
    }
}
