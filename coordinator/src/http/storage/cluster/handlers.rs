//! `/v1/cluster`.

use crate::{
    core::{
        answers::alerts::{activity, disk_forecast::room_trend},
        data::{
            commands::{accounts::AccountCommand, command::Command, outcome::Outcome},
            records::actor::Actor,
        },
        storage::cluster::lookup::bandwidth,
    },
    http::{App, Shared, access::RequestActor, response_url_rewriting::json_for, validate},
};
use axum::{extract::State, http::StatusCode};
use microtome_incoming_http::{
    ClientAddresses,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Code, CoordinatorId, Problem, Timestamp,
    alert::Alerts,
    cluster::{AddCoordinator, AuthMode, Bandwidth, Cluster, Coordinator},
    evidence::Evidence,
    node_operation::{OperationOptions, RebalanceResult},
    trend::Trends,
};
use schemars::JsonSchema;
use serde::Deserialize;

/// The program of a coordinator.
#[derive(serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ProgramVersion {
    /// Its release.
    version: &'static str,
    /// The commit that it was built from, or `unknown`.
    commit: &'static str,
}

pub(crate) async fn version(State(app): Shared) -> Result<axum::Json<ProgramVersion>, Problem> {
    Ok(axum::Json(ProgramVersion { version: env!("CARGO_PKG_VERSION"), commit: app.config.commit }))
}

pub(crate) async fn show(State(app): Shared, client: ClientAddresses) -> Result<axum::Json<Cluster>, Problem> {
    let (overview, rebalance) = app.scan(|snapshot| Ok((snapshot.overview()?, snapshot.rebalance_progress()?))).await?;
    let id = overview.id.ok_or_else(|| Problem::new(Code::NotReady, "the cluster is being initialised"))?;
    let healing = app.control.planner_status().await?.healing;
    let (term, _) = app.group.position();
    let coordinators = app.control.coordinators();
    let cluster = Cluster {
        id,
        name: overview.name,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        protocol: app.group.protocol(),
        auth: if app.auth.is_on() { AuthMode::On } else { AuthMode::Off },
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
    Ok(json_for(&client, cluster))
}

pub(crate) async fn alerts(State(app): Shared) -> Result<axum::Json<Alerts>, Problem> {
    app.group.linearize().await?;
    app.alerts.check().await.map(axum::Json)
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct TestQuery {
    /// First forgets the earlier failures of recipients and logins.
    forget: Option<bool>,
}

pub(crate) async fn self_test(
    State(app): Shared,
    Query(query): Query<TestQuery>,
) -> Result<axum::Json<Vec<Evidence>>, Problem> {
    app.group.linearize().await?;
    Box::pin(app.alerts.self_test(query.forget == Some(true))).await.map(axum::Json)
}

pub(crate) async fn trends(State(app): Shared) -> Result<axum::Json<Trends>, Problem> {
    app.scan(|snapshot| {
        let (room, full_at) = room_trend(&snapshot, Timestamp::now())?;
        Ok(axum::Json(Trends { activity: activity::count(&snapshot, Timestamp::now())?.hours, room, full_at }))
    })
    .await
}

/// `POST /v1/coordinators`. Returns the new list of coordinators, or the current one for a dry run.
pub(crate) async fn add_coordinator(
    State(app): Shared,
    client: ClientAddresses,
    Query(options): Query<OperationOptions>,
    RequestActor(by): RequestActor,
    Json(new): Json<AddCoordinator>,
) -> Result<axum::Json<Vec<Coordinator>>, Problem> {
    validate::base_url(&new.url)?;
    if new.id == 0 {
        return Err(Problem::new(Code::BadRequest, "coordinators are numbered from 1"));
    }
    app.group.linearize().await?;
    let id = new.id;
    let own = std::sync::Arc::clone(&app);
    despite_interruption(async move {
        if own.group.add(id, &new.url, options.dry_run).await? {
            own.audit(by, "add_coordinator", format!("{id} at {}", new.url)).await;
        }
        Ok(())
    })
    .await?;
    if !options.dry_run {
        app.group.wait_until_voter(id).await?;
    }
    Ok(json_for(&client, app.group.coordinators()))
}

/// `DELETE /v1/coordinators/{id}`. Returns the remaining coordinators.
pub(crate) async fn remove_coordinator(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<CoordinatorId>,
    Query(options): Query<OperationOptions>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<Vec<Coordinator>>, Problem> {
    app.group.linearize().await?;
    let own = std::sync::Arc::clone(&app);
    despite_interruption(async move {
        if own.group.remove(id, options.dry_run).await? {
            own.audit(by, "remove_coordinator", id.to_string()).await;
        }
        Ok(())
    })
    .await?;
    app.group.wait_for_one_set_of_voters().await?;
    Ok(json_for(&client, app.group.coordinators()))
}

/// A change that has begun is finished without its caller, so it must reach the audit log without it too.
async fn despite_interruption(
    change: impl Future<Output = Result<(), Problem>> + Send + 'static,
) -> Result<(), Problem> {
    tokio::spawn(change).await.map_err(|error| Problem::new(Code::Internal, error.to_string()))?
}

/// `POST /v1/cluster/rebalance`. Rebalancing stops automatically when it is done.
pub(crate) async fn rebalance(
    State(app): Shared,
    Query(options): Query<OperationOptions>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<RebalanceResult>, Problem> {
    let mut status = app.scan(|snapshot| snapshot.rebalance_preview()).await?;
    status.dry_run = options.dry_run;
    let is_due = status.to_move.copies > 0 || !status.waits_for.is_empty();
    if is_due && !options.dry_run && !status.goes_on {
        app.group.propose_by(by, Command::Rebalance { wanted: true }).await?.into_result()?;
        tracing::info!("rebalancing started");
        status.goes_on = true;
    }
    Ok(axum::Json(status))
}

/// `DELETE /v1/cluster/rebalance`. Aborts moves in progress. Completed moves are not undone.
pub(crate) async fn cancel_rebalance(
    State(app): Shared,
    RequestActor(by): RequestActor,
) -> Result<StatusCode, Problem> {
    app.group.propose_by(by, Command::Rebalance { wanted: false }).await?.into_result()?;
    tracing::info!("rebalancing cancelled");
    Ok(StatusCode::NO_CONTENT)
}

impl App {
    /// Adds an audit log entry for an action that is not a command. The action has already happened, so a failure is
    /// only logged.
    async fn audit(&self, by: Option<Actor>, act: &str, object: String) {
        let Some(actor) = by else { return };
        let audit = Command::Account(AccountCommand::Audit { act: act.to_owned(), object });
        match self.group.propose_by(Some(actor), audit).await.map(Outcome::into_result) {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::warn!(target: "audit", act, %error, "cannot write to the audit log"),
            Err(error) => tracing::warn!(target: "audit", act, %error, "cannot write to the audit log"),
        }
    }
}

/// `GET /v1/cluster/bandwidth`.
pub(crate) async fn show_bandwidth(State(app): Shared) -> Result<axum::Json<Bandwidth>, Problem> {
    app.group.linearize().await?;
    app.read_state(|view| bandwidth(view)).map(axum::Json)
}

/// All limits. One that is left out is lifted.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SetBandwidth {
    #[serde(flatten)]
    limits: Bandwidth,
}

/// `PUT /v1/cluster/bandwidth`.
pub(crate) async fn set_bandwidth(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Json(SetBandwidth { limits }): Json<SetBandwidth>,
) -> Result<axum::Json<Bandwidth>, Problem> {
    for (name, limit) in limits.by_name() {
        if let Some(limit @ ..Bandwidth::MIN) = limit {
            return Err(validate::bad_request(format!(
                "the limit for {name} is {limit} bytes a second: it must be at least {}",
                Bandwidth::MIN
            )));
        }
    }
    app.group.propose_by(by, Command::SetBandwidth { limits }).await?.into_result()?;
    Ok(axum::Json(limits))
}
