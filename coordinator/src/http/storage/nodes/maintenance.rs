//! `/v1/nodes/{id}/maintenance`: maintenance windows of nodes. One begins only if the node's machine may stop.

use crate::{
    core::{
        data::{
            commands::command::Command,
            encoding::{key_encoding, stored_records::StateError},
            records::{
                actor::Actor,
                materials::replicas::IncomingReplicas,
                nodes::{NodeRecord, Nodes},
            },
            state::reader::{StateReader, TableReader as _},
        },
        storage::survival::{Survival, stopping::DangerKind},
    },
    http::{App, Shared, access::RequestActor, validate},
};
use axum::extract::State;
use microtome_incoming_http::extract::{Json, Path, Query};
use microtome_proto::{
    Code, NodeId, Problem, Timestamp,
    limits::MAINTENANCE_S_MAX,
    node::Lifecycle,
    node_operation::{Amount, BeginMaintenance, MaintenanceResult, OperationOptions},
};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// How long a request waits for an answer that the leader does not know yet, as after an election.
const PATIENCE: Duration = Duration::from_secs(3);

/// `POST /v1/nodes/{id}/maintenance`: starts maintenance or changes its end time.
pub(crate) async fn start(
    State(app): Shared,
    Path(id): Path<NodeId>,
    Query(options): Query<OperationOptions>,
    RequestActor(by): RequestActor,
    Json(params): Json<BeginMaintenance>,
) -> Result<axum::Json<MaintenanceResult>, Problem> {
    if !(1..=MAINTENANCE_S_MAX).contains(&params.for_s) {
        let detail = format!(
            "for_s is {}: maintenance must last 1 to {MAINTENANCE_S_MAX} seconds ({} days)",
            params.for_s,
            MAINTENANCE_S_MAX / 86_400
        );
        return Err(validate::bad_request(detail));
    }
    // A client that hangs up must not end the turn while its command is on the way into the log.
    let task = tokio::spawn(async move { app.begin_maintenance(id, params.for_s, options, by).await });
    let begun = task.await.map_err(|error| Problem::new(Code::Internal, format!("the request has failed: {error}")))?;
    begun.map(axum::Json)
}

/// `DELETE /v1/nodes/{id}/maintenance`: ends it.
pub(crate) async fn end(
    State(app): Shared,
    Path(id): Path<NodeId>,
    Query(options): Query<OperationOptions>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<MaintenanceResult>, Problem> {
    let record = app.member(&id).await?;
    if !options.dry_run && record.maintenance_until.is_some() {
        app.group.propose_by(by, Command::MaintainNode { node: id.clone(), for_ms: None }).await?.into_result()?;
        tracing::info!(node = %id, name = record.name, "node maintenance ended");
    }
    Ok(axum::Json(MaintenanceResult {
        uploads: app.read_state(|view| count_uploads(view, &id))?,
        node: id,
        name: record.name,
        dry_run: options.dry_run,
        until: None,
        only_here: Amount::default(),
        danger: None,
        is_danger_lasting: false,
    }))
}

impl App {
    async fn begin_maintenance(
        &self,
        id: NodeId,
        seconds: u64,
        options: OperationOptions,
        by: Option<Actor>,
    ) -> Result<MaintenanceResult, Problem> {
        // Of two requests at once, the second must see the first one's maintenance.
        let _turn = if options.dry_run { None } else { Some(self.maintenance_turn.lock().await) };
        let record = self.member(&id).await?;
        let survival = self.survival_for(&id, options).await?;
        let danger = survival.danger_of_stopping(&id);
        let for_ms = seconds * 1_000;
        if !options.dry_run {
            if let Some(danger) = &danger
                && !options.force
            {
                let way_out = match danger.kind {
                    DangerKind::Lasting => "To accept that, add --force (force=true).",
                    DangerKind::Passing | DangerKind::Unknown => {
                        "Add --wait to wait for a safe moment, or --force (force=true) to go on anyway."
                    }
                };
                return Err(Problem { way_out: way_out.to_owned(), ..Problem::new(Code::Conflict, &danger.text) });
            }
            let command = Command::MaintainNode { node: id.clone(), for_ms: Some(for_ms) };
            self.group.propose_by(by, command).await?.into_result()?;
            let despite = danger.as_ref().map(|danger| danger.text.as_str());
            tracing::info!(node = %id, name = record.name, seconds, despite, "node maintenance started");
        }
        Ok(MaintenanceResult {
            uploads: self.read_state(|view| count_uploads(view, &id))?,
            only_here: survival.only_on_machine_of(&id),
            node: id,
            name: record.name,
            dry_run: options.dry_run,
            until: Some(Timestamp::now().plus_millis(for_ms)),
            is_danger_lasting: danger.as_ref().is_some_and(|danger| danger.kind == DangerKind::Lasting),
            danger: danger.map(|danger| danger.text),
        })
    }

    /// Asks all servers, and gives the planner a moment if that is all that the answer for this node lacks.
    async fn survival_for(&self, id: &NodeId, options: OperationOptions) -> Result<Survival, Problem> {
        let deadline = Instant::now() + PATIENCE;
        let attendance = self.alerts.fresh_attendance().await?;
        loop {
            let totals = self.control.planner_status().await?.placement;
            let survival = self.read_local(|snapshot| snapshot.survival(&totals, &attendance))?;
            let is_unknown = survival.danger_of_stopping(id).is_some_and(|danger| danger.kind == DangerKind::Unknown);
            if !is_unknown || options.force || timeout_at(deadline, self.control.next_round()).await.is_err() {
                return Ok(survival);
            }
        }
    }

    async fn member(&self, id: &NodeId) -> Result<NodeRecord, Problem> {
        let found = self.read(|snapshot| snapshot.view.get_record::<Nodes>(id)).await?;
        let record = found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no node {id}")))?;
        if record.lifecycle == Lifecycle::Removed {
            return Err(Problem::new(Code::Gone, format!("node {id} was permanently removed from the cluster")));
        }
        Ok(record)
    }
}

fn count_uploads(view: &dyn StateReader, node: &NodeId) -> Result<u64, StateError> {
    let mut uploads = 0;
    for entry in view.scan_records::<IncomingReplicas>(&key_encoding::node(node), None) {
        uploads += u64::from(!entry?.1.copying);
    }
    Ok(uploads)
}
