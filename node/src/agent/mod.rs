//! The node's connection to the coordinators: registration, inventory, heartbeats and dispatch of orders.
//!
//! The disk is the source of truth, so the node reports its inventory after every start and both sides reconcile the
//! differences. It announces an inventory before taking it. That lets later replica reports take precedence over a
//! delayed page. The node reports again if the leader's applied index goes backwards, which means that the cluster
//! state was restored.
//!
//! If no coordinator is reachable, the node keeps serving its replicas and the agent keeps retrying.

pub(crate) mod admission;
mod clock;
pub(crate) mod disk_care;
mod disk_reports;
mod disk_watch;
mod gauges;
mod heartbeat_stats;
mod inventory;
mod orders;
mod processor_use;
mod restore_witness;

use crate::{error::NodeError, node::Node, spawn_helpers::blocking};
use heartbeat_stats::StatsReporter;
use microtome_client::ClientError;
use microtome_outgoing_http::{CallLog, retry_delay};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Problem, Timestamp,
    internal::{Heartbeat, HeartbeatResponse, Register, Registered, node_credentials::Standing},
    limits::DAMAGED_MAX,
    protocol::{self, PROTOCOL},
};
use orders::OrderDispatcher;
use restore_witness::RestoreWitness;
use std::{
    collections::BTreeMap,
    convert::Infallible,
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::{Instant, MissedTickBehavior, timeout};

/// Deadline of one call. Failed calls are retried indefinitely.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Initial delay after a failed registration.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(500);
/// Must be short: coordinators that lost their state create a new cluster unless a node of the old one contacts them
/// within two heartbeats.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
/// Limits on the heartbeat interval that a coordinator may set.
const HEARTBEAT_RANGE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(60));

/// The longest that a disk can delay a heartbeat.
const DISK_WAIT: Duration = Duration::from_millis(500);

/// Configuration needed for registration.
pub(crate) struct RegistrationInfo {
    pub(crate) name: String,
    pub(crate) zone: Option<String>,
    pub(crate) labels: BTreeMap<String, String>,
    /// Base URLs of the configured coordinators. They always stay in the client's list.
    pub(crate) coordinators: Vec<String>,
}

/// The connection to the coordinators.
pub(crate) struct Agent {
    node: Arc<Node>,
    info: RegistrationInfo,
    reporter: StatsReporter,
    orders: OrderDispatcher,
    reached: Option<bool>,
    /// Why a coordinator rejected the last call, if one did.
    last_rejection: Option<String>,
    /// Whether this process was registered before.
    was_registered: bool,
    /// Whether storing the coordinator list failed last time.
    store_failed: bool,
    /// Whether the inventory must be reported.
    inventory_due: bool,
    /// Whether the cluster state has gone back, and may have an earlier address, zone or labels of this node.
    registration_due: bool,
    /// The leader's applied log index at the last heartbeat.
    applied: u64,
    witness: RestoreWitness,
    admission: admission::Admission,
}

impl Agent {
    pub(crate) fn new(node: Arc<Node>, info: RegistrationInfo, admission: admission::Admission) -> Self {
        let reporter = StatsReporter::new(Arc::clone(&node));
        let orders = OrderDispatcher::new(Arc::clone(&node));
        Self {
            witness: RestoreWitness::open(node.store.layout.last_change()),
            admission,
            node,
            info,
            reporter,
            orders,
            reached: None,
            last_rejection: None,
            was_registered: false,
            store_failed: false,
            inventory_due: true,
            registration_due: false,
            applied: 0,
        }
    }

    /// Runs until the node stops.
    ///
    /// # Errors
    /// - [`NodeError::Rejected`] if the data folder belongs to another cluster, or another node runs on a copy of it.
    /// - [`NodeError::Removed`] if the node was removed from the cluster.
    /// - [`NodeError::Folder`] if the node id cannot be stored.
    pub(crate) async fn run(mut self) -> Result<(), NodeError> {
        let stop = self.node.store.stop.clone();
        let calls = Arc::clone(&self.node.calls);
        tokio::select! {
            never = retry_failed_calls(&calls) => match never {},
            () = stop.cancelled() => Ok(()),
            failed = self.run_loop() => failed,
        }
    }

    async fn run_loop(&mut self) -> Result<(), NodeError> {
        loop {
            let registered = self.register().await?;
            self.inventory_due = true;
            self.heartbeat_loop(&registered).await?;
            tokio::time::sleep(RETRY_DELAY_MIN).await;
        }
    }

    async fn register(&mut self) -> Result<Registered, NodeError> {
        let mut failures = 0;
        loop {
            let registration = Register {
                instance: self.node.store.identity.instance(),
                cluster: self.node.store.identity.cluster(),
                name: self.info.name.clone(),
                url: self.node.store.url.clone(),
                zone: self.info.zone.clone(),
                labels: self.info.labels.clone(),
                version: env!("CARGO_PKG_VERSION").to_owned(),
                protocol: PROTOCOL,
                start: Some(self.node.store.identity.process_id().to_owned()),
                report: self.reporter.report().await,
            };
            match Box::pin(self.try_to_register(registration)).await {
                Ok(registered) => {
                    let (node, response) = (Arc::clone(&self.node), registered.clone());
                    let is_known = node.store.id().as_ref() == Some(&response.node);
                    let store = move || node.store.identity.store_registration(&response);
                    let stored = if is_known { write_briefly(&self.node, store).await } else { blocking(store).await };
                    stored.map_err(|cause| NodeError::Folder {
                        folder: self.node.store.layout.root().to_owned(),
                        cause,
                    })?;
                    self.update_coordinators(&registered.coordinators).await;
                    tracing::info!(node = %registered.node, cluster = %registered.cluster, "registered");
                    if let Some(warning) = &registered.warning {
                        tracing::warn!("{warning}");
                    }
                    self.reached = Some(true);
                    self.was_registered = true;
                    *self.node.standing.lock() = Standing::Registered;

                    return Ok(registered);
                }
                Err(ClientError::Problem(problem)) if problem.code == Code::WrongCluster => {
                    let node = Arc::clone(&self.node);
                    if let Err(error) = blocking(move || node.store.identity.set_contested()).await {
                        tracing::warn!(%error, "cannot write node.json");
                    }
                    // A duplicate that starts second exits. An original that was unreachable when the duplicate
                    // registered keeps retrying, and takes over again once the duplicate stops.
                    if !self.was_registered {
                        return Err(NodeError::Rejected(problem));
                    }
                    self.log_failure(&ClientError::Problem(problem));
                }
                // Authentication has just been turned on, or an earlier version left no mark in the folder.
                Err(error)
                    if error.code() == Some(Code::Unauthorized)
                        && !self.node.auth.is_on()
                        && self.node.store.identity.cluster().is_some()
                        && self.node.store.identity.key().is_none() =>
                {
                    return Err(NodeError::WasProtected(self.node.store.layout.root().to_owned()));
                }
                Err(error) if error.code() == Some(Code::Gone) => return Err(self.handle_removal().await),
                Err(error) => self.log_failure(&error),
            }
            tokio::time::sleep(retry_delay(RETRY_DELAY_MIN, RETRY_DELAY_MAX, failures)).await;
            failures += 1;
        }
    }

    /// Fails also if the coordinators are too old or too new for this node.
    async fn try_to_register(&mut self, registration: Register) -> Result<Registered, ClientError> {
        let answer = self.admission.register(registration).await;
        let client = self.node.store.client.with_deadline(CALL_TIMEOUT);
        let theirs = match &answer {
            Ok(registered) if registered.protocol != protocol::STATED_BY_0_9 => registered.protocol,
            Ok(_) => client.cluster().await?.protocol,
            // Coordinators that are too old give the advice of their own time.
            Err(error) if error.code() == Some(Code::VersionGap) => match client.cluster().await {
                Ok(cluster) => cluster.protocol,
                Err(_) => return answer,
            },
            Err(_) => return answer,
        };
        match protocol::refusal("the cluster", theirs, PROTOCOL) {
            Some(detail) => Err(ClientError::Problem(Problem::new(Code::VersionGap, detail))),
            None => answer,
        }
    }

    /// Lists damaged replicas.
    fn damaged(&self) -> Vec<(MaterialId, Generation)> {
        let damaged = self.node.store.blobs.damaged().into_iter();
        let mut damaged: Vec<_> = damaged
            .map(|blob| (blob.manifest().replica.material.clone(), blob.manifest().replica.generation))
            .collect();
        damaged.sort_unstable();
        damaged.truncate(DAMAGED_MAX);
        damaged
    }

    /// Sends heartbeats until the node has to register again.
    async fn heartbeat_loop(&mut self, registered: &Registered) -> Result<(), NodeError> {
        let (shortest, longest) = HEARTBEAT_RANGE;
        let interval = Duration::from_millis(registered.heartbeat_ms).clamp(shortest, longest);
        let mut ticks = tokio::time::interval(interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut paused_until = Instant::now();
        loop {
            let node = Arc::clone(&self.node);
            tokio::select! {
                _ = ticks.tick() => {}
                () = node.orders_due.notified() => {
                    if paused_until > Instant::now() {
                        tokio::time::sleep_until(paused_until).await;
                    }
                    ticks.reset();
                }
            }
            let started = Instant::now();
            let result = self.tick(&registered.node).await;
            // Heartbeats for new orders take at most half of the time.
            paused_until = Instant::now() + started.elapsed().min(shortest);
            match result {
                Err(error)
                    if matches!(error.code(), Some(Code::NotFound | Code::Unauthorized | Code::TokenExpired)) =>
                {
                    tracing::warn!(%error, "the coordinator does not know this node; registering again");
                    return Ok(());
                }
                // Another process has registered as this node. Registering again decides which one stays.
                Err(error) if error.code() == Some(Code::WrongCluster) => return Ok(()),
                Err(error) if error.code() == Some(Code::Gone) => return Err(self.handle_removal().await),
                // The coordinators may have an authority that only a new key names.
                Err(_) if self.admission.has_new_key().await => return Ok(()),
                Err(error) => self.log_failure(&error),
                Ok(()) if std::mem::take(&mut self.registration_due) => return Ok(()),
                Ok(()) => {}
            }
        }
    }

    async fn tick(&mut self, id: &NodeId) -> Result<(), ClientError> {
        self.inventory_due |= self.node.store.inventory_outdated.swap(false, Ordering::Relaxed);
        let mut inventory_result = Ok(());
        let node = Arc::clone(&self.node);
        // The lock keeps new uploads out. One that is being admitted may wait for a disk, which the heartbeat must not.
        if self.inventory_due
            && let Ok(mut inventory_reported) = timeout(DISK_WAIT, node.transfers.inventory_reported.write()).await
        {
            inventory_result = self.report_inventory(id).await;
            *inventory_reported = inventory_result.is_ok();
        }
        // Send the heartbeat even if the inventory failed, so that the node is not marked as down.
        self.send_heartbeat(id).await?;
        match inventory_result {
            Ok(()) => {}
            // A replica was added or removed during the inventory. Retry with the next heartbeat.
            Err(error) if error.code() == Some(Code::Conflict) => tracing::debug!(%error, "restarting the inventory"),
            Err(error) => tracing::warn!(%error, "cannot report inventory; will retry with the next heartbeat"),
        }
        Ok(())
    }

    async fn send_heartbeat(&mut self, id: &NodeId) -> Result<(), ClientError> {
        let heartbeat = Heartbeat {
            instance: self.node.store.identity.instance(),
            start: Some(self.node.store.identity.process_id().to_owned()),
            report: self.reporter.report().await,
            incoming: self
                .node
                .transfers
                .uploads
                .progress()
                .into_iter()
                .chain(self.node.transfers.clones.progress())
                .collect(),
            damaged: self.damaged(),
            runs: self.node.runs.statuses(),
            uses: self.node.read_activity.lock().report(self.node.store.blobs.reads()),
            revoked_version: self.node.auth.revoked_version(),
            applied: self.applied,
            last_change: self.witness.last_change,
            compares_descriptions: self.node.recovery.compares_descriptions(),
            news: self.reporter.news(),
        };
        let sent_at = Timestamp::of_machine();
        let response = self.node.store.client.with_deadline(CALL_TIMEOUT).heartbeat(id, &heartbeat).await?;
        self.witness.remember(response.last_change);
        if let Some(urls) = &response.urls {
            self.reporter.take_urls(urls);
        }
        self.node.store.is_standby.store(response.is_standby, Ordering::Relaxed);
        self.node.store.clone_limit.set(response.bandwidth.clones);
        self.node.store.archive_limit.set(response.bandwidth.archives);
        if !self.node.transfers.awaits_review.swap(response.awaits_review, Ordering::Relaxed) && response.awaits_review
        {
            tracing::warn!("the cluster was restored: no upload expires until 'microtome cluster review --end'");
            self.registration_due = self.applied > 0;
        }
        clock::synchronise(sent_at, response.at);
        self.node.read_activity.lock().acknowledge(&heartbeat.uses, &response.reads_due);
        let needs_credential = Box::pin(self.admission.follow(id, &response)).await;
        self.handle_response(response).await;
        self.registration_due |= needs_credential?;
        Ok(())
    }

    async fn handle_response(&mut self, response: HeartbeatResponse) {
        if self.reached != Some(true) {
            tracing::info!("a coordinator is reachable again");
            *self.node.standing.lock() = Standing::Registered;
            self.reached = Some(true);
        }
        self.node.store.locator.update_public_urls(&response.coordinators, &response.public);
        self.update_coordinators(&response.coordinators).await;
        self.inventory_due |= response.inventory_wanted;
        if response.applied < self.applied {
            tracing::warn!("the cluster state was restored to an earlier point; registering again");
            self.registration_due = true;
        }
        self.applied = response.applied;
        if let Some(revoked) = response.revoked {
            tracing::info!(
                version = revoked.version,
                tokens = revoked.tokens.len(),
                "updated the list of revoked tokens"
            );
            self.node.auth.revoke(revoked.version, revoked.tokens);
        }
        self.node.recovery.add_outdated_descriptions(response.outdated_descriptions);
        self.node.recovery.refresh_descriptions(&self.node.store);
        for order in response.orders {
            self.orders.dispatch(order);
        }
    }

    /// Updates the coordinator list, leader first. Configured addresses stay, because the advertised ones may not be
    /// reachable from this node. Storing the list is best effort, so that a node with a full disk keeps working.
    async fn update_coordinators(&mut self, coordinators: &[String]) {
        let client = &self.node.store.client;
        let mut all: Vec<_> = coordinators.iter().chain(&self.info.coordinators).cloned().collect();
        // If this node cannot call the leader, it stays with the coordinator that has just passed its call on.
        let last_used = client.servers().into_iter().next();
        if let Some(others) = all.get_mut(1..) {
            others.sort_by_key(|url| Some(url) != last_used.as_ref());
        }
        client.set_servers(all);
        if !self.node.store.identity.coordinators_differ(coordinators) {
            return;
        }
        let (node, urls) = (Arc::clone(&self.node), coordinators.to_vec());
        let stored = write_briefly(&self.node, move || node.store.identity.store_coordinators(&urls)).await;
        if let (Err(error), false) = (&stored, self.store_failed) {
            tracing::warn!(%error, "cannot store the coordinator list; will retry with each heartbeat");
        }
        self.store_failed = stored.is_err();
    }

    async fn handle_removal(&self) -> NodeError {
        let node = Arc::clone(&self.node);
        if let Err(error) = blocking(move || node.store.identity.allow_renewal()).await {
            tracing::warn!(%error, "cannot write node.json");
        }
        NodeError::Removed(self.node.store.layout.root().to_owned())
    }

    /// Logs a warning when the kind of failure changes, not on every attempt.
    fn log_failure(&mut self, error: &ClientError) {
        let is_refused = error.code() == Some(Code::Unauthorized) || matches!(error, ClientError::Untrusted { .. });
        *self.node.standing.lock() = if is_refused { Standing::Refused } else { Standing::Unknown };
        *self.node.obstacle.lock() = Some(match error {
            ClientError::Problem(problem) => problem.detail.clone(),
            _ => error.to_string(),
        });
        // The operator who tries another key must hear what is wrong with that one.
        let rejection = error.code().map(|code| if is_refused { error.to_string() } else { code.to_string() });
        if self.reached == Some(false) && self.last_rejection == rejection {
            tracing::debug!(%error, "still no coordinator");
            return;
        }
        self.reached = Some(false);
        self.last_rejection = rejection;
        let servers = self.node.store.client.servers().join(", ");
        match error {
            ClientError::Problem(problem) => {
                let way_out = &problem.way_out;
                tracing::warn!("the coordinators at {servers} rejected this node: {problem}. {way_out} Trying again");
            }
            _ => tracing::warn!(%error, "cannot reach any coordinator at {servers}; trying again"),
        }
    }
}

/// Keeps calling the servers that have not responded, so that the leader hears when they do again.
async fn retry_failed_calls(calls: &Arc<CallLog>) -> Infallible {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        calls.start_round(&calls.troubled());
    }
}

/// Writes what the node can do without for a while. If the home is slow, the write ends in the background.
async fn write_briefly(node: &Node, write: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<()> {
    if node.store.layout.latency.hangs() {
        return Ok(());
    }
    timeout(DISK_WAIT, blocking(write)).await.unwrap_or(Ok(()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{config::Config, start, storage::blobs::tests::publish};
    use microtome_proto::token::Settings;
    use tokio_util::sync::CancellationToken;

    /// The deletion report could arrive before an inventory that still lists the replica, which would undo it.
    #[tokio::test]
    async fn the_inventory_omits_a_replica_that_is_being_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let config = Config {
            sources: crate::SourcesConfig::default(),
            listen: "127.0.0.1:0".to_owned(),
            url: None,
            data_dir: dir.path().to_owned(),
            coordinators: vec!["http://127.0.0.1:1".to_owned()],
            name: Some("test".to_owned()),
            zone: None,
            labels: BTreeMap::new(),
            auth: Settings::default(),
            tls: Default::default(),
            proxy: Default::default(),
            traces: None,
            reserve_bytes: Some(0),
            uploads_expire_after: None,
            checks: None,
            dicom: crate::DicomConfig::default(),
            archives: Default::default(),
            programs: Default::default(),
            runs_max: 1,
            scrub_bytes_per_s: 0,
            scrub_keeps_up: false,
            scrub_every: Duration::from_secs(86_400),
            folder: Default::default(),
        };
        let url = "http://127.0.0.1:2".to_owned();
        let (node, _, _lock) = start::open(
            &config,
            &crate::storage::roll_call::RollCall::for_start(&config.data_folders(), Vec::new()),
            url,
            Default::default(),
            Default::default(),
            CancellationToken::new(),
        )
        .unwrap();
        let replicas = [1, 2].map(|number| publish(&node.store.blobs.disks()[0].blobs, number).inventory_entry());
        let info = RegistrationInfo {
            name: "test".to_owned(),
            zone: None,
            labels: BTreeMap::new(),
            coordinators: config.coordinators.clone(),
        };
        let agent = Agent::new(Arc::clone(&node), info, admission::Admission::resume(&node, &config).unwrap());
        assert_eq!(agent.inventory(), replicas);

        // Stall the deletion halfway.
        let guard = node.transfers.clones.lock_changes(&replicas[0].material).await;
        agent.orders.delete_now(
            replicas[0].material.clone(),
            replicas[0].generation,
            orders::DeleteScope::All { blake3: None },
        );
        assert_eq!(node.store.blobs.inventory(), replicas, "the replica is still on disk");
        assert_eq!(agent.inventory(), replicas[1..]);
        drop(guard);
        node.store.tasks.close();
        node.store.tasks.wait().await;
        assert_eq!(node.store.blobs.inventory(), replicas[1..]);
        assert!(agent.orders.deleting().is_empty());
        assert_eq!(agent.inventory(), replicas[1..]);
    }
}
