//! Creates, lists and revokes shares.

use super::{contents, links::token_hash};
use crate::{
    control::upload_inspections,
    core::{
        data::{
            commands::{command::Command, shares::ShareCommand},
            records::shares::{ShareRecord, Shares},
            state::reader::TableReader as _,
        },
        laboratory::shares::validity,
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        repeatable_request::{RepeatableRequest, has_ended},
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode},
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path},
};
use microtome_proto::{
    Code, Problem, ShareId, Timestamp,
    account::Confidential,
    link_contents::HIDDEN_BY_DEFAULT,
    page::Page,
    redaction::Redaction,
    share::{CreateShare, CreatedShare, S3Access, Share, ShareTarget},
};
use serde_json::json;

pub(super) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
) -> Result<axum::Json<Page<Share>>, Problem> {
    let items = app.scan(move |snapshot| validity::list(snapshot.view, &subject, Timestamp::now())).await?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

pub(super) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(asked): Json<CreateShare>,
) -> Result<(StatusCode, axum::Json<CreatedShare>), Problem> {
    validate_terms(&asked)?;
    let content = json!(["share", asked]);
    let CreateShare { target, expires_in_s, label, hide, s3, attributes, annotations, pictures } = asked;
    let target = stored_target(&app, &caller, target, s3)?;
    // A key pair is its creator's own way to the files.
    let hide = hide.unwrap_or(if s3.is_some() { Redaction::Nothing } else { HIDDEN_BY_DEFAULT });
    let mut request = RepeatableRequest::begin(&app, &caller, &headers, content).await?;
    let share = ShareId::from_random(request.random() as u64);
    let token = s3.is_none().then(|| format!("{share}.{:032x}", request.random()));
    let mut record = ShareRecord {
        token_hash: token.as_deref().map(token_hash).unwrap_or_default(),
        hide,
        s3,
        label,
        attributes,
        annotations,
        pictures: contents::included_pictures(&app, pictures)?,
        ..app.new_share(&caller, target, expires_in_s)?
    };
    require_target(&app, &subject, &record).await?;
    if s3 != Some(S3Access::Write) {
        // The creator is told this policy, so it must outlast that of the space.
        record.hide = app.read_state(|view| validity::policy(view, &subject, &record))??;
    }
    if attributes && record.hide == Redaction::Identifiers {
        return Err(validate::bad_request(
            "this share hides identifiers, so it cannot give out attributes: hide only the label, or nothing",
        ));
    }
    let contents = if s3.is_none() { Some(contents::check_new_link(&app, &record).await?) } else { None };

    let command = ShareCommand::Create { share: share.clone(), record: Box::new(record) };
    request.propose(&app, by, Command::Share(command)).await?;
    let record = app.read_state(|view| view.get_record::<Shares>(&share))?.ok_or_else(has_ended)?;
    let path = token.map(|token| Confidential(format!("/t/{token}/files/")));
    let secret_key = s3.map(|_| record.s3_secret_key());
    let share = app.read_state(|view| validity::present(view, share, record))?;
    if s3.is_some() && !share.hide.is_nothing() {
        upload_inspections::catch_up(&app.control).await;
    }
    Ok((StatusCode::CREATED, axum::Json(CreatedShare { share, path, secret_key, contents })))
}

fn validate_terms(asked: &CreateShare) -> Result<(), Problem> {
    validate::lifetime("expires_in_s", Some(asked.expires_in_s))?;
    if let Some(label) = &asked.label {
        validate::name("label", label)?;
    }
    let writes = asked.s3 == Some(S3Access::Write);
    if writes && asked.hide.is_some_and(|hide| !hide.is_nothing()) {
        return Err(validate::bad_request("a key pair that hides something cannot write"));
    }
    // Its copies would carry them as metadata that everybody gets.
    if writes && asked.attributes {
        return Err(validate::bad_request("a key pair with attributes cannot write"));
    }
    if asked.s3.is_some() && (asked.annotations || !asked.pictures.is_empty()) {
        return Err(validate::bad_request("only a link shows annotations or includes pictures, and no key pair"));
    }
    Ok(())
}

/// Returns the target as the state names it.
pub(super) fn stored_target(
    app: &App,
    caller: &Caller,
    mut target: ShareTarget,
    s3: Option<S3Access>,
) -> Result<ShareTarget, Problem> {
    match (&mut target, s3) {
        (ShareTarget::Space(name), _) => {
            validate::space_name(name)?;
            *name = app.stored_space(caller, name)?;
        }
        (ShareTarget::AllSpaces, None) => {
            return Err(validate::bad_request("only an S3 key pair can cover all spaces"));
        }
        (ShareTarget::Case(_) | ShareTarget::Material(_), Some(_)) => {
            return Err(validate::bad_request("an S3 key pair covers a space, or all spaces"));
        }
        (ShareTarget::Material(id), None) => app.use_original_ids(std::slice::from_mut(id))?,
        (ShareTarget::Case(_), None) | (ShareTarget::AllSpaces, Some(_)) => {}
    }
    Ok(target)
}

/// Requires that a new share's target exists, and that its creator has the right to it.
pub(super) async fn require_target(app: &App, subject: &Subject, record: &ShareRecord) -> Result<(), Problem> {
    let target = &record.target;
    let exists = match (app.read(|snapshot| validity::policy(snapshot.view, subject, record)).await?, target) {
        (Ok(_), ShareTarget::Space(name)) => app.read_local(|snapshot| snapshot.space(subject, name))?.is_some(),
        (Err(refusal), _) if !subject.sees_everything() => {
            return Err(forbidden(&format!("you may not share {target}: {}", refusal.reason)));
        }
        (decision, _) => decision.is_ok(),
    };
    if exists { Ok(()) } else { Err(Problem::new(Code::NotFound, format!("{target} does not exist"))) }
}

impl App {
    /// Returns a share without a secret, which ends no later than its parent.
    pub(in crate::http) fn new_share(
        &self,
        caller: &Caller,
        target: ShareTarget,
        seconds: u64,
    ) -> Result<ShareRecord, Problem> {
        let created_at = Timestamp::now();
        let wanted = created_at.plus_millis(seconds * 1_000);
        Ok(ShareRecord {
            attributes: false,
            annotations: false,
            pictures: Vec::new(),
            token_hash: String::new(),
            seed: Confidential(hex::encode(rand::random::<[u8; 32]>())),
            hide: Redaction::Nothing,
            s3: None,
            target,
            label: None,
            owner: caller.owner(),
            account: self.account_of(caller)?,
            created_by: self.recorded_name(caller)?,
            created_at,
            expires_at: self.parent(caller)?.ends_at.map_or(wanted, |end| end.min(wanted)),
            used_at: None,
            parent: self.parent(caller)?,
            is_guest_link: false,
            consultation: None,
        })
    }
}

pub(in crate::http) async fn revoke(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(share): Path<ShareId>,
) -> Result<StatusCode, Problem> {
    app.group.linearize().await?;
    app.allowed::<Shares>("share", share.as_str(), |record| {
        app.require(&subject, Action::Delete, Resource::Share(record))
    })?;
    app.group.propose_by(by, Command::Share(ShareCommand::Revoke { share })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}
