//! The node's connection to the coordinators: registration, inventory, heartbeats and dispatch of orders.
//!
//! The disk is the source of truth, so the node reports its inventory after every start and both sides reconcile the
//! differences. It announces an inventory before taking it. That lets later replica reports take precedence over a
//! delayed page. The node reports again if the leader's applied index goes backwards, which means that the cluster
//! state was restored.
//!
//! If no coordinator is reachable, the node keeps serving its replicas and the agent keeps retrying.

mod clock;
mod orders;
mod report;

use crate::{Node, NodeError, recovery::Recovery, tasks::blocking};
use microtome_client::ClientError;
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Problem, Timestamp,
    internal::{Heartbeat, HeartbeatAnswer, Held, Inventory, Register, Registered},
    limits::{DAMAGED_MAX, INVENTORY_PAGE_SENT},
    protocol::{self, PROTOCOL},
};
use orders::{DropScope, Orders};
use report::Reporter;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::{Instant, MissedTickBehavior};

/// Deadline of one call. Failed calls are retried indefinitely.
const CALL_WITHIN: Duration = Duration::from_secs(5);
/// Initial delay after a failed registration.
const PAUSE_FIRST: Duration = Duration::from_millis(500);
/// Must be short: coordinators that lost their state create a new cluster unless a node of the old one contacts them
/// within two heartbeats.
const PAUSE_LONGEST: Duration = Duration::from_secs(1);
/// Limits on the heartbeat interval that a coordinator may set. The minimum also applies when new orders trigger a
/// heartbeat.
const HEARTBEAT_RANGE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(60));

/// Configuration needed for registration.
pub(crate) struct Introduction {
    pub(crate) name: String,
    pub(crate) zone: Option<String>,
    pub(crate) labels: BTreeMap<String, String>,
    /// Base URLs of the configured coordinators. They always stay in the client's list.
    pub(crate) coordinators: Vec<String>,
}

/// The connection to the coordinators.
pub(crate) struct Agent {
    node: Arc<Node>,
    introduction: Introduction,
    reporter: Reporter,
    orders: Orders,
    reached: Option<bool>,
    /// Error code of the last call, if a coordinator rejected it.
    refused: Option<Code>,
    /// Whether this process was registered before.
    was_registered: bool,
    /// Whether storing the coordinator list failed last time.
    forgets: bool,
    /// Whether the inventory must be reported.
    inventory_due: bool,
    /// Protocol version of the coordinator that the node registered with.
    spoken: u32,
    /// The leader's applied log index at the last heartbeat.
    applied: u64,
}

impl Agent {
    pub(crate) fn new(node: Arc<Node>, introduction: Introduction) -> Self {
        let reporter = Reporter::new(Arc::clone(&node));
        let orders = Orders::new(Arc::clone(&node));
        Self {
            node,
            introduction,
            reporter,
            orders,
            reached: None,
            refused: None,
            was_registered: false,
            forgets: false,
            inventory_due: true,
            spoken: PROTOCOL,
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
        let stop = self.node.stop.clone();
        tokio::select! {
            () = stop.cancelled() => Ok(()),
            failed = self.go_on() => failed,
        }
    }

    async fn go_on(&mut self) -> Result<(), NodeError> {
        loop {
            let registered = self.register().await?;
            self.inventory_due = true;
            self.beat(&registered).await?;
            tokio::time::sleep(PAUSE_FIRST).await;
        }
    }

    async fn register(&mut self) -> Result<Registered, NodeError> {
        let mut pause = PAUSE_FIRST;
        loop {
            let registration = Register {
                instance: self.node.identity.instance(),
                cluster: self.node.identity.cluster(),
                name: self.introduction.name.clone(),
                url: self.node.url.clone(),
                zone: self.introduction.zone.clone(),
                labels: self.introduction.labels.clone(),
                version: env!("CARGO_PKG_VERSION").to_owned(),
                protocol: PROTOCOL,
                start: Some(self.node.identity.start().to_owned()),
                report: self.reporter.report().await,
            };
            match self.node.cluster.with_deadline(CALL_WITHIN).register(&registration).await {
                Ok(registered) if !protocol::work_together(registered.protocol, PROTOCOL) => {
                    let detail =
                        format!("the coordinator uses protocol {}, but this node uses protocol {PROTOCOL}", registered.protocol);
                    self.failed(&ClientError::Problem(Problem::new(Code::VersionGap, detail)));
                }
                Ok(registered) => {
                    let (node, answer) = (Arc::clone(&self.node), registered.clone());
                    blocking(move || node.identity.registered(&answer))
                        .await
                        .map_err(|cause| NodeError::Folder { folder: self.node.layout.root().to_owned(), cause })?;
                    self.follow(&registered.coordinators).await;
                    tracing::info!(node = %registered.node, cluster = %registered.cluster, "registered");
                    if let Some(warning) = &registered.warning {
                        tracing::warn!("{warning}");
                    }
                    self.reached = Some(true);
                    self.was_registered = true;
                    self.spoken = registered.protocol;
                    self.node.spoken.store(registered.protocol, Ordering::Relaxed);
                    return Ok(registered);
                }
                Err(ClientError::Problem(problem)) if problem.code == Code::WrongCluster => {
                    let node = Arc::clone(&self.node);
                    if let Err(error) = blocking(move || node.identity.set_contested()).await {
                        tracing::warn!(%error, "cannot write node.json");
                    }
                    // A duplicate that starts second exits. An original that was unreachable when the duplicate
                    // registered keeps retrying, and takes over again once the duplicate stops.
                    if !self.was_registered {
                        return Err(NodeError::Refused(problem));
                    }
                    self.failed(&ClientError::Problem(problem));
                }
                Err(error) if error.code() == Some(Code::Gone) => return Err(self.removed().await),
                Err(error) => self.failed(&error),
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(PAUSE_LONGEST);
        }
    }

    /// Reports the inventory page by page.
    async fn tell_inventory(&mut self, id: &NodeId) -> Result<(), ClientError> {
        let coordinators = self.node.cluster.with_deadline(CALL_WITHIN);
        let count = match self.spoken {
            protocol::FIRST => None,
            _ => Some(coordinators.begin_inventory(id).await?.count),
        };
        // List transfers first, so that an upload that completes in between is reported twice instead of never.
        let mut incoming = self.incoming();
        let held = self.held();
        let mut pages = held.chunks(INVENTORY_PAGE_SENT).peekable();
        let mut after = None;
        let mut unknown = BTreeSet::new();
        loop {
            let page = pages.next().unwrap_or_default();
            let last = pages.peek().is_none();
            if last {
                incoming.extend(self.incoming());
            }
            let told = if last { incoming.clone().into_iter().collect() } else { Vec::new() };
            let inventory = Inventory { after: after.take(), held: page.to_vec(), last, incoming: told, count };
            after = page.last().map(|held| held.material.clone());
            let settled = coordinators.inventory(id, &inventory).await?;
            let told: HashMap<_, _> = page.iter().map(|held| (&held.material, held)).collect();
            for material in settled.drop {
                let (generation, what) = match (told.get(&material), incoming.get(&material)) {
                    (Some(held), _) => (held.generation, DropScope::All { blake3: Some(held.blake3.clone()) }),
                    (None, Some(&generation)) => (generation, DropScope::Half { keeps_upload: false }),
                    (None, None) => continue,
                };
                tracing::info!(%material, "deleting replica: it is surplus or its material was deleted");
                self.orders.free(material, generation, what);
            }
            for material in settled.misnamed {
                if let Some(held) = told.get(&material) {
                    self.keep_misnamed(material, held.blake3.clone()).await;
                }
            }
            unknown.extend(settled.unknown);
            self.node.recovery.add_outdated_descriptions(settled.outdated_descriptions);
            if last {
                self.node.recovery.set_unknown(unknown);
                self.inventory_due = false;
                return Ok(());
            }
        }
    }

    /// Moves a replica whose id belongs to another material to a new id, and schedules another inventory.
    async fn keep_misnamed(&self, material: MaterialId, blake3: String) {
        let (node, id) = (Arc::clone(&self.node), material.clone());
        match blocking(move || node.blobs.rename_misnamed(&id, &blake3)).await {
            Ok(_) => self.node.differs.store(true, Ordering::Relaxed),
            Err(error) => tracing::warn!(%material, %error, "cannot rename replica whose id belongs to another material"),
        }
    }

    /// Lists complete replicas, except those being deleted. The deletions are read first: none can start in between,
    /// and one that finishes in between has already removed its replica.
    fn held(&self) -> Vec<Held> {
        let freeing = self.orders.freeing();
        let mut held = self.node.blobs.held();
        held.retain(|held| !freeing.contains(&held.material));
        held
    }

    fn incoming(&self) -> BTreeMap<MaterialId, Generation> {
        let all = self.node.uploads.progress().into_iter().chain(self.node.clones.progress());
        all.map(|incoming| (incoming.material, incoming.generation)).collect()
    }

    /// Lists damaged replicas.
    fn damaged(&self) -> Vec<(MaterialId, Generation)> {
        let damaged = self.node.blobs.damaged().into_iter();
        let mut damaged: Vec<_> =
            damaged.map(|blob| (blob.manifest().material.clone(), blob.manifest().generation)).collect();
        damaged.sort_unstable();
        damaged.truncate(DAMAGED_MAX);
        damaged
    }

    /// Sends heartbeats until the node has to register again.
    async fn beat(&mut self, registered: &Registered) -> Result<(), NodeError> {
        let (shortest, longest) = HEARTBEAT_RANGE;
        let every = Duration::from_millis(registered.heartbeat_ms).clamp(shortest, longest);
        let mut ticks = tokio::time::interval(every);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last = Instant::now();
        loop {
            let node = Arc::clone(&self.node);
            tokio::select! {
                _ = ticks.tick() => {}
                () = node.orders_due.notified() => {
                    tokio::time::sleep_until(last + HEARTBEAT_RANGE.0).await;
                    ticks.reset();
                }
            }
            last = Instant::now();
            match self.tell(&registered.node).await {
                Err(error) if error.code() == Some(Code::NotFound) => {
                    tracing::warn!(%error, "the coordinator does not know this node; registering again");
                    return Ok(());
                }
                // Another process has registered as this node. Registering again decides which one stays.
                Err(error) if error.code() == Some(Code::WrongCluster) => return Ok(()),
                Err(error) if error.code() == Some(Code::Gone) => return Err(self.removed().await),
                Err(error) => self.failed(&error),
                Ok(()) => {}
            }
        }
    }

    async fn tell(&mut self, id: &NodeId) -> Result<(), ClientError> {
        self.inventory_due |= self.node.differs.swap(false, Ordering::Relaxed);
        let mut told = Ok(());
        if self.inventory_due {
            let node = Arc::clone(&self.node);
            // Blocks the admission of uploads during the inventory.
            let mut has_told = node.has_told.write().await;
            told = self.tell_inventory(id).await;
            *has_told = told.is_ok();
        }
        // Send the heartbeat even if the inventory failed, so that the node is not marked as down.
        self.beat_once(id).await?;
        match told {
            Ok(()) => {}
            // A replica was added or removed during the inventory. Retry with the next heartbeat.
            Err(error) if error.code() == Some(Code::Conflict) => tracing::debug!(%error, "restarting the inventory"),
            Err(error) => tracing::warn!(%error, "cannot report inventory; will retry with the next heartbeat"),
        }
        Ok(())
    }

    async fn beat_once(&mut self, id: &NodeId) -> Result<(), ClientError> {
        let beat = Heartbeat {
            instance: self.node.identity.instance(),
            start: Some(self.node.identity.start().to_owned()),
            report: self.reporter.report().await,
            incoming: self.node.uploads.progress().into_iter().chain(self.node.clones.progress()).collect(),
            damaged: self.damaged(),
            runs: self.node.runs.beats(),
            uses: self.node.readers.lock().tell(self.node.blobs.reads()),
            revoked_version: self.node.auth.revoked_version(),
            applied: self.applied,
        };
        let asked = Timestamp::of_machine();
        let answer = self.node.cluster.with_deadline(CALL_WITHIN).heartbeat(id, &beat).await?;
        clock::follow(asked, answer.at);
        self.node.readers.lock().heard(&beat.uses, &answer.reads_due);
        self.take(answer).await;
        Ok(())
    }

    async fn take(&mut self, answer: HeartbeatAnswer) {
        if self.reached != Some(true) {
            tracing::info!("a coordinator is reachable again");
            self.reached = Some(true);
        }
        self.node.locator.keep_public(&answer.coordinators, &answer.public);
        self.follow(&answer.coordinators).await;
        self.inventory_due |= answer.inventory_wanted;
        // Coordinators of the previous version send 0.
        if (1..self.applied).contains(&answer.applied) {
            tracing::warn!("the cluster state was restored to an earlier point; reporting the inventory again");
            self.inventory_due = true;
        }
        self.applied = answer.applied;
        if let Some(revoked) = answer.revoked {
            tracing::info!(version = revoked.version, tokens = revoked.tokens.len(), "updated the list of revoked tokens");
            self.node.auth.revoke(revoked.version, revoked.tokens);
        }
        self.node.recovery.add_outdated_descriptions(answer.outdated_descriptions);
        Recovery::describe_copies(&self.node);
        for order in answer.orders {
            self.orders.carry_out(order);
        }
    }

    /// Updates the coordinator list, leader first. Configured addresses stay, because the advertised ones may not be
    /// reachable from this node. Storing the list is best effort, so that a node with a full disk keeps working.
    async fn follow(&mut self, coordinators: &[String]) {
        let own = &self.introduction.coordinators;
        let all = coordinators.iter().chain(own.iter().filter(|url| !coordinators.contains(url)));
        self.node.cluster.set_servers(all.cloned());
        if !self.node.identity.has_others_than(coordinators) {
            return;
        }
        let (node, told) = (Arc::clone(&self.node), coordinators.to_vec());
        let remembered = blocking(move || node.identity.remember(&told)).await;
        if let (Err(error), false) = (&remembered, self.forgets) {
            tracing::warn!(%error, "cannot store the coordinator list; will retry with each heartbeat");
        }
        self.forgets = remembered.is_err();
    }

    async fn removed(&self) -> NodeError {
        let node = Arc::clone(&self.node);
        if let Err(error) = blocking(move || node.identity.admit_renewal()).await {
            tracing::warn!(%error, "cannot write node.json");
        }
        NodeError::Removed(self.node.layout.root().to_owned())
    }

    /// Logs a warning when the kind of failure changes, not on every attempt.
    fn failed(&mut self, error: &ClientError) {
        if self.reached == Some(false) && self.refused == error.code() {
            tracing::debug!(%error, "still no coordinator");
            return;
        }
        self.reached = Some(false);
        self.refused = error.code();
        let servers = self.node.cluster.servers().join(", ");
        match error {
            ClientError::Problem(problem) => {
                let way_out = &problem.way_out;
                tracing::warn!("the coordinators at {servers} rejected this node: {problem}. {way_out} Trying again");
            }
            _ => tracing::warn!("cannot reach any coordinator at {servers}; trying again"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, blobs::tests::publish, start};
    use microtome_proto::token::Settings;
    use tokio_util::sync::CancellationToken;

    /// The deletion report could arrive before an inventory that still lists the replica, which would undo it.
    #[tokio::test]
    async fn the_inventory_omits_a_replica_that_is_being_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let config = Config {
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
            reserve_bytes: Some(0),
            uploads_expire_after: None,
            checks: None,
            programs: Default::default(),
            runs_max: 1,
            scrub_bytes_per_s: 0,
            scrub_every: Duration::from_secs(86_400),
            folder: Default::default(),
        };
        let url = "http://127.0.0.1:2".to_owned();
        let (node, _, _lock) = start::open(&config, url, Default::default(), CancellationToken::new()).unwrap();
        let copies = [1, 2].map(|number| publish(&node.blobs, number).held());
        let introduction = Introduction {
            name: "test".to_owned(),
            zone: None,
            labels: BTreeMap::new(),
            coordinators: config.coordinators.clone(),
        };
        let agent = Agent::new(Arc::clone(&node), introduction);
        assert_eq!(agent.held(), copies);

        // Stall the deletion halfway.
        let still = node.clones.still().await;
        agent.orders.free(copies[0].material.clone(), copies[0].generation, DropScope::All { blake3: None });
        assert_eq!(node.blobs.held(), copies, "the replica is still on disk");
        assert_eq!(agent.held(), copies[1..]);
        drop(still);
        node.tasks.close();
        node.tasks.wait().await;
        assert_eq!(node.blobs.held(), copies[1..]);
        assert!(agent.orders.freeing().is_empty());
        assert_eq!(agent.held(), copies[1..]);
    }
}
