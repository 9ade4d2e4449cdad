//! `/v1/spaces`: spaces, their members and their usage.

use super::migrated_url_redirects;
use crate::{
    control::notifications::{job_of, space_recipient, space_webhook},
    core::{
        data::{
            commands::{
                command::Command,
                edited::Edited,
                pipelines::PipelineCommand,
                spaces::{SpaceCommand, WebhookStep},
            },
            encoding::key_encoding,
            records::{actor::Actor, notifications::NotificationSubject, space_files::FilesByKey, spaces::Spaces},
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        joint_changes::{Seen, Versioned},
        repeatable_request::RepeatableRequest,
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    ClientAddresses,
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Code, Problem,
    page::{Page, PageQuery},
    space::{ArrivalNotice, PatchSpace, Space},
};
use serde_json::json;

pub(crate) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Space>>, Problem> {
    app.group.linearize().await?;
    app.read_local(|snapshot| snapshot.spaces_for(&subject, &query)).map(axum::Json)
}

pub(crate) async fn show(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Path(name): Path<String>,
) -> Result<Versioned<Space>, Problem> {
    app.group.linearize().await?;
    let name = app.stored_space(&caller, &name)?;
    let mut version = HeaderMap::new();
    // It depends on the members, which others must not be able to guess.
    if app.may(&subject, Action::Manage, Resource::Space(&name))? {
        version = app.version_header(&Edited::Space(name.clone()))?;
    }
    Ok((version, axum::Json(app.space(&subject, &name)?)))
}

pub(crate) async fn put(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(name): Path<String>,
    RequestActor(by): RequestActor,
    seen: Seen,
    Json(description): Json<PatchSpace>,
) -> Result<Response, Problem> {
    app.group.linearize().await?;
    let name = app.stored_space(&caller, &name)?;
    let is_new =
        app.read_state(|view| view.get_record::<Spaces>(&name))?.is_none_or(|space| space.created_at.is_none());
    let space = app.configure_space(name, description, true, seen, by).await?;
    let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, axum::Json(space)).into_response())
}

pub(crate) async fn patch(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Path(name): Path<String>,
    RequestActor(by): RequestActor,
    seen: Seen,
    Json(patch): Json<PatchSpace>,
) -> Result<axum::Json<Space>, Problem> {
    app.group.linearize().await?;
    let name = app.stored_space(&caller, &name)?;
    let is_administrator = app.may(&subject, Action::Administer, Resource::Space(&name))?;
    if !patch.is_of_members() && !is_administrator {
        return Err(forbidden(
            "only administrators of the cluster can change settings of a space other than its members",
        ));
    }
    let mut space = app.configure_space(name, patch, false, seen, by).await?;
    if !is_administrator {
        space.webhook_origin = None;
    }
    Ok(axum::Json(space))
}

#[expect(clippy::too_many_arguments, reason = "they are extractors")]
pub(crate) async fn notify_arrival(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    client: ClientAddresses,
    Path(name): Path<String>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(notice): Json<ArrivalNotice>,
) -> Result<StatusCode, Problem> {
    validate::file_key(notice.prefix.trim_end_matches('/'))?;
    app.check_notify(&notice.notify)?;
    if notice.notify.is_empty() {
        return Err(validate::bad_request("'notify' must contain at least one recipient"));
    }
    app.group.linearize().await?;
    let space = app.stored_space(&caller, &name)?;
    // An upload-only token must not find out which keys exist.
    app.require_in(&subject, Action::See, &space)?;
    let prefix = key_encoding::text(&space).into_iter().chain(notice.prefix.bytes()).collect::<Vec<_>>();
    if app.read_state(|view| Ok(view.scan_keys::<FilesByKey>(&prefix, None).next().is_none()))? {
        let detail = format!("there are no files under '{}' in the space '{space}'", notice.prefix);
        return Err(Problem::new(Code::NotFound, detail));
    }
    let address = format!("{}{}", app.own_url(), migrated_url_redirects::page_of(&space, &notice.prefix));
    let address = client.address(&address).into_owned();
    let request = RepeatableRequest::begin(&app, &caller, &headers, json!(["arrival", space, notice])).await?;
    let ArrivalNotice { prefix, files, bytes, notify } = notice;
    let subject = NotificationSubject::Arrival { space, prefix, files, bytes, address };
    request.propose(&app, by, Command::Pipeline(PipelineCommand::Notify { to: notify, subject })).await?;
    Ok(StatusCode::ACCEPTED)
}

pub(crate) async fn delete(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(name): Path<String>,
    RequestActor(by): RequestActor,
) -> Result<StatusCode, Problem> {
    app.group.linearize().await?;
    let name = app.stored_space(&caller, &name)?;
    if let Some(root) = app.config.source_roots.get().iter().find(|root| root.space.as_ref() == Some(&name)) {
        let detail = format!(
            "the space '{name}' would be created again, because cluster.toml names it for {}. 'microtome spaces detach' \
             stops serving that. To remove the space too, first take [sources.{:?}] out of cluster.toml, and restart",
            root.location, root.name
        );
        return Err(Problem::new(Code::Conflict, detail));
    }
    app.take_kept_files_out(&name).await?;
    app.group.propose_by(by, Command::Space(SpaceCommand::Delete { space: name })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    pub(in crate::http) async fn configure_space(
        &self,
        name: String,
        mut patch: PatchSpace,
        replace: bool,
        seen: Seen,
        by: Option<Actor>,
    ) -> Result<Space, Problem> {
        // These have commands of their own. That keeps the webhook's URL out of the audit log.
        let skips_trash = patch.skips_trash.take();
        let mut webhook = patch.webhook.take();
        if let Some(Some(url)) = &mut webhook {
            *url = space_webhook(url, &self.config.messages).map_err(validate::bad_request)?;
        }
        if let Some(addresses) = &mut patch.former_addresses {
            migrated_url_redirects::check(addresses)?;
        }
        validate::lifetime("expires_in_s", patch.expires_in_s.flatten())?;
        validate::lifetime("idle_expires_in_s", patch.idle_expires_in_s.flatten())?;
        let mut commands = vec![Command::Space(SpaceCommand::Configure { space: name.clone(), patch, replace })];
        if let Some(skips) = skips_trash {
            commands.push(Command::Space(SpaceCommand::SkipTrash { space: name.clone(), skips }));
        }
        if let Some(url) = webhook.clone() {
            commands
                .push(Command::Space(SpaceCommand::Webhook { space: name.clone(), step: WebhookStep::Set { url } }));
        }
        self.propose_edit(by, Edited::Space(name.clone()), seen, commands).await?;
        if webhook.is_some() {
            // The failure and the pause of the former address say nothing about this one.
            self.control.jobs.forget(&job_of(&space_recipient(&name)));
        }
        self.space(&Subject::administrator(), &name)
    }

    fn space(&self, subject: &Subject, name: &str) -> Result<Space, Problem> {
        self.read_local(|snapshot| snapshot.space(subject, name))?.ok_or_else(|| no_space(name))
    }
}

fn no_space(name: &str) -> Problem {
    Problem::new(Code::NotFound, format!("there is no space '{name}' that you have access to"))
}
