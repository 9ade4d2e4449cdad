//! The leader's heartbeat data: availability, usage and load of nodes, progress of clones and runs, and recent
//! failures. It is never stored. A new leader starts empty and waits before it declares a node down.
//!
//! Times are milliseconds on the caller's monotonic clock, with an arbitrary origin.
//!
//! The wait doubles, up to eight times, for a node that was down and came back within the hour. A flapping node
//! therefore does not cause replicas to be created and deleted repeatedly.

pub mod archive_transfers;
pub mod call_verdicts;
pub mod foreign_usage;
pub mod reported_reads;
pub mod source_reach;
pub mod unsigned_descriptions;

use super::status::{NodeStatus, NodeStatuses};
use crate::data::records::materials::MaterialRecord;
use archive_transfers::ArchiveTransfers;
use call_verdicts::Verdicts;
use foreign_usage::ForeignUsage;
use microtome_proto::{
    Generation, MaterialId, NodeId, RunId, Timestamp,
    internal::{Heartbeat, RunBeat, node_credentials::NodeNews},
    node::{Availability, NodeReport},
};
use reported_reads::ReportedReads;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Heartbeat timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeartbeatTimeouts {
    /// Silence after which a node is unreachable and gets no new data.
    pub unreachable_after_ms: u64,
    /// Silence after which a node is down and its replicas no longer count. Extended for a flapping node, see
    /// [`NodeObservation::flaps`].
    pub down_after_ms: u64,
    /// Silence after which all of a node's replicas are recreated. Until then, only materials with a single replica
    /// left are cloned.
    pub repair_after_ms: u64,
}

/// Uptime after which a node's flap count is reset.
const STABLE_AFTER_MS: u64 = 3_600_000;

/// Time within which a node must report an upload assigned to it.
pub(crate) const UPLOAD_REPORT_TIMEOUT_MS: u64 = 60_000;

/// Maximum number of times that the down timeout doubles.
const FLAPS_MAX: u32 = 3;

/// How long a run prefers other nodes to one that has rejected it.
const REJECTION_MEMORY_MS: u64 = 3_600_000;

impl Default for HeartbeatTimeouts {
    fn default() -> Self {
        Self { unreachable_after_ms: 3_000, down_after_ms: 10_000, repair_after_ms: 600_000 }
    }
}

/// Measures how long the leader has been able to receive heartbeats. Node silence is counted on this clock.
///
/// A gap between two updates counts for at most half of `unreachable_after_ms`, because a longer gap means that the
/// leader's process or machine was paused. A pause thus neither makes a live node look dead nor resets the timeout of a
/// dead one.
#[derive(Debug, Clone, Default, PartialEq)]
struct ListeningClock {
    ms: u64,
    until_ms: u64,
}

impl ListeningClock {
    /// Returns the listening time at `now_ms`.
    fn at(&self, now_ms: u64, timing: &HeartbeatTimeouts) -> u64 {
        self.ms + now_ms.saturating_sub(self.until_ms).min(timing.unreachable_after_ms / 2)
    }

    /// Records that the leader is running and returns the listening time.
    fn advance(&mut self, now_ms: u64, timing: &HeartbeatTimeouts) -> u64 {
        self.ms = self.at(now_ms, timing);
        self.until_ms = self.until_ms.max(now_ms);
        self.ms
    }
}

/// Progress of a clone or upload at the last heartbeat.
#[derive(Debug, Clone, PartialEq)]
pub struct TransferProgress {
    pub generation: Generation,
    /// Bytes that are durable.
    pub offset: u64,
    /// When the offset last changed.
    pub advanced_ms: u64,
    /// Transfer rate, smoothed over a few heartbeats.
    pub bytes_per_s: f64,
    /// The check that a fully received upload is waiting for.
    pub check: Option<String>,
}

/// A node's latest heartbeat data.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeObservation {
    /// Time of the heartbeat on the leader's monotonic clock.
    pub beat_ms: u64,
    /// Time of the heartbeat on the [`ListeningClock`].
    received_ms: u64,
    /// Wall-clock time of the heartbeat.
    pub beat_at: Timestamp,
    /// Start of the current period without missed heartbeats.
    pub up_since_ms: u64,
    /// Number of times the node came back from being down since it was last stable. Each doubles its down timeout, up
    /// to a factor of eight, so that a flapping node does not cause constant cloning and deleting.
    pub flaps: u32,
    pub report: NodeReport,
    pub foreign_usage: ForeignUsage,
    /// See [`assigned_bytes`](crate::storage::placement::room::assigned_bytes). `None` before the first heartbeat.
    pub assigned_bytes: Option<u64>,
    /// Clones and uploads in progress.
    pub incoming: BTreeMap<MaterialId, TransferProgress>,
    /// Damaged replicas. `None` before the first heartbeat.
    pub damaged: Option<BTreeMap<MaterialId, Generation>>,
    /// Runs in progress.
    pub runs: BTreeMap<RunId, RunBeat>,
    /// Read activity. `None` before the first heartbeat.
    pub uses: Option<ReportedReads>,
    /// False between registration and the last page of the inventory.
    pub inventory_reported: bool,
    /// False from an inventory until a later heartbeat says that no description is left to compare.
    pub descriptions_compared: bool,
}

impl NodeObservation {
    fn recent_flaps(&self) -> u32 {
        let is_stable = self.beat_ms.saturating_sub(self.up_since_ms) >= STABLE_AFTER_MS;
        if is_stable { 0 } else { self.flaps }
    }

    /// Returns the silence after which this node is down.
    fn down_after_ms(&self, timing: &HeartbeatTimeouts) -> u64 {
        timing.down_after_ms.saturating_mul(1 << self.recent_flaps().min(FLAPS_MAX))
    }

    /// Returns the flap count for a heartbeat at the given listening time.
    fn flaps_at(&self, received_ms: u64, timing: &HeartbeatTimeouts) -> u32 {
        let was_down = received_ms.saturating_sub(self.received_ms) >= self.down_after_ms(timing);
        self.recent_flaps().saturating_add(u32::from(was_down))
    }
}

/// The leader's heartbeat data for all nodes.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Observations {
    /// Nodes whose data folder failed its last check.
    pub faulty_disks: BTreeSet<NodeId>,
    pub(crate) node_news: Arc<BTreeMap<NodeId, NodeNews>>,
    pub(crate) calls: Verdicts,
    /// By space.
    pub sources: BTreeMap<String, source_reach::SourceReach>,
    /// Acknowledged DICOM series that are no materials yet, by each node's last report. For a node that is down, `nodes rm`
    /// therefore knows only what it has reported to this leader.
    pub waiting_series: BTreeMap<NodeId, usize>,
    pub unsigned: unsigned_descriptions::UnsignedDescriptions,
    /// Shared with the copies that long reads take.
    nodes: BTreeMap<NodeId, Arc<NodeObservation>>,
    /// Start id of each node's most recently admitted process. A process on a copied data folder has the same identity
    /// but a different start id.
    starts: Arc<BTreeMap<NodeId, String>>,
    replica_failures: Failures<MaterialId>,
    run_rejections: Failures<RunId>,
    /// Recently reassigned uploads.
    uploads_moved: BTreeMap<MaterialId, u64>,
    /// Inventories in progress, each with the number that its pages must carry.
    inventories: BTreeMap<NodeId, u64>,
    listening: ListeningClock,
    /// Monotonic and wall-clock time of the latest heartbeat.
    wall_clock: Option<(u64, Timestamp)>,
    /// Offset of each node's clock from the majority of servers, in milliseconds. Positive means ahead.
    clock_offsets: Arc<BTreeMap<NodeId, i64>>,
    /// When this coordinator became leader.
    since_ms: u64,
    /// Number of planning rounds, for round-robin decisions.
    rounds: u64,
    pub archive_transfers: ArchiveTransfers,
}

impl Observations {
    /// Describes the DICOM series that only this node has, if there are any.
    pub(crate) fn waiting_series_on(&self, node: &NodeId) -> Option<String> {
        let count = *self.waiting_series.get(node)?;
        if count == 0 {
            return None;
        }
        Some(format!("{node} has the only copies of DICOM series that are not stored as slides yet: {count}"))
    }

    pub fn all_waiting_series(&self) -> impl Iterator<Item = String> {
        self.waiting_series.keys().filter_map(|node| self.waiting_series_on(node))
    }

    /// Creates the empty observations of a new leader.
    pub fn new(now_ms: u64) -> Self {
        Self { listening: ListeningClock { ms: 0, until_ms: now_ms }, since_ms: now_ms, ..Self::default() }
    }

    /// Records a registration. The node has just started and must report its inventory.
    pub fn registered(
        &mut self,
        node: &NodeId,
        now_ms: u64,
        at: Timestamp,
        report: &NodeReport,
        timing: &HeartbeatTimeouts,
    ) {
        let received_ms = self.listening.advance(now_ms, timing);
        self.wall_clock = Some((now_ms, at));
        let flaps = self.nodes.get(node).map_or(0, |before| before.flaps_at(received_ms, timing));
        self.inventories.remove(node);
        // The leader has just called it.
        self.calls.nodes.remove(node);
        self.nodes.insert(
            node.clone(),
            Arc::new(NodeObservation {
                beat_ms: now_ms,
                received_ms,
                beat_at: at,
                up_since_ms: now_ms,
                flaps,
                report: report.clone(),
                foreign_usage: ForeignUsage::default().after(report, report.stored, now_ms),
                assigned_bytes: None,
                incoming: BTreeMap::new(),
                damaged: None,
                runs: BTreeMap::new(),
                uses: None,
                inventory_reported: false,
                descriptions_compared: false,
            }),
        );
    }

    /// Records the node's current process. `start` is `None` for versions that send no start id.
    pub fn started(&mut self, node: &NodeId, start: Option<String>) {
        match start {
            Some(start) => Arc::make_mut(&mut self.starts).insert(node.clone(), start),
            None => Arc::make_mut(&mut self.starts).remove(node),
        };
    }

    /// Returns whether a heartbeat comes from the node's current process. A new leader accepts the first one it sees.
    pub fn admit_process(&mut self, node: &NodeId, start: Option<&str>) -> bool {
        match (self.starts.get(node), start) {
            (Some(known), start) => start == Some(known),
            (None, Some(start)) => {
                self.started(node, Some(start.to_owned()));
                true
            }
            (None, None) => true,
        }
    }

    /// Records a heartbeat. An unknown node is assumed to have reported its inventory to a previous leader. If it
    /// appears late it must report again, because the state may have been restored and changed meanwhile.
    pub fn heartbeat(
        &mut self,
        node: &NodeId,
        now_ms: u64,
        at: Timestamp,
        heartbeat: &Heartbeat,
        assigned_bytes: u64,
        timing: &HeartbeatTimeouts,
    ) {
        let received_ms = self.listening.advance(now_ms, timing);
        self.wall_clock = Some((now_ms, at));
        let is_late = self.leader_for_ms(now_ms) > timing.down_after_ms;
        let before = self.nodes.remove(node);
        let up_since_ms = match &before {
            Some(observation) if received_ms.saturating_sub(observation.received_ms) <= timing.unreachable_after_ms => {
                observation.up_since_ms
            }
            _ => now_ms,
        };
        let flaps = before.as_ref().map_or(0, |observation| observation.flaps_at(received_ms, timing));
        let incoming = heartbeat
            .incoming
            .iter()
            .map(|incoming| {
                let earlier = before.as_ref().and_then(|observation| {
                    let arrival = observation.incoming.get(&incoming.material)?;
                    (arrival.generation == incoming.generation).then_some((arrival, observation.beat_ms))
                });
                let bytes_per_s =
                    earlier.map_or(0.0, |(arrival, beat_ms)| smoothed_rate(arrival, incoming.offset, now_ms, beat_ms));
                let unchanged = earlier.filter(|(arrival, _)| arrival.offset == incoming.offset);
                let arrival = TransferProgress {
                    generation: incoming.generation,
                    offset: incoming.offset,
                    advanced_ms: unchanged.map_or(now_ms, |(arrival, _)| arrival.advanced_ms),
                    bytes_per_s,
                    check: incoming.check.clone(),
                };
                (incoming.material.clone(), arrival)
            })
            .collect();
        let foreign_usage = before.as_ref().map(|observation| observation.foreign_usage).unwrap_or_default();
        let observation = NodeObservation {
            beat_ms: now_ms,
            received_ms,
            beat_at: at,
            up_since_ms,
            flaps,
            report: heartbeat.report.clone(),
            foreign_usage: foreign_usage.after(&heartbeat.report, assigned_bytes, now_ms),
            assigned_bytes: Some(assigned_bytes),
            incoming,
            damaged: Some(heartbeat.damaged.iter().cloned().collect()),
            runs: heartbeat.runs.iter().map(|run| (run.run.clone(), run.clone())).collect(),
            uses: Some(ReportedReads::new(&heartbeat.uses, BTreeMap::new())),
            descriptions_compared: true,
            inventory_reported: before
                .map_or(!is_late && !self.inventories.contains_key(node), |observation| observation.inventory_reported),
        };
        self.nodes.insert(node.clone(), Arc::new(observation));
    }

    pub fn set_news(&mut self, node: &NodeId, news: NodeNews) {
        if self.node_news.get(node) != Some(&news) {
            Arc::make_mut(&mut self.node_news).insert(node.clone(), news);
        }
    }

    fn observation_mut(&mut self, node: &NodeId) -> Option<&mut NodeObservation> {
        self.nodes.get_mut(node).map(Arc::make_mut)
    }

    /// Stores the reads from the latest heartbeat that the state does not cover yet.
    pub fn set_pending_reads(&mut self, node: &NodeId, due: BTreeMap<MaterialId, Timestamp>) {
        if let Some(reads) = self.observation_mut(node).and_then(|observation| observation.uses.as_mut()) {
            reads.pending = due;
        }
    }

    /// Records that the node of the latest heartbeat has descriptions that may be newer than the state.
    pub fn compares_descriptions(&mut self, node: &NodeId) {
        if let Some(observation) = self.observation_mut(node) {
            observation.descriptions_compared = false;
        }
    }

    /// Records the start of an inventory. If `count` is set, each page must carry it. The node gets no new data until
    /// the last page, so that a new assignment is not mistaken for a lost replica.
    pub fn inventory_started(&mut self, node: &NodeId, count: Option<u64>) {
        match count {
            Some(count) => self.inventories.insert(node.clone(), count),
            None => self.inventories.remove(node),
        };
        if let Some(observation) = self.observation_mut(node) {
            observation.inventory_reported = false;
        }
    }

    /// Invalidates the inventory in progress after a replica report or a reservation. The node has to start again.
    pub fn replica_reported(&mut self, node: &NodeId) {
        if let Some(count) = self.inventories.get_mut(node) {
            *count = count.wrapping_add(1);
        }
    }

    /// Takes a page of an inventory for a heartbeat, because a node sends none until its last page.
    pub fn inventory_goes_on(&mut self, node: &NodeId, now_ms: u64, timing: &HeartbeatTimeouts) {
        let received_ms = self.listening.advance(now_ms, timing);
        // Only a real heartbeat brings a node back, because that counts how often it was away.
        if self.is_heard(node, now_ms, timing)
            && let Some(observation) = self.observation_mut(node)
        {
            observation.received_ms = received_ms;
        }
    }

    /// Returns whether the inventory with this number is still valid.
    pub fn is_inventory_current(&self, node: &NodeId, count: u64) -> bool {
        self.inventories.get(node) == Some(&count)
    }

    /// Records that the last page of an inventory was reconciled.
    pub fn inventory_reconciled(&mut self, node: &NodeId) {
        self.inventories.remove(node);
        if let Some(observation) = self.observation_mut(node) {
            observation.inventory_reported = true;
            observation.descriptions_compared = false;
        }
    }

    /// Records that a node could not create or keep a replica, so that other nodes are chosen for a while.
    pub fn replica_failed(&mut self, material: &MaterialId, node: &NodeId, now_ms: u64) {
        self.replica_failures.entry(material.clone()).or_default().insert(node.clone(), now_ms);
    }

    /// Records that a node could not execute a run, so that other nodes are chosen for a while.
    pub fn run_rejected(&mut self, run: &RunId, node: &NodeId, now_ms: u64) {
        self.run_rejections.entry(run.clone()).or_default().insert(node.clone(), now_ms);
    }

    /// Records that an upload was reassigned.
    pub fn upload_moved(&mut self, material: &MaterialId, now_ms: u64) {
        self.uploads_moved.insert(material.clone(), now_ms);
    }

    /// Advances the listening clock and forgets failures older than `failure_pause_ms`. Call it before each planning
    /// round, at least twice per `unreachable_after_ms`.
    pub fn tick(&mut self, now_ms: u64, timing: &HeartbeatTimeouts, failure_pause_ms: u64) {
        self.listening.advance(now_ms, timing);
        self.rounds += 1;
        forget_old(&mut self.replica_failures, now_ms, failure_pause_ms);
        forget_old(&mut self.run_rejections, now_ms, REJECTION_MEMORY_MS);
        self.uploads_moved.retain(|_, moved_ms| now_ms.saturating_sub(*moved_ms) < UPLOAD_REPORT_TIMEOUT_MS);
    }

    /// Takes the conclusions from the latest calls. A node that can be called again counts as one that has come back.
    pub fn set_calls(&mut self, calls: Verdicts, now_ms: u64, timing: &HeartbeatTimeouts) {
        for (node, before) in &self.calls.nodes {
            if let Some(since_ms) = before.uncallable_since_ms
                && calls.of_node(node).uncallable_since_ms.is_none()
                && let Some(observation) = self.nodes.get_mut(node).map(Arc::make_mut)
            {
                let was_down = now_ms.saturating_sub(since_ms) >= observation.down_after_ms(timing);
                observation.flaps = observation.recent_flaps().saturating_add(u32::from(was_down));
                observation.up_since_ms = now_ms;
            }
        }
        self.calls = calls;
    }

    /// Returns the wall-clock time, or `None` before the first heartbeat.
    pub fn wall_clock_at(&self, now_ms: u64) -> Option<Timestamp> {
        self.wall_clock.map(|(received_ms, at)| at.plus_millis(now_ms.saturating_sub(received_ms)))
    }

    /// Stores each node's clock offset in milliseconds.
    pub fn set_clock_offsets(&mut self, offsets: BTreeMap<NodeId, i64>) {
        self.clock_offsets = Arc::new(offsets);
    }

    /// Returns how far a node's clock is ahead of the majority of servers, if known.
    pub fn clock_offset_ms(&self, node: &NodeId) -> Option<i64> {
        self.clock_offsets.get(node).copied()
    }

    /// Returns the largest absolute clock offset.
    pub fn clock_offset_max_ms(&self) -> u64 {
        self.clock_offsets.values().map(|offset| offset.unsigned_abs()).max().unwrap_or(0)
    }

    /// Returns the time since this coordinator became leader.
    pub fn leader_for_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.since_ms)
    }

    /// Returns the number of planning rounds so far.
    pub fn rounds(&self) -> u64 {
        self.rounds
    }

    /// Returns a node's latest heartbeat data.
    pub fn observation(&self, node: &NodeId) -> Option<&NodeObservation> {
        self.nodes.get(node).map(Arc::as_ref)
    }

    /// Iterates in the order of the ids.
    pub(super) fn all(&self) -> impl Iterator<Item = (&NodeId, &NodeObservation)> {
        self.nodes.iter().map(|(id, observation)| (id, &**observation))
    }

    /// Returns the progress of a transfer, if the node reported it with this generation.
    pub fn arrival(&self, material: &MaterialId, node: &NodeId, generation: Generation) -> Option<&TransferProgress> {
        let arrival = self.nodes.get(node)?.incoming.get(material)?;
        (arrival.generation == generation).then_some(arrival)
    }

    /// Returns whether this replica recently failed on the node.
    pub fn failed_recently(&self, material: &MaterialId, node: &NodeId) -> bool {
        self.replica_failures.get(material).is_some_and(|nodes| nodes.contains_key(node))
    }

    /// Returns the nodes on which a replica recently failed.
    pub(crate) fn failed_on(&self, material: &MaterialId) -> Vec<NodeId> {
        self.replica_failures.get(material).into_iter().flat_map(BTreeMap::keys).cloned().collect()
    }

    /// Returns whether an upload was reassigned so recently that the new node may not have reported it.
    pub fn moved_recently(&self, material: &MaterialId) -> bool {
        self.uploads_moved.contains_key(material)
    }

    /// Returns when the node last rejected the run.
    pub(crate) fn rejected_at_ms(&self, run: &RunId, node: &NodeId) -> Option<u64> {
        self.run_rejections.get(run)?.get(node).copied()
    }

    /// Returns a node's availability. The time for which it cannot be called counts like a silence. A node that this
    /// leader has never seen gets a full `down_after_ms` before it is down.
    pub fn availability(&self, node: &NodeId, now_ms: u64, timing: &HeartbeatTimeouts) -> Availability {
        availability_after(self.absence_ms(node, now_ms, timing), self.observation(node), timing)
    }

    /// Returns the availability by heartbeats alone, which shows whether the node's process runs.
    pub fn heartbeats(&self, node: &NodeId, now_ms: u64, timing: &HeartbeatTimeouts) -> Availability {
        availability_after(self.silence_ms(node, now_ms, timing), self.observation(node), timing)
    }

    pub(crate) fn is_heard(&self, node: &NodeId, now_ms: u64, timing: &HeartbeatTimeouts) -> bool {
        self.heartbeats(node, now_ms, timing) == Availability::Up
    }

    /// How long this leader has listened in vain for the node.
    fn silence_ms(&self, node: &NodeId, now_ms: u64, timing: &HeartbeatTimeouts) -> u64 {
        self.silence_after(self.observation(node), now_ms, timing)
    }

    pub(super) fn silence_after(&self, last: Option<&NodeObservation>, now_ms: u64, timing: &HeartbeatTimeouts) -> u64 {
        self.listening.at(now_ms, timing).saturating_sub(last.map_or(0, |observation| observation.received_ms))
    }

    /// How long the node has been silent, or could not be called.
    pub fn absence_ms(&self, node: &NodeId, now_ms: u64, timing: &HeartbeatTimeouts) -> u64 {
        self.silence_ms(node, now_ms, timing).max(self.calls.of_node(node).uncallable_ms(now_ms))
    }
}

pub(super) fn availability_after(
    absence_ms: u64,
    observation: Option<&NodeObservation>,
    timing: &HeartbeatTimeouts,
) -> Availability {
    if absence_ms >= observation.map_or(timing.down_after_ms, |observation| observation.down_after_ms(timing)) {
        Availability::Down
    } else if observation.is_none() || absence_ms >= timing.unreachable_after_ms {
        Availability::Unreachable
    } else {
        Availability::Up
    }
}

/// Averages the rate of the last interval with the previous estimate.
fn smoothed_rate(arrival: &TransferProgress, offset: u64, now_ms: u64, beat_ms: u64) -> f64 {
    let elapsed_ms = now_ms.saturating_sub(beat_ms);
    if elapsed_ms == 0 {
        return arrival.bytes_per_s;
    }
    let moved = offset.saturating_sub(arrival.offset);
    let latest = moved as f64 * 1000.0 / elapsed_ms as f64;
    if arrival.bytes_per_s == 0.0 { latest } else { f64::midpoint(arrival.bytes_per_s, latest) }
}

/// When something last failed on each node.
type Failures<K> = BTreeMap<K, BTreeMap<NodeId, u64>>;

fn forget_old<K: Ord>(failures: &mut Failures<K>, now_ms: u64, age_max_ms: u64) {
    failures.retain(|_, nodes| {
        nodes.retain(|_, failed_ms| now_ms.saturating_sub(*failed_ms) < age_max_ms);
        !nodes.is_empty()
    });
}

impl Observations {
    /// The nodes whose statuses [`Self::source_readers`] needs.
    pub(crate) fn nodes_for<'a>(&'a self, record: &'a MaterialRecord) -> impl Iterator<Item = &'a NodeId> {
        let reach = record.source.as_ref().and_then(|file| self.sources.get(&file.space));
        record
            .replicas
            .iter()
            .map(|replica| &replica.node)
            .chain(reach.into_iter().flat_map(|reach| reach.nodes.keys()))
    }

    /// The nodes that serve a material from its source. None does while it has a verified replica that is up.
    pub(crate) fn source_readers(&self, record: &MaterialRecord, statuses: &NodeStatuses<'_>) -> Vec<&NodeId> {
        if let Some(file) = record.present_source()
            && let Some(reach) = self.sources.get(&file.space)
            && !record.is_archived()
            && !record.verified().any(|replica| statuses.is(&replica.node, NodeStatus::is_up))
        {
            return reach.readers(statuses);
        }
        Vec::new()
    }
}
