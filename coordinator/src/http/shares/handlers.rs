//! Creates, lists and revokes shares.

use super::links::token_hash;
use crate::{
    core::{
        access::SpaceRights,
        command::Command,
        shares::{
            commands::ShareCommand,
            records::{ShareRecord, Shares},
            views,
        },
        state::reader::TableReader as _,
    },
    http::{Shared, access::forbidden, validate},
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_proto::{
    Code, Problem, ShareId, Timestamp,
    account::Confidential,
    page::Page,
    share::{CreateShare, CreatedShare, Share, ShareTarget},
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
    Json(CreateShare { mut target, expires_in_s, label }): Json<CreateShare>,
) -> Result<(StatusCode, axum::Json<CreatedShare>), Problem> {
    validate::lifetime("expires_in_s", Some(expires_in_s))?;
    label.as_deref().map(|label| validate::name("label", label)).transpose()?;
    if let ShareTarget::Space(name) = &mut target {
        validate::space_name(name)?;
        *name = app.stored_space(&caller, name)?;
    }
    let (principal, created_by) = (app.principal(&caller)?, app.subject_of(&caller)?);
    let is_allowed = app.read(|snapshot| views::may_share(snapshot.view, (&principal, &created_by), &target)).await?;
    if !is_allowed && !app.read_state(|view| principal.is_administrator(view))? {
        return Err(forbidden(&format!(
            "you may not share {target}: that takes the right to manage a space, to edit a case or to change a material"
        )));
    }
    let exists = match &target {
        ShareTarget::Space(name) => app.read_local(|snapshot| snapshot.space(name, SpaceRights::default()))?.is_some(),
        _ => is_allowed,
    };
    if !exists {
        return Err(Problem::new(Code::NotFound, format!("{target} does not exist")));
    }

    let (share, now) = (ShareId::from_random(rand::random()), Timestamp::now());
    let token = format!("{share}.{:032x}", rand::random::<u128>());
    let record = ShareRecord {
        token_hash: token_hash(&token),
        target,
        label,
        owner: principal.owner(),
        account: app.account_of(&caller)?,
        created_by,
        created_at: now,
        expires_at: now.plus_millis(expires_in_s * 1_000),
        used_at: None,
    };
    let command = ShareCommand::Create { share: share.clone(), record: Box::new(record.clone()) };
    app.group.propose(Command::Share(command)).await?.into_result()?;
    let share = app.read_state(|view| views::present(view, share, record))?;
    Ok((StatusCode::CREATED, axum::Json(CreatedShare { share, path: Confidential(format!("/t/{token}/files/")) })))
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
