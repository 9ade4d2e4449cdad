//! Records a node's heartbeat, and responds with its orders.

use super::registration_checks::identity_taken;
use crate::{
    change_broadcast::ChangedObject,
    control::{
        account_maintenance::{revoked_since, sync_revoked},
        unreadable,
    },
    core::{
        answers::orders::{NodeOrders, lacks_assigned_upload, orders},
        data::{
            commands::{command::Command, recovery::RecoveryCommand},
            encoding::stored_records,
            records::cluster::Meta,
            state::reader::TableReader as _,
        },
        safekeeping::{
            recovery::{descriptions, review},
            retention::idle_expiry,
        },
        storage::{
            cluster::{
                lookup::{awaits_review, bandwidth},
                role::is_standby,
            },
            placement::room::assigned_bytes,
        },
    },
    http::{App, Shared},
};
use axum::extract::State;
use microtome_incoming_http::extract::{Json, Path};
use microtome_proto::{
    Code, Generation, NodeId, Problem, Timestamp,
    internal::{ChangeMark, Heartbeat, HeartbeatResponse, RevokedTokens},
    limits::ORDERS_MAX,
};

/// Maximum number of incoming materials per heartbeat for which progress events are sent.
const INCOMING_EVENTS_MAX: usize = 100;

/// `POST /internal/v1/nodes/{id}/heartbeat`.
pub(in crate::http) async fn heartbeat(
    State(app): Shared,
    Path(id): Path<NodeId>,
    Json(mut beat): Json<Heartbeat>,
) -> Result<axum::Json<HeartbeatResponse>, Problem> {
    let news = std::mem::take(&mut beat.news);
    app.group.linearize_by_lease().await?;
    if app.group.peers().cluster().is_none() {
        app.control.await_registration();
    }
    let record = app.require_member(&id)?;
    // An old node may have kept running while the coordinators were upgraded.
    app.check_protocol_of(&record.name, &beat.report)?;
    if record.instance != beat.instance {
        return Err(Problem::new(Code::WrongCluster, format!("{id} is another node's id")));
    }
    if !app.control.observe(|observed| observed.admit_process(&id, beat.start.as_deref())) {
        return Err(identity_taken(&record.url));
    }
    app.detect_rollback(&id, beat.applied, beat.last_change).await?;
    let now_ms = app.control.now_ms();
    let timing = *app.control.timing();
    let at = Timestamp::now();
    let due = app.read_state(|view| idle_expiry::pending_reads(view, at, &beat.uses))?;
    let assigned = app.read_state(|view| assigned_bytes(view, &id, &beat))?;
    app.log_unknown(&id, &beat.report);
    let wants_urls = news.wants_urls;
    let reads_due = due.keys().cloned().collect();
    app.control.observe(|observed| {
        observed.heartbeat(&id, now_ms, at, &beat, assigned, &timing);
        observed.set_pending_reads(&id, due);
        observed.set_news(&id, news);
        if beat.compares_descriptions {
            observed.compares_descriptions(&id);
        }
    });
    let runs = beat.runs.iter().map(|run| ChangedObject::Run(run.run.clone()));
    let arriving =
        beat.incoming.iter().take(INCOMING_EVENTS_MAX).map(|one| ChangedObject::Material(one.material.clone()));
    app.group.changes().publish(runs.chain(arriving).chain([ChangedObject::Node(id.clone())]));
    let (orders, is_reconciled) = app.read_local(|snapshot| {
        let NodeOrders { orders, holds_last_replica: keeps_last } = orders(&snapshot, &id)?;
        let is_reconciled = snapshot.observations.observation(&id).is_none_or(|seen| seen.inventory_reported);
        let differs = keeps_last || lacks_assigned_upload(snapshot.view, &id, snapshot.observations, Timestamp::now())?;
        Ok::<_, stored_records::StateError>((orders, is_reconciled && !differs))
    })?;
    let revoked =
        if app.auth.is_on() { app.read_state(|view| revoked_since(view, beat.revoked_version))? } else { None };
    let revoked = revoked.map(|(version, tokens)| RevokedTokens { version, tokens });
    debug_assert!(orders.len() <= ORDERS_MAX);
    let coordinators = app.group.urls();
    let (outdated_descriptions, last_change, awaits_review, bandwidth) = app.read_state(|view| {
        Ok((descriptions::outdated_on(view, &id)?, review::last_change(view)?, awaits_review(view)?, bandwidth(view)?))
    })?;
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
        outdated_descriptions,
        last_change,
        awaits_review,
        bandwidth,
        keys_digest: app.keys_digest(),
        is_standby: app.read_state(is_standby)?,
        urls: if wants_urls { Some(app.server_urls(&id)?) } else { None },
    }))
}

impl App {
    /// Begins a review if a node has seen a change, or a log index, that this state lacks.
    async fn detect_rollback(
        &self,
        node: &NodeId,
        node_applied: u64,
        last_change: Option<ChangeMark>,
    ) -> Result<(), Problem> {
        let meta = self.read_state(|view| view.get_record::<Meta>(&()))?.unwrap_or_default();
        // A restore begins a new log.
        let lacks_entries =
            node_applied > *self.group.applied().borrow() && !meta.was_restored_recently(Timestamp::now());
        let lacks_change =
            self.read_state(|view| last_change.map_or(Ok(false), |mark| review::has_gone_back(view, &meta, mark)))?;
        if !(lacks_entries || lacks_change) {
            return Ok(());
        }
        tracing::warn!(%node, "a node has seen a newer cluster state: this one was restored from an older copy");
        let generation = Generation(meta.generation_last + 1);
        let command = Command::Recovery(RecoveryCommand::RaiseCounters { generation });
        self.group.propose(command).await?.into_result()?;
        sync_revoked(&self.group, &self.auth);
        // Nodes that kept running during the restore hold files that this state does not know.
        self.control.request_all_inventories().map_err(|error| unreadable(&error))
    }
}
