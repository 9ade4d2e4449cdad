//! `/v1/cluster`.

use super::{App, Shared, access::By, addresses::shown, check};
use crate::core::command::{AccountCommand, Actor, Command, Outcome};
use axum::{extract::State, http::StatusCode};
use microtome_proto::{
    Code, CoordinatorId, Problem,
    cluster::{AddCoordinator, Checks, Cluster, Coordinator},
    operation::{How, Rebalanced},
};
use microtome_server::{
    ClientAddresses,
    extract::{Json, Path, Query},
};

/// `GET /v1/cluster`.
pub(super) async fn show(State(app): Shared, client: ClientAddresses) -> Result<axum::Json<Cluster>, Problem> {
    let (overview, rebalance) = app.study(|scene| Ok((scene.overview()?, scene.rebalance()?))).await?;
    let id = overview.id.ok_or_else(|| Problem::new(Code::NotReady, "the cluster is being initialised"))?;
    let healing = app.control.healing().await?;
    let (term, _) = app.group.position();
    let mut coordinators = app.group.coordinators();
    for coordinator in &mut coordinators {
        coordinator.clock_offset_ms = app.control.coordinator_clock_offset(coordinator.id);
    }
    let cluster = Cluster {
        id,
        name: overview.name,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        protocol: app.group.protocol(),
        auth: if app.auth.is_on() { Checks::On } else { Checks::Off },
        term,
        leader: app.group.id(),
        coordinators,
        nodes: overview.nodes,
        nodes_up: overview.nodes_up,
        materials: overview.materials,
        bytes: overview.bytes,
        healing,
        rebalance,
        expiry_paused: app.control.expiry_paused(),
    };
    Ok(shown(&client, cluster))
}

/// `POST /v1/coordinators`. Returns the new list of coordinators, or the current one for a dry run.
pub(super) async fn add_coordinator(
    State(app): Shared,
    client: ClientAddresses,
    Query(how): Query<How>,
    By(by): By,
    Json(new): Json<AddCoordinator>,
) -> Result<axum::Json<Vec<Coordinator>>, Problem> {
    check::base_url(&new.url)?;
    if new.id == 0 {
        return Err(Problem::new(Code::BadRequest, "coordinators are numbered from 1"));
    }
    app.group.linearize().await?;
    app.group.add(new.id, &new.url, how.dry_run).await?;
    app.note(by.filter(|_| !how.dry_run), "add_coordinator", format!("{} at {}", new.id, new.url)).await;
    Ok(shown(&client, app.group.coordinators()))
}

/// `DELETE /v1/coordinators/{id}`. Returns the remaining coordinators.
pub(super) async fn remove_coordinator(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<CoordinatorId>,
    Query(how): Query<How>,
    By(by): By,
) -> Result<axum::Json<Vec<Coordinator>>, Problem> {
    app.group.linearize().await?;
    app.group.remove(id, how.dry_run).await?;
    app.note(by.filter(|_| !how.dry_run), "remove_coordinator", id.to_string()).await;
    Ok(shown(&client, app.group.coordinators()))
}

/// `POST /v1/cluster/rebalance`. Rebalancing stops automatically when it is done.
pub(super) async fn rebalance(
    State(app): Shared,
    Query(how): Query<How>,
    By(by): By,
) -> Result<axum::Json<Rebalanced>, Problem> {
    let mut told = app.study(|scene| scene.rebalanced()).await?;
    told.dry_run = how.dry_run;
    let is_due = told.to_move.copies > 0 || !told.waits_for.is_empty();
    if is_due && !how.dry_run && !told.goes_on {
        app.group.propose_by(by, Command::Rebalance { wanted: true }).await?.accepted()?;
        tracing::info!("rebalancing started");
        told.goes_on = true;
    }
    Ok(axum::Json(told))
}

/// `DELETE /v1/cluster/rebalance`. Aborts moves in progress. Completed moves are not undone.
pub(super) async fn leave_as_it_is(State(app): Shared, By(by): By) -> Result<StatusCode, Problem> {
    app.group.propose_by(by, Command::Rebalance { wanted: false }).await?.accepted()?;
    tracing::info!("rebalancing cancelled");
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    /// Adds an audit log entry for an action that is not a command. The action has already happened, so a failure is
    /// only logged.
    async fn note(&self, by: Option<Actor>, act: &str, object: String) {
        let Some(actor) = by else { return };
        let note = Command::Account(AccountCommand::Note { act: act.to_owned(), object });
        match self.group.propose_by(Some(actor), note).await.map(Outcome::accepted) {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::warn!(target: "audit", act, %error, "cannot write to the audit log"),
            Err(error) => tracing::warn!(target: "audit", act, %error, "cannot write to the audit log"),
        }
    }
}
