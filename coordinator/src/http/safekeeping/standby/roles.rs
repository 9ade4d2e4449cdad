//! Shows and changes a cluster's role.

use crate::{
    core::{
        answers::alerts::evidence::conflicts::count_conflicts,
        changes::standby::apply::unfinished_uploads,
        data::{
            commands::{command::Command, standby::StandbyCommand},
            encoding::stored_records::StateError,
            records::cluster::Meta,
            state::reader::TableReader as _,
        },
        people::access::Subject,
        storage::{cluster::role::role, nodes::snapshot::ClusterSnapshot},
    },
    http::{App, Shared, access::RequestActor},
};
use axum::{Extension, extract::State};
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    Code, MaterialId, NodeId, Problem,
    standby::{OwnContents, StandBy, StandbyState, TakeOver},
};
use std::time::Duration;

pub(super) async fn show(State(app): Shared) -> Result<axum::Json<StandbyState>, Problem> {
    app.group.linearize().await?;
    let meta = app.read_state(|view| view.get_record::<Meta>(&()))?.unwrap_or_default();
    let mut state = StandbyState {
        cluster: meta.cluster.clone().ok_or_else(|| Problem::new(Code::NotReady, app.uninitialised_reason()))?,
        stands_by_for: None,
        took_over_from: None,
        position: String::new(),
        complete_at: None,
        is_protected: app.auth.is_on(),
        files: meta.materials,
        bytes: meta.bytes,
        unverified: app.read_local(|snapshot| snapshot.sources())?.iter().map(|source| source.totals.unverified).sum(),
        conflicts: app.group.read(count_conflicts) as u64,
    };
    if let Some(role) = app.read_state(role)? {
        state.position = serde_json::json!(role.next_position(&meta)).to_string();
        state.complete_at = role.complete_at;
        if role.is_standby() {
            state.stands_by_for = Some(role.peer);
        } else {
            state.took_over_from = Some(role.peer);
        }
    }
    Ok(axum::Json(state))
}

pub(super) async fn stand_by(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(request): Json<StandBy>,
) -> Result<axum::Json<StandbyState>, Problem> {
    if subject.user().is_some() && matches!(request.contents, OwnContents::Empty | OwnContents::Replaced) {
        let detail =
            "this cluster's accounts will be replaced, and yours with them: use a token from 'microtome cluster token'";
        return Err(Problem::new(Code::Conflict, detail));
    }
    if request.contents != OwnContents::Empty
        && let Some((node, upload)) = app.read(unconfirmed_upload).await?
    {
        let detail = format!("{node} may have completed the upload {upload}: start that node, or delete the upload");
        return Err(Problem::new(Code::NotReady, detail));
    }
    let keeps_its_work = matches!(request.contents, OwnContents::HandedOver | OwnContents::Merged);
    if keeps_its_work && let Some(waiting) = waiting_series(&app).await? {
        let detail = format!("{waiting}. Stop its senders, and try again when 'microtome status --verbose' shows none");
        return Err(Problem::new(Code::Conflict, detail));
    }
    app.group.propose_by(by, Command::Standby(StandbyCommand::StandBy(request))).await?.into_result()?;
    if keeps_its_work && app.control.observe(|observed| !observed.waiting_series.is_empty()) {
        // Nodes take DICOM until their next heartbeat. The next round must know of what has slipped in.
        tokio::time::sleep(Duration::from_millis(2 * app.config.heartbeat_ms)).await;
        app.alerts.collect_health().await?;
    }
    show(State(app)).await
}

async fn waiting_series(app: &App) -> Result<Option<String>, Problem> {
    app.alerts.collect_health().await?;
    Ok(app.control.observe(|observed| observed.all_waiting_series().next()))
}

/// A node acknowledges an upload even if it cannot tell a coordinator.
fn unconfirmed_upload(snapshot: ClusterSnapshot<'_>) -> Result<Option<(NodeId, MaterialId)>, StateError> {
    let statuses = snapshot.statuses()?;
    let mut uploads = unfinished_uploads(snapshot.view)?.into_iter();
    Ok(uploads.find(|(node, _)| !statuses.is(node, |node| node.is_up() && node.has_reported_inventory())))
}

pub(super) async fn take_over(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Json(TakeOver { force }): Json<TakeOver>,
) -> Result<axum::Json<StandbyState>, Problem> {
    app.group.propose_by(by, Command::Standby(StandbyCommand::TakeOver { force })).await?.into_result()?;
    show(State(app)).await
}
