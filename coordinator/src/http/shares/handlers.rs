//! Creates, lists and revokes shares.

use super::links::token_hash;
use crate::{
    core::{
        access::{Principal, SpaceRights},
        command::Command,
        shares::{
            commands::ShareCommand,
            records::{ShareRecord, Shares},
            views,
        },
        state::reader::TableReader as _,
    },
    http::{App, Shared, access::forbidden, validate},
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_proto::{
    Code, Problem, ShareId, Timestamp,
    account::Confidential,
    page::Page,
    share::{CreateShare, CreatedShare, S3Access, Share, ShareTarget},
};
use microtome_server::{
    auth::Caller,
    extract::{Json, Path},
};

pub(super) async fn list(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
) -> Result<axum::Json<Page<Share>>, Problem> {
    let (principal, subject) = (app.principal(&caller)?, app.subject_of(&caller)?);
    let items = app.scan(move |snapshot| views::list(snapshot.view, (&principal, &subject), Timestamp::now())).await?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

pub(super) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Json(CreateShare { mut target, expires_in_s, label, hide, s3 }): Json<CreateShare>,
) -> Result<(StatusCode, axum::Json<CreatedShare>), Problem> {
    validate::lifetime("expires_in_s", Some(expires_in_s))?;
    label.as_deref().map(|label| validate::name("label", label)).transpose()?;
    match (&mut target, s3) {
        (_, Some(S3Access::Write)) if !hide.is_nothing() => {
            return Err(validate::bad_request("a key pair that hides something cannot write"));
        }
        (ShareTarget::Space(name), _) => {
            validate::space_name(name)?;
            *name = app.stored_space(&caller, name)?;
        }
        (ShareTarget::AllSpaces, None) => {
            return Err(validate::bad_request("only an S3 key pair can cover all spaces"));
        }
        (ShareTarget::Case(_) | ShareTarget::Material(_), Some(_)) => {
            return Err(validate::bad_request("an S3 key pair covers a space, or all spaces"));
        }
        _ => {}
    }
    let principal = app.principal(&caller)?;
    let (share, now) = (ShareId::from_random(rand::random()), Timestamp::now());
    let token = s3.is_none().then(|| format!("{share}.{:032x}", rand::random::<u128>()));
    let record = ShareRecord {
        token_hash: token.as_deref().map(token_hash).unwrap_or_default(),
        seed: Confidential(hex::encode(rand::random::<[u8; 32]>())),
        hide,
        s3,
        target,
        label,
        owner: principal.owner(),
        account: app.account_of(&caller)?,
        created_by: app.subject_of(&caller)?,
        created_at: now,
        expires_at: now.plus_millis(expires_in_s * 1_000),
        used_at: None,
    };
    require_target(&app, &principal, &record).await?;

    let command = ShareCommand::Create { share: share.clone(), record: Box::new(record.clone()) };
    app.group.propose(Command::Share(command)).await?.into_result()?;
    let path = token.map(|token| Confidential(format!("/t/{token}/files/")));
    let secret_key = s3.map(|_| record.s3_secret_key());
    let share = app.read_state(|view| views::present(view, share, record))?;
    if !share.hide.is_nothing() {
        crate::control::upload_inspections::catch_up(&app.control).await;
    }
    Ok((StatusCode::CREATED, axum::Json(CreatedShare { share, path, secret_key })))
}

/// Requires that a new share's target exists, and that its creator has the right to it.
async fn require_target(app: &App, principal: &Principal, record: &ShareRecord) -> Result<(), Problem> {
    let target = &record.target;
    let is_allowed = app.read(|snapshot| views::policy(snapshot.view, principal, record)).await?.is_some();
    if !is_allowed && !app.read_state(|view| principal.is_administrator(view))? {
        let needed = match record.s3 {
            Some(_) => "to read the space",
            None => "to manage a space, to edit a case or to change a material",
        };
        return Err(forbidden(&format!("you may not share {target}: that takes the right {needed}")));
    }
    let exists = match target {
        ShareTarget::Space(name) => app.read_local(|snapshot| snapshot.space(name, SpaceRights::default()))?.is_some(),
        _ => is_allowed,
    };
    if exists { Ok(()) } else { Err(Problem::new(Code::NotFound, format!("{target} does not exist"))) }
}

pub(super) async fn revoke(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(share): Path<ShareId>,
) -> Result<StatusCode, Problem> {
    let (principal, subject) = (app.principal(&caller)?, app.subject_of(&caller)?);
    let is_visible = app.read(|snapshot| match snapshot.view.get_record::<Shares>(&share)? {
        Some(record) => views::may_revoke(snapshot.view, (&principal, &subject), &record),
        None => Ok(false),
    });
    if !is_visible.await? {
        return Err(Problem::new(Code::NotFound, format!("there is no share {share} that you may revoke")));
    }
    app.group.propose(Command::Share(ShareCommand::Revoke { share })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}
