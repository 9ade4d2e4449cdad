//! Lists, registers and forgets replications, and takes their reports.

use crate::{
    core::{
        data::{
            commands::{command::Command, second_sites::SiteCommand},
            records::second_sites::{Conflicts, Sites, scope_key},
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
        safekeeping::second_sites::lookup::all_sites,
    },
    http::{App, Shared, access::RequestActor, people::users::handlers::unexpected, validate},
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path},
};
use microtome_proto::{
    Problem,
    limits::PAGE_ITEMS_MAX,
    page::Page,
    site::{Site, SiteLink, SiteReport, SiteScope, SiteSettings},
    standby::{Conflict, WHOLE_CLUSTER},
};
use serde_json::json;

const FINDING_CHARS_MAX: usize = 500;

pub(super) async fn list(State(app): Shared) -> Result<axum::Json<Page<Site>>, Problem> {
    Ok(axum::Json(Page { items: app.read(|snapshot| all_sites(snapshot.view)).await?, next_cursor: None }))
}

pub(super) async fn register(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(mut settings): Json<SiteSettings>,
) -> Result<axum::Json<Site>, Problem> {
    validate::lifetime("keep_s", Some(settings.keep_s))?;
    validate::lifetime("max_delay_s", Some(settings.max_delay_s))?;
    let id = allowed_id(&app, &caller, &subject, &mut settings.link).await?;
    let key = (scope_key(&settings.link.scope), id.clone());
    let stored = || app.read_state(|view| view.get_record::<Sites>(&key));
    if stored()?.is_none_or(|site| site.settings != settings) {
        app.group.propose_by(by, Command::Site(SiteCommand::Register { id, settings })).await?.into_result()?;
    }
    stored()?.map(axum::Json).ok_or_else(unexpected)
}

pub(super) async fn report(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(mut report): Json<SiteReport>,
) -> Result<StatusCode, Problem> {
    let finding =
        report.finding.take().map(|text| text.replace(char::is_control, " ").chars().take(FINDING_CHARS_MAX).collect());
    let id = allowed_id(&app, &caller, &subject, &mut report.link).await?;
    app.group.propose_by(by, Command::Site(SiteCommand::Report { id, report, finding })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn forget(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Path(id): Path<String>,
) -> Result<StatusCode, Problem> {
    app.group.propose_by(by, Command::Site(SiteCommand::Forget { id })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn conflicts(State(app): Shared) -> Result<axum::Json<Vec<Conflict>>, Problem> {
    let first = app.scan(|snapshot| {
        snapshot
            .view
            .scan_records::<Conflicts>(&[], None)
            .take(PAGE_ITEMS_MAX as usize)
            .map(|entry| Ok(entry?.1))
            .collect()
    });
    first.await.map(axum::Json)
}

pub(super) async fn dismiss(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Path(id): Path<String>,
) -> Result<StatusCode, Problem> {
    if app.read(|snapshot| snapshot.view.get_record::<Conflicts>(&id)).await?.is_some() {
        app.group.propose_by(by, Command::Site(SiteCommand::DismissConflict { id })).await?.into_result()?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Checks the caller's right, and returns the replication's id.
async fn allowed_id(app: &App, caller: &Caller, subject: &Subject, link: &mut SiteLink) -> Result<String, Problem> {
    validate::name("peer", &link.peer)?;
    require_scope(app, caller, subject, &mut link.scope).await?;
    let identity = json!([scope_key(&link.scope), link.is_target, link.peer]).to_string();
    Ok(format!("site-{}", &blake3::hash(identity.as_bytes()).to_hex()[..16]))
}

/// Checks that the caller may replicate a scope, and puts a space's name into its stored form.
pub(super) async fn require_scope(
    app: &App,
    caller: &Caller,
    subject: &Subject,
    scope: &mut SiteScope,
) -> Result<(), Problem> {
    app.group.linearize().await?;
    match scope {
        SiteScope::Space(name) if name == WHOLE_CLUSTER => app.require(subject, Action::Administer, Resource::Cluster),
        SiteScope::Space(name) => {
            validate::space_name(name)?;
            *name = app.stored_space(caller, name)?;
            app.require_in(subject, Action::Overwrite, name)
        }
        SiteScope::Team(team) => app.require(subject, Action::Manage, Resource::Team(team)),
    }
}
