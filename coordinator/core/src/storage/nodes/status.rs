//! Node status: the node's record combined with its heartbeat data.

use super::observations::{
    HeartbeatTimeouts, NodeObservation, Observations, availability_after, call_verdicts::NodeReach,
};
use crate::data::{
    encoding::stored_records::StateError,
    records::nodes::{NodeRecord, Nodes},
    state::{
        layout::Layout,
        node_directory::InOrder,
        reader::{StateReader, TableReader as _},
    },
};
use microtome_proto::{
    NodeId, Timestamp,
    internal::node_credentials::NodeNews,
    node::{Availability, Lifecycle, Scheduling},
    protocol::TWO_COPIES,
};
use std::{collections::BTreeSet, sync::Arc};

/// Until a node has been away for this long, the repairs for it cost no file of the trash.
const BRIEF_ABSENCE_MS: u64 = 3_600_000;

static NO_NEWS: NodeNews = NodeNews {
    has_sick_disk: false,
    has_lost_its_disks: false,
    file_size_max: None,
    room_lacking: 0,
    wants_urls: false,
    connection_limit: None,
    failed_calls: Vec::new(),
};

/// A node's record and availability.
#[derive(Debug, Clone)]
pub struct NodeStatus<'a> {
    pub record: Arc<NodeRecord>,
    pub availability: Availability,
    /// See [`Observations::heartbeats`].
    pub heartbeats: Availability,
    pub reach: &'a NodeReach,
    /// The rest of the repair delay. `None` if the node is not down, or the delay has passed.
    pub repair_in_ms: Option<u64>,
    /// Whether it is a member that is down, but for less than an hour. A new leader counts from its election.
    pub is_briefly_away: bool,
    /// Latest heartbeat data.
    pub observation: Option<&'a NodeObservation>,
    /// Whether its data folder takes no write, or is not the right one.
    pub has_faulty_disk: bool,
    pub news: &'a NodeNews,
}

impl NodeStatus<'_> {
    /// Whether it belongs to the cluster.
    pub fn is_member(&self) -> bool {
        self.record.lifecycle == Lifecycle::Member
    }

    /// Whether the node is a reachable member and can serve reads.
    pub fn is_up(&self) -> bool {
        self.is_member() && self.availability == Availability::Up
    }

    /// Whether it is known to run, even if the network cuts it off in one direction.
    pub fn runs(&self) -> bool {
        self.is_member() && (self.heartbeats == Availability::Up || self.reach.answers_in_silence)
    }

    /// Whether it fails to call each of these nodes, and there is at least one.
    pub(crate) fn is_cut_from_all(&self, nodes: &[NodeId]) -> bool {
        !nodes.is_empty() && nodes.iter().all(|node| self.reach.cannot_call.contains(node))
    }

    /// False between the node's start and the end of its inventory.
    pub fn has_reported_inventory(&self) -> bool {
        self.observation.is_some_and(|observation| observation.inventory_reported)
    }

    /// Whether this leader knows all its replicas and their descriptions.
    pub fn has_told_all(&self) -> bool {
        self.observation.is_some_and(|it| it.inventory_reported && it.descriptions_compared)
    }

    /// Returns the number of its replicas whose materials the state lacks.
    pub(crate) fn unknown_replicas(&self) -> u64 {
        self.observation.map_or(0, |observation| observation.report.unknown_copies)
    }

    /// Whether its replicas count. They still do while it is briefly unreachable.
    pub fn counts(&self) -> bool {
        self.is_member() && self.availability != Availability::Down
    }

    pub fn is_draining(&self) -> bool {
        self.record.scheduling == Scheduling::Draining
    }

    /// Whether it is in maintenance, during which missing heartbeats do not trigger repair.
    pub fn is_in_maintenance(&self) -> bool {
        self.is_member() && self.record.maintenance_until.is_some() && !self.is_draining()
    }

    /// Whether it is down but expected back. Meanwhile only materials with a single replica left are cloned.
    pub fn is_in_repair_delay(&self) -> bool {
        self.is_member() && self.repair_in_ms.is_some() && !self.is_draining()
    }

    /// Whether its replicas count towards a material's population.
    pub fn keeps_replicas(&self) -> bool {
        self.counts() && !self.is_draining() && !self.is_in_maintenance()
    }

    /// Returns when repair of all its replicas starts, given the current time `at`. `None` if the node is not down or
    /// repair has started.
    pub fn repair_starts_at(&self, at: Timestamp) -> Option<Timestamp> {
        let is_expected =
            self.availability == Availability::Down && (self.is_in_repair_delay() || self.is_in_maintenance());
        let awaited_until = is_expected.then(|| at.plus_millis(self.repair_in_ms.unwrap_or(0)))?;
        Some(awaited_until.max(self.record.maintenance_until.unwrap_or(awaited_until)))
    }

    /// Whether the operator and its disk allow new work on it.
    fn is_schedulable(&self) -> bool {
        self.record.scheduling == Scheduling::Active && !self.is_in_maintenance() && !self.has_faulty_disk
    }

    /// Whether it can be given new work now. Requires a complete inventory.
    pub fn accepts_work(&self) -> bool {
        self.is_up() && self.is_schedulable() && self.has_reported_inventory()
    }

    /// Whether it will accept work once its inventory is complete.
    pub fn is_reporting_inventory(&self) -> bool {
        self.is_up() && self.is_schedulable() && !self.accepts_work()
    }

    /// Whether it should accept work soon: it is briefly unreachable, new to this leader, or reporting its inventory.
    pub fn is_expected(&self) -> bool {
        self.counts() && self.is_schedulable() && !self.accepts_work()
    }

    /// Sort key for choosing the least busy node: active requests, then CPU load in thousandths.
    pub fn load(&self) -> (u32, u64) {
        self.observation.map_or((u32::MAX, u64::MAX), |observation| {
            (observation.report.requests_active, (observation.report.cpu.clamp(0.0, 1.0) * 1000.0) as u64)
        })
    }
}

/// The status of some or all nodes.
#[derive(Debug, Clone, Default)]
pub struct NodeStatuses<'a> {
    /// Sorted by id.
    nodes: Vec<(Arc<NodeId>, NodeStatus<'a>)>,
    /// Known if these are all nodes, as they are stored.
    layout: Option<Arc<Layout>>,
}

impl<'a> NodeStatuses<'a> {
    /// Loads all nodes.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn all(
        view: &dyn StateReader,
        observations: &'a Observations,
        now_ms: u64,
        timing: &HeartbeatTimeouts,
    ) -> Result<Self, StateError> {
        let directory = view.nodes()?;
        let mut heard = InOrder::new(observations.all());
        let mut news = InOrder::new(observations.node_news.iter());
        let mut nodes = Vec::with_capacity(directory.records().len());
        for (id, record) in directory.records() {
            let told = (heard.get(id), news.get(id));
            nodes.push((Arc::clone(id), status_of(id, Arc::clone(record), told, observations, now_ms, timing)));
        }
        Ok(Self { nodes, layout: Some(Arc::clone(directory.layout())) })
    }

    /// Loads the given nodes, skipping unknown ones.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn of<'n>(
        view: &dyn StateReader,
        observations: &'a Observations,
        now_ms: u64,
        timing: &HeartbeatTimeouts,
        ids: impl IntoIterator<Item = &'n NodeId>,
    ) -> Result<Self, StateError> {
        let mut nodes = Vec::new();
        for id in BTreeSet::from_iter(ids) {
            if let Some(record) = view.get_record::<Nodes>(id)? {
                let told = (observations.observation(id), observations.node_news.get(id));
                nodes.push((Arc::new(id.clone()), status_of(id, Arc::new(record), told, observations, now_ms, timing)));
            }
        }
        Ok(Self { nodes, layout: None })
    }

    /// Modifies a node's record locally, for a preview.
    pub fn override_record(&mut self, node: &NodeId, change: impl FnOnce(&mut NodeRecord)) {
        if let Some(position) = self.position(node) {
            change(Arc::make_mut(&mut self.nodes[position].1.record));
            self.layout = None;
        }
    }

    pub(crate) fn layout(&self) -> Arc<Layout> {
        match &self.layout {
            Some(layout) => Arc::clone(layout),
            None => Arc::new(Layout::of(self.iter().map(|(id, status)| (id, &*status.record)))),
        }
    }

    fn position(&self, node: &NodeId) -> Option<usize> {
        self.nodes.binary_search_by(|(id, _)| (**id).cmp(node)).ok()
    }

    pub fn get(&self, node: &NodeId) -> Option<&NodeStatus<'a>> {
        Some(&self.nodes[self.position(node)?].1)
    }

    /// Names a node in a message.
    pub(crate) fn name_and_id(&self, node: &NodeId) -> String {
        self.get(node).map_or_else(|| node.to_string(), |status| format!("{} ({node})", status.record.name))
    }

    /// Iterates in lexicographic order of node ids.
    pub fn iter(&self) -> impl Iterator<Item = (&NodeId, &NodeStatus<'a>)> {
        self.nodes.iter().map(|(id, status)| (&**id, status))
    }

    /// Whether a node is known and `test` holds for it.
    pub fn is(&self, node: &NodeId, test: impl Fn(&NodeStatus<'a>) -> bool) -> bool {
        self.get(node).is_some_and(test)
    }
}

/// `observation` and `news` are the node's entries in `observations`.
fn status_of<'a>(
    id: &NodeId,
    record: Arc<NodeRecord>,
    (observation, news): (Option<&'a NodeObservation>, Option<&'a NodeNews>),
    observations: &'a Observations,
    now_ms: u64,
    timing: &HeartbeatTimeouts,
) -> NodeStatus<'a> {
    let reach = observations.calls.of_node(id);
    let silence_ms = observations.silence_after(observation, now_ms, timing);
    let news = news.unwrap_or(&NO_NEWS);
    // As after the failure of one disk of several, the repair begins at once.
    let absence_ms = if news.has_lost_its_disks { u64::MAX } else { silence_ms.max(reach.uncallable_ms(now_ms)) };
    let availability = availability_after(absence_ms, observation, timing);
    let is_awaited = availability == Availability::Down && absence_ms < timing.repair_after_ms;
    let is_briefly_away =
        record.lifecycle == Lifecycle::Member && availability == Availability::Down && absence_ms < BRIEF_ABSENCE_MS;
    NodeStatus {
        record,
        availability,
        is_briefly_away,
        heartbeats: availability_after(silence_ms, observation, timing),
        reach,
        repair_in_ms: if is_awaited { Some(timing.repair_after_ms - absence_ms) } else { None },
        observation,
        has_faulty_disk: observations.faulty_disks.contains(id),
        news,
    }
}

impl NodeStatus<'_> {
    /// Whether it is known to run version 0.9.0, which neither gives nor takes an upload while that arrives.
    pub fn lacks_second_copies(&self) -> bool {
        self.observation.is_some_and(|observation| observation.report.protocol < TWO_COPIES)
    }
}
