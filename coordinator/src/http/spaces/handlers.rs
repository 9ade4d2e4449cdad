//! `/v1/spaces`: spaces, their members and their usage.

use super::migrated_url_redirects;
use crate::{
    core::{
        access::{Principal, SpaceRights},
        command::{Actor, Command},
        notifications::NotificationSubject,
        pipelines::commands::PipelineCommand,
        spaces::{
            commands::SpaceCommand,
            records::{FilesByKey, Spaces},
        },
        state::{key_encoding, reader::TableReader as _},
    },
    http::{
        App, Shared,
        access::{RequestActor, denied},
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    Code, Problem,
    page::{Page, PageQuery},
    space::{ArrivalNotice, PatchSpace, Space},
};
use microtome_server::{
    ClientAddresses,
    auth::Caller,
    extract::{Json, Path, Query},
};

pub(crate) async fn list(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Space>>, Problem> {
    app.group.linearize().await?;
    let principal = app.principal(&caller)?;
    app.read_local(|snapshot| snapshot.spaces_for(&principal, &query)).map(axum::Json)
}

pub(crate) async fn show(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(name): Path<String>,
) -> Result<axum::Json<Space>, Problem> {
    app.group.linearize().await?;
    let name = app.stored_space(&caller, &name)?;
    let (principal, rights) = app.rights_in(&caller, &name)?;
    if rights == SpaceRights::default() {
        // Do not reveal whether the space exists to callers without rights in it.
        return Err(if principal == Principal::Anonymous { denied(&principal, "") } else { no_space(&name) });
    }
    app.space(&name, rights).map(axum::Json)
}

pub(crate) async fn put(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(name): Path<String>,
    RequestActor(by): RequestActor,
    Json(description): Json<PatchSpace>,
) -> Result<Response, Problem> {
    validate::space_name(&name)?;
    app.group.linearize().await?;
    app.require_admin(&caller, "configure spaces")?;
    let name = app.stored_space(&caller, &name)?;
    let is_new = app.read_state(|view| view.get_record::<Spaces>(&name))?.is_none();
    let space = app.configure_space(name, description, true, by).await?;
    let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, axum::Json(space)).into_response())
}

pub(crate) async fn patch(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(name): Path<String>,
    RequestActor(by): RequestActor,
    Json(patch): Json<PatchSpace>,
) -> Result<axum::Json<Space>, Problem> {
    app.group.linearize().await?;
    let name = app.stored_space(&caller, &name)?;
    let (principal, rights) = app.rights_in(&caller, &name)?;
    if !(rights.manage && patch.is_of_members()) {
        if rights == SpaceRights::default() {
            return Err(no_space(&name));
        }
        if rights.manage {
            app.require_admin(&caller, "change settings of a space other than its members")?;
        } else {
            return Err(denied(&principal, "only a manager of the space can change its members"));
        }
    }
    app.configure_space(name, patch, false, by).await.map(axum::Json)
}

pub(crate) async fn notify_arrival(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    Path(name): Path<String>,
    RequestActor(by): RequestActor,
    Json(notice): Json<ArrivalNotice>,
) -> Result<StatusCode, Problem> {
    validate::file_key(notice.prefix.trim_end_matches('/'))?;
    app.check_notify(&notice.notify)?;
    if notice.notify.is_empty() {
        return Err(validate::bad_request("'notify' must contain at least one recipient"));
    }
    app.group.linearize().await?;
    let space = app.stored_space(&caller, &name)?;
    let (principal, rights) = app.rights_in(&caller, &space)?;
    if !rights.write {
        return Err(denied(&principal, &format!("you may not send files to the space '{space}'")));
    }
    let prefix = key_encoding::text(&space).into_iter().chain(notice.prefix.bytes()).collect::<Vec<_>>();
    if app.read_state(|view| Ok(view.scan_keys::<FilesByKey>(&prefix, None).next().is_none()))? {
        let detail = format!("there are no files under '{}' in the space '{space}'", notice.prefix);
        return Err(Problem::new(Code::NotFound, detail));
    }
    let address = format!("{}{}", app.own_url(), migrated_url_redirects::page_of(&space, &notice.prefix));
    let address = client.address(&address).into_owned();
    let ArrivalNotice { prefix, files, bytes, notify } = notice;
    let subject = NotificationSubject::Arrival { space, prefix, files, bytes, address };
    app.group
        .propose_by(by, Command::Pipeline(PipelineCommand::Notify { to: notify, subject }))
        .await?
        .into_result()?;
    Ok(StatusCode::ACCEPTED)
}

pub(crate) async fn delete(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(name): Path<String>,
    RequestActor(by): RequestActor,
) -> Result<StatusCode, Problem> {
    app.group.linearize().await?;
    app.require_admin(&caller, "delete spaces")?;
    let name = app.stored_space(&caller, &name)?;
    app.group.propose_by(by, Command::Space(SpaceCommand::Delete { space: name })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    pub(in crate::http) async fn configure_space(
        &self,
        name: String,
        mut patch: PatchSpace,
        replace: bool,
        by: Option<Actor>,
    ) -> Result<Space, Problem> {
        if let Some(addresses) = &mut patch.former_addresses {
            migrated_url_redirects::check(addresses)?;
        }
        validate::lifetime("expires_in_s", patch.expires_in_s.flatten())?;
        validate::lifetime("idle_expires_in_s", patch.idle_expires_in_s.flatten())?;
        let command = Command::Space(SpaceCommand::Configure { space: name.clone(), patch, replace });
        self.group.propose_by(by, command).await?.into_result()?;
        self.space(&name, SpaceRights::ALL)
    }

    fn space(&self, name: &str, rights: SpaceRights) -> Result<Space, Problem> {
        self.read_local(|snapshot| snapshot.space(name, rights))?.ok_or_else(|| no_space(name))
    }

    /// Returns the caller's principal and its rights in a space.
    pub(crate) fn rights_in(&self, caller: &Caller, space: &str) -> Result<(Principal, SpaceRights), Problem> {
        validate::space_name(space)?;
        let principal = self.principal(caller)?;
        let rights = self.read_state(|view| principal.rights_in(view, space))?;
        Ok((principal, rights))
    }

    fn require_admin(&self, caller: &Caller, what: &str) -> Result<(), Problem> {
        let principal = self.principal(caller)?;
        match self.read_state(|view| principal.is_administrator(view))? {
            true => Ok(()),
            false => Err(denied(&principal, &format!("only administrators of the cluster can {what}"))),
        }
    }
}

fn no_space(name: &str) -> Problem {
    Problem::new(Code::NotFound, format!("there is no space '{name}' that you have access to"))
}
