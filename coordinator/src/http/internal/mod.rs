//! The API for nodes: `/internal/v1/nodes` and `/internal/v1/materials`.

pub(super) mod join;
pub(super) mod raft;
pub(super) mod registration_checks;

use super::{App, Shared, runs::handlers::check_sized, validate};
use crate::{
    change_broadcast::ChangedObject,
    control::{account_maintenance::revoked_since, cluster, unreadable},
    core::{
        cluster::records::Meta,
        command::Command,
        nodes::{
            commands::NodeRegistration,
            orders::{NodeOrders, lacks_assigned_upload, orders},
            records::{NodeRecord, Nodes},
        },
        outcome::Outcome,
        pipelines::{commands::PipelineCommand, parameter_schema},
        recovery::commands::RecoveryCommand,
        replicas::inventory::reconcile_inventory,
        retention::{commands::RetentionCommand, idle_expiry},
        runs::records::Runs,
        state::reader::TableReader as _,
    },
};
use axum::{extract::State, http::StatusCode};
use microtome_proto::{
    ClusterId, Code, Generation, MaterialId, NodeId, Problem, RunId, Timestamp,
    internal::{
        Heartbeat, HeartbeatResponse, Inventory, InventoryResponse, InventoryTicket, Located, Reader, Register,
        Registered, ReplicaReport, RevokedTokens, RunReport, ServerHealth,
    },
    limits::{INVENTORY_PAGE_MAX, LABELS_MAX, LOG_TAIL_LEN_MAX, ORDERS_MAX, RUN_OUTPUTS_MAX, RUN_PARAMETERS_LEN_MAX},
    material::CheckResult,
    node::Lifecycle,
    pipeline::{INSTALL, PIPELINE_TEXT_LEN_MAX},
    protocol,
    run::{Output, Tails},
};
use microtome_server::extract::{Json, Path};
use registration_checks::identity_taken;

/// Longest reason that a node may give, in bytes.
const REASON_LEN_MAX: usize = 4 << 10;
/// Maximum number of checker names per file: one program and one service.
const CHECKED_BY_MAX: usize = 2;
/// Maximum number of incoming materials per heartbeat for which progress events are sent.
const INCOMING_EVENTS_MAX: usize = 100;

/// `POST /internal/v1/nodes`.
pub(super) async fn register(
    State(app): Shared,
    Json(node): Json<Register>,
) -> Result<axum::Json<Registered>, Problem> {
    check_registration(&node)?;
    let own_protocol = app.group.peers().protocol;
    if !protocol::work_together(node.protocol, own_protocol) {
        let detail = format!("node {} speaks protocol {}, the coordinators {own_protocol}", node.name, node.protocol);
        return Err(Problem::new(Code::VersionGap, detail));
    }
    app.group.linearize().await?;
    let own = app.cluster_id().inspect_err(|problem| {
        if let (Code::NotReady, Some(other)) = (problem.code, &node.cluster) {
            app.control.block_init(&node, other);
        }
    })?;
    if let Some(other) = node.cluster.as_ref().filter(|other| **other != own) {
        let detail = format!("the data folder of node {} belongs to the cluster {other}, and this is {own}", node.name);
        return Err(Problem::new(Code::WrongCluster, detail));
    }
    app.check_identity(&node).await?;
    let warning = app.unmounted_disk_warning(&node)?;
    let command = Command::RegisterNode(NodeRegistration {
        instance: node.instance,
        name: node.name,
        url: node.url,
        zone: node.zone,
        labels: node.labels,
        version: node.version,
    });
    let Outcome::Node { node: id } = app.group.propose(command).await?.into_result()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    let (now_ms, timing) = (app.control.now_ms(), *app.control.timing());
    app.public_urls.invalidate();
    app.control.observe(|observed| {
        observed.registered(&id, now_ms, Timestamp::now(), &node.report, &timing);
        observed.started(&id, node.start);
    });
    app.control.wake();
    Ok(axum::Json(Registered {
        node: id,
        cluster: own,
        heartbeat_ms: app.config.heartbeat_ms,
        coordinators: app.group.urls(),
        protocol: own_protocol,
        warning,
    }))
}

/// `POST /internal/v1/nodes/{id}/inventory/begin`.
pub(super) async fn begin_inventory(
    State(app): Shared,
    Path(id): Path<NodeId>,
) -> Result<axum::Json<InventoryTicket>, Problem> {
    app.group.linearize().await?;
    app.require_member(&id)?;
    let count = rand::random();
    app.control.observe(|observed| observed.inventory_started(&id, Some(count)));
    Ok(axum::Json(InventoryTicket { count }))
}

/// `POST /internal/v1/nodes/{id}/inventory`.
pub(super) async fn inventory(
    State(app): Shared,
    Path(id): Path<NodeId>,
    Json(page): Json<Inventory>,
) -> Result<axum::Json<InventoryResponse>, Problem> {
    if page.held.len() > INVENTORY_PAGE_MAX {
        return Err(validate::bad_request(format!(
            "{} replicas: a page is limited to {INVENTORY_PAGE_MAX}",
            page.held.len()
        )));
    }
    if !page.held.is_sorted_by(|a, b| a.material < b.material) {
        return Err(validate::bad_request("replicas must be sorted by material id"));
    }
    app.group.linearize().await?;
    app.require_member(&id)?;
    let _guard = app.control.lock_inventory().await;
    match page.count {
        Some(count) if app.control.observe(|observed| observed.is_inventory_current(&id, count)) => {}
        Some(_) => {
            return Err(Problem::new(
                Code::Conflict,
                format!("the replicas of {id} have changed since its inventory started: start a new one"),
            ));
        }
        None if page.after.is_none() => app.control.observe(|observed| observed.inventory_started(&id, None)),
        None => {}
    }
    let (commands, response) =
        app.read_local(|snapshot| reconcile_inventory(&snapshot, Timestamp::now(), &id, &page))?;
    for command in commands {
        if let Command::Recovery(RecoveryCommand::RaiseCounters { generation }) = &command {
            tracing::warn!(
                node = %id,
                %generation,
                "a node has replicas that are newer than the cluster state, which was restored from an older copy. \
                 Raising all counters; use 'microtome recover' to recover the newer files"
            );
        }
        app.group.propose(command).await?.into_result()?;
    }
    if page.last {
        app.control.observe(|observed| observed.inventory_reconciled(&id));
        app.control.wake();
    }
    Ok(axum::Json(response))
}

/// `POST /internal/v1/nodes/{id}/heartbeat`.
pub(super) async fn heartbeat(
    State(app): Shared,
    Path(id): Path<NodeId>,
    Json(beat): Json<Heartbeat>,
) -> Result<axum::Json<HeartbeatResponse>, Problem> {
    app.group.linearize_by_lease().await?;
    if app.group.peers().cluster().is_none() {
        app.control.await_registration();
    }
    let record = app.require_member(&id)?;
    if record.instance != beat.instance {
        return Err(Problem::new(Code::WrongCluster, format!("{id} is another node's id")));
    }
    if !app.control.observe(|observed| observed.admit_process(&id, beat.start.as_deref())) {
        return Err(identity_taken(&record.url));
    }
    app.detect_rollback(&id, beat.applied).await?;
    let now_ms = app.control.now_ms();
    let timing = *app.control.timing();
    let at = Timestamp::now();
    let due = app.read_state(|view| idle_expiry::pending_reads(view, at, &beat.uses))?;
    app.log_unknown(&id, &beat.report);
    let reads_due = due.keys().cloned().collect();
    app.control.observe(|observed| {
        observed.heartbeat(&id, now_ms, at, &beat, &timing);
        observed.set_pending_reads(&id, due);
    });
    let runs = beat.runs.iter().map(|run| ChangedObject::Run(run.run.clone()));
    let arriving =
        beat.incoming.iter().take(INCOMING_EVENTS_MAX).map(|one| ChangedObject::Material(one.material.clone()));
    app.group.changes().publish(runs.chain(arriving).chain([ChangedObject::Node(id.clone())]));
    let (orders, is_reconciled) = app.read_local(|snapshot| {
        let NodeOrders { orders, holds_last_replica: keeps_last } = orders(&snapshot, &id)?;
        let is_reconciled = snapshot.observations.observation(&id).is_none_or(|seen| seen.inventory_reported);
        let differs = keeps_last || lacks_assigned_upload(snapshot.view, &id, snapshot.observations, Timestamp::now())?;
        Ok::<_, crate::core::state::reader::StateError>((orders, is_reconciled && !differs))
    })?;
    let revoked = match app.auth.is_on() {
        true => app.read_state(|view| revoked_since(view, beat.revoked_version))?,
        false => None,
    };
    let revoked = revoked.map(|(version, tokens)| RevokedTokens { version, tokens });
    debug_assert!(orders.len() <= ORDERS_MAX);
    let coordinators = app.group.urls();
    Ok(axum::Json(HeartbeatResponse {
        public: app.public_urls_of(&coordinators),
        coordinators,
        leader: app.group.id(),
        at: Some(Timestamp::now()),
        inventory_wanted: !is_reconciled,
        reads_due,
        orders,
        revoked,
        applied: *app.group.applied().borrow(),
        outdated_descriptions: app.control.outdated_descriptions(&id),
    }))
}

/// `POST /internal/v1/nodes/{id}/replicas/{material}`.
pub(super) async fn replica(
    State(app): Shared,
    Path((node, material)): Path<(NodeId, MaterialId)>,
    Json(report): Json<ReplicaReport>,
) -> Result<StatusCode, Problem> {
    if matches!(report, ReplicaReport::Checked { .. }) && app.group.protocol() < protocol::RECOVERY {
        // Not all coordinators support this command yet. After an error the node would retry, and every report restarts
        // its inventory.
        return Ok(StatusCode::NO_CONTENT);
    }
    app.control.invalidate_inventory(&node).await;
    let command = match report {
        ReplicaReport::Verified { generation, size, blake3 } => {
            let blake3 = validate::blake3(&blake3)?;
            Command::ReplicaVerified { material, node, generation, size, blake3 }
        }
        ReplicaReport::Dropped { generation } => {
            if let Some(read) =
                app.read_state(|view| idle_expiry::touch_before_removal(view, Timestamp::now(), [&material]))?
            {
                app.group.propose(read).await?.into_result()?;
            }
            Command::ReplicaGone { material, node, generation }
        }
        ReplicaReport::Failed { generation, reason } => {
            let reason = truncate_reason(reason);
            tracing::warn!(%material, %node, reason, "a node cannot store a replica");
            let now_ms = app.control.now_ms();
            app.control.observe(|observed| observed.replica_failed(&material, &node, now_ms));
            Command::ReplicaGone { material, node, generation }
        }
        ReplicaReport::Refused { generation, reason } => {
            let reason = truncate_reason(reason);
            tracing::info!(%material, %node, reason, "a node's check rejected an upload");
            // Coordinators of the previous version do not send this notification.
            let reason = Some(reason).filter(|_| app.group.protocol() >= protocol::RECOVERY);
            Command::Retention(RetentionCommand::RejectUpload { material, node, generation, reason })
        }
        ReplicaReport::Checked { generation, result } => {
            let result = CheckResult {
                by: result.by.into_iter().take(CHECKED_BY_MAX).map(truncate_reason).collect(),
                not_scanned: result.not_scanned.map(truncate_reason),
            };
            Command::Retention(RetentionCommand::Check { material, node, generation, result })
        }
    };
    app.group.propose(command).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /internal/v1/nodes/{id}/runs/{run}`.
pub(super) async fn run(
    State(app): Shared,
    Path((node, run)): Path<(NodeId, RunId)>,
    Json(report): Json<RunReport>,
) -> Result<StatusCode, Problem> {
    let command = match report {
        RunReport::Started { attempt } => Command::RunStarted { run, attempt },
        RunReport::Finalizing { attempt } => Command::Pipeline(PipelineCommand::Finalizing { run, attempt }),
        RunReport::Done { attempt, outputs, result, bytes_moved, logs } => {
            let logs = truncate_logs(logs);
            match app.validate_run_result(&run, &outputs, &result)? {
                // A retry on another node would fail the same way.
                Some(reason) => Command::RunFailed { run, attempt, reason: truncate_reason(reason), logs },
                None => Command::RunDone { run, attempt, outputs, result, bytes_moved, logs },
            }
        }
        RunReport::Failed { attempt, reason, logs } => {
            Command::RunFailed { run, attempt, reason: truncate_reason(reason), logs: truncate_logs(logs) }
        }
        RunReport::Refused { attempt, reason } => {
            let reason = truncate_reason(reason);
            tracing::warn!(%run, %node, reason, "a node cannot execute a run");
            let now_ms = app.control.now_ms();
            app.control.observe(|observed| observed.run_rejected(&run, &node, now_ms));
            Command::RequeueRun { run, attempt, reason }
        }
    };
    app.group.propose(command).await?.into_result()?;
    // A slot may have become free, or shards may be ready to merge.
    app.control.wake();
    Ok(StatusCode::NO_CONTENT)
}

/// `GET /internal/v1/materials/{id}`.
pub(super) async fn locate(State(app): Shared, Path(id): Path<MaterialId>) -> Result<axum::Json<Located>, Problem> {
    let mut located = app.located(&id).await?;
    located.public = app.public_urls_of(located.holders.iter().chain(&located.receiving));
    Ok(axum::Json(located))
}

/// `POST /internal/v1/materials/{id}/reader`.
pub(super) async fn reader(
    State(app): Shared,
    Path(id): Path<MaterialId>,
    Json(reader): Json<Reader>,
) -> Result<StatusCode, Problem> {
    app.group.linearize_by_lease().await?;
    app.require_read(&reader, &id).map(|()| StatusCode::NO_CONTENT)
}

/// `GET /internal/v1/health`.
pub(super) async fn health(State(app): Shared) -> axum::Json<ServerHealth> {
    axum::Json(microtome_server::health(&app.auth, &app.tls))
}

impl App {
    fn cluster_id(&self) -> Result<ClusterId, Problem> {
        let found = self.group.read(cluster).map_err(|error| unreadable(&error))?;
        found.ok_or_else(|| Problem::new(Code::NotReady, self.uninitialised_reason()))
    }

    /// Validates the outputs and result of an attempt. Returns the reason if they are invalid.
    fn validate_run_result(
        &self,
        run: &RunId,
        outputs: &[Output],
        result: &serde_json::Value,
    ) -> Result<Option<String>, Problem> {
        let record = self.read_state(|view| view.get_record::<Runs>(run))?;
        let installs = record.is_some_and(|record| record.pipeline == INSTALL);
        // The result of an installation holds the package's manifest and parameter schema.
        let len_max = if installs { 2 * PIPELINE_TEXT_LEN_MAX + 1_000 } else { RUN_PARAMETERS_LEN_MAX };
        if let Err(problem) = check_sized("result", result, len_max) {
            return Ok(Some(problem.detail));
        }
        if outputs.len() > RUN_OUTPUTS_MAX {
            return Ok(Some(format!("it made {} outputs: at most {RUN_OUTPUTS_MAX} are allowed", outputs.len())));
        }
        let misnamed = outputs.iter().find_map(|output| validate::name("an output's name", &output.name).err());
        Ok(misnamed
            .map(|problem| problem.detail)
            .or_else(|| if installs { parameter_schema::schema_error(&result["form"]) } else { None }))
    }

    /// Detects that the state was rolled back, because a node has seen a higher log index than exists. Expiry must
    /// pause and no id may be reissued until the node's inventory shows how much is missing.
    async fn detect_rollback(&self, node: &NodeId, node_applied: u64) -> Result<(), Problem> {
        if node_applied <= *self.group.applied().borrow() || self.group.protocol() < protocol::RECOVERY {
            return Ok(());
        }
        let meta = self.read_state(|view| view.get_record::<Meta>(&()))?.unwrap_or_default();
        if meta.was_restored_recently(Timestamp::now()) {
            return Ok(());
        }
        tracing::warn!(%node, "a node has seen a newer cluster state: this one was restored from an older copy");
        let generation = Generation(meta.generation_last + 1);
        let command = Command::Recovery(RecoveryCommand::RaiseCounters { generation });
        self.group.propose(command).await?.into_result()?;
        // Nodes that kept running during the restore hold files that this state does not know.
        self.control.request_all_inventories().map_err(|error| unreadable(&error))
    }

    fn require_member(&self, id: &NodeId) -> Result<NodeRecord, Problem> {
        let found = self.group.read(|view| view.get_record::<Nodes>(id)).map_err(|error| unreadable(&error))?;
        let record = found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no node {id}")))?;
        match record.lifecycle {
            Lifecycle::Member => Ok(record),
            Lifecycle::Removed => Err(Problem::new(Code::Gone, format!("{id} was removed from the cluster"))),
        }
    }
}

fn check_registration(node: &Register) -> Result<(), Problem> {
    let digits = node.instance.bytes().all(|byte| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte));
    if node.instance.len() != 32 || !digits {
        return Err(validate::bad_request("instance must be 32 hexadecimal digits"));
    }
    validate::name("name", &node.name)?;
    validate::base_url(&node.url)?;
    validate::name("version", &node.version)?;
    node.zone.as_deref().map_or(Ok(()), |zone| validate::name("zone", zone))?;
    if node.labels.len() > LABELS_MAX {
        return Err(validate::bad_request(format!("{} labels: at most {LABELS_MAX} are allowed", node.labels.len())));
    }
    for (key, value) in &node.labels {
        validate::name("a label's name", key)?;
        if !value.is_empty() {
            validate::name("a label's value", value)?;
        }
    }
    Ok(())
}

fn truncate_reason(mut reason: String) -> String {
    reason.truncate(reason.floor_char_boundary(REASON_LEN_MAX));
    reason
}

/// Truncates the log tails to the length stored in the cluster state.
fn truncate_logs(logs: Tails) -> Tails {
    let last = |text: String| text[text.ceil_char_boundary(text.len().saturating_sub(LOG_TAIL_LEN_MAX))..].to_owned();
    Tails { stdout: last(logs.stdout), stderr: last(logs.stderr) }
}
