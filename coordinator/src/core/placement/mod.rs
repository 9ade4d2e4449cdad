//! Chooses nodes for uploads and replicas.
//!
//! A node's free space is its last reported value minus the assignments that it has not reported yet.

pub mod node_preference;
pub mod upload_affinity;

use super::{
    materials::records::MaterialRecord,
    nodes::{
        observations::{HeartbeatTimeouts, Observations},
        status::{NodeStatus, NodeStatuses},
    },
    replicas::records::{IncomingReplicaRecord, IncomingReplicas},
    state::reader::{StateError, StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState, node::Candidate};
use std::collections::BTreeMap;

/// Free space and load of a node that accepts new data, including planned transfers.
#[derive(Debug, Clone)]
pub(crate) struct NodeCapacity {
    url: String,
    /// See [`NodeRecord::failure_domain`](super::nodes::records::NodeRecord::failure_domain).
    pub(crate) domain: Option<String>,
    pub(crate) free_space: u64,
    pub(crate) disk_total: u64,
    cpu: f64,
    /// Number of incoming clones and uploads.
    arriving: usize,
    /// Their total size, whether reported or not.
    pub(crate) arriving_bytes: u64,
    /// Number of incoming clones.
    pub(crate) copying: usize,
}

impl NodeCapacity {
    /// Reads the capacity from the node's report, without incoming transfers.
    fn of(status: &NodeStatus<'_>) -> Option<Self> {
        let report = &status.observation?.report;
        Some(Self {
            url: status.record.url.clone(),
            domain: status.record.failure_domain().cloned(),
            free_space: report.available_bytes(),
            disk_total: report.disk_total,
            cpu: report.cpu,
            arriving: 0,
            arriving_bytes: 0,
            copying: 0,
        })
    }

    /// Accounts for an incoming transfer. A reported one is already deducted from the free space.
    fn add_incoming(&mut self, record: &IncomingReplicaRecord, is_reported: bool) {
        self.arriving += 1;
        self.arriving_bytes += record.size;
        self.copying += usize::from(record.copying);
        if !is_reported {
            self.free_space = self.free_space.saturating_sub(record.size);
        }
    }

    /// Describes the node as a candidate for an upload of `size` bytes.
    pub(crate) fn candidate(&self, node: &NodeId, size: u64, statuses: &NodeStatuses<'_>) -> Candidate {
        let record = statuses.get(node).map(|status| &status.record);
        Candidate {
            node: node.clone(),
            url: self.url.clone(),
            room: self.free_space,
            score: self.score(size),
            name: record.map(|record| record.name.clone()).unwrap_or_default(),
            zone: record.and_then(|record| record.zone.clone()),
            labels: record.map(|record| record.labels.clone()).unwrap_or_default(),
            cpu: self.cpu,
            arriving: u32::try_from(self.arriving).unwrap_or(u32::MAX),
        }
    }

    /// Scores the node; higher is better. The score is the fraction of the disk that would stay free, with small
    /// penalties for incoming transfers and CPU load, so that equal nodes alternate.
    fn score(&self, size: u64) -> f64 {
        let left = self.free_space.saturating_sub(size) as f64 / self.disk_total.max(1) as f64;
        left - 0.02 * self.arriving.min(25) as f64 - 0.1 * self.cpu.clamp(0.0, 1.0)
    }
}

/// All nodes that accept new data.
#[derive(Debug, Clone, Default)]
pub(crate) struct NodeCapacities(BTreeMap<NodeId, NodeCapacity>);

impl NodeCapacities {
    pub(crate) fn load(view: &dyn StateReader, statuses: &NodeStatuses<'_>) -> Result<Self, StateError> {
        let takes_work = statuses.iter().filter(|(_, status)| status.accepts_work());
        let mut capacities =
            Self(takes_work.filter_map(|(id, status)| Some((id.clone(), NodeCapacity::of(status)?))).collect());
        // One scan for all nodes, since most have no incoming transfers.
        for entry in view.scan_records::<IncomingReplicas>(&[], None) {
            let ((node, material), record) = entry?;
            if let Some(capacity) = capacities.0.get_mut(&node) {
                let reported = statuses
                    .get(&node)
                    .and_then(|status| status.observation)
                    .and_then(|observation| observation.incoming.get(&material));
                capacity
                    .add_incoming(&record, reported.is_some_and(|reported| reported.generation == record.generation));
            }
        }
        Ok(capacities)
    }

    /// Iterates in lexicographic order of node ids.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&NodeId, &NodeCapacity)> {
        self.0.iter()
    }

    /// Returns the nodes with `size` bytes free, best first.
    fn with_free_space(&self, size: u64) -> Vec<(&NodeId, &NodeCapacity, f64)> {
        let mut capacities: Vec<_> = self
            .0
            .iter()
            .filter(|(_, capacity)| capacity.free_space >= size)
            .map(|(id, capacity)| (id, capacity, capacity.score(size)))
            .collect();
        capacities.sort_by(|a, b| b.2.total_cmp(&a.2).then_with(|| a.0.cmp(b.0)));
        capacities
    }

    /// Explains why no node accepts an upload.
    pub(crate) fn no_candidate_reason(&self, statuses: &NodeStatuses<'_>) -> NoCandidate {
        if statuses.iter().any(|(_, status)| status.is_reporting_inventory()) {
            NoCandidate::InventoryPending
        } else if statuses.iter().any(|(_, status)| status.is_up()) {
            NoCandidate::Full
        } else {
            NoCandidate::NoNodeUp
        }
    }

    /// Returns the total unreserved space in bytes.
    pub(crate) fn free_space(&self) -> u64 {
        self.0.values().map(|capacity| capacity.free_space).sum()
    }

    /// Returns the size of the largest replica that any node could accept. Larger materials can be skipped.
    pub(crate) fn free_space_max(&self, copies_per_node_max: usize) -> Option<u64> {
        self.0
            .values()
            .filter(|capacity| capacity.copying < copies_per_node_max)
            .map(|capacity| capacity.free_space)
            .max()
    }

    /// Reserves space on a node.
    pub(crate) fn reserve(&mut self, node: &NodeId, bytes: u64) {
        if let Some(capacity) = self.0.get_mut(node) {
            capacity.free_space = capacity.free_space.saturating_sub(bytes);
            capacity.arriving += 1;
        }
    }

    /// Chooses a node for a new replica and reserves the space. Prefers the failure domain with the fewest replicas of
    /// the material, then the best score.
    pub(crate) fn place_replica(
        &mut self,
        placement_request: &PlacementRequest,
        observations: &Observations,
        copies_per_node_max: usize,
    ) -> Option<NodeId> {
        let in_domain =
            |capacity: &NodeCapacity| replicas_in_domain(capacity.domain.as_deref(), &placement_request.domains);
        let (node, _) = self
            .0
            .iter()
            .filter(|(node, capacity)| {
                capacity.free_space >= placement_request.size
                    && capacity.copying < copies_per_node_max
                    && !placement_request.taken.contains(node)
                    && !observations.failed_recently(&placement_request.material, node)
            })
            .min_by(|(_, a), (_, b)| {
                in_domain(a)
                    .cmp(&in_domain(b))
                    .then_with(|| b.score(placement_request.size).total_cmp(&a.score(placement_request.size)))
            })?;
        let node = node.clone();
        let capacity = self.0.get_mut(&node)?;
        capacity.free_space -= placement_request.size;
        capacity.arriving += 1;
        capacity.copying += 1;
        Some(node)
    }
}

/// Counts the replicas in a failure domain. A node without a domain shares it with no other.
pub(crate) fn replicas_in_domain(domain: Option<&str>, domains: &[String]) -> usize {
    domain.map_or(0, |domain| domains.iter().filter(|taken| *taken == domain).count())
}

/// A replica that needs a node.
#[derive(Debug, Clone)]
pub(crate) struct PlacementRequest {
    pub(crate) material: MaterialId,
    pub(crate) size: u64,
    /// Nodes that have, or are about to get, a replica in any state.
    pub(crate) taken: Vec<NodeId>,
    /// The failure domain of each counted replica.
    pub(crate) domains: Vec<String>,
}

impl PlacementRequest {
    /// Requests a replica outside the failure domains of the remaining ones.
    pub(crate) fn of(material: &MaterialId, record: &MaterialRecord, statuses: &NodeStatuses<'_>) -> Self {
        let domains = record
            .replicas
            .iter()
            .filter(|replica| replica.state != ReplicaState::Dropping)
            .filter_map(|replica| statuses.get(&replica.node))
            .filter(|status| status.counts() && !status.is_draining())
            .filter_map(|status| status.record.failure_domain().cloned())
            .collect();
        let taken = record.replicas.iter().map(|replica| replica.node.clone()).collect();
        Self { material: material.clone(), size: record.size, taken, domains }
    }
}

/// Why an upload cannot be placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoCandidate {
    /// No node is up.
    NoNodeUp,
    /// A node will accept it once it has reported its inventory.
    InventoryPending,
    /// No active node has enough free space.
    Full,
    /// A part has no replica on a reachable node.
    Unreadable,
}

/// Returns a non-empty list of nodes for an upload of `size` bytes, best first, or the reason why there is none.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn candidates(
    view: &dyn StateReader,
    observations: &Observations,
    size: u64,
    now_ms: u64,
    timing: &HeartbeatTimeouts,
) -> Result<Result<Vec<Candidate>, NoCandidate>, StateError> {
    let statuses = NodeStatuses::all(view, observations, now_ms, timing)?;
    let capacities = NodeCapacities::load(view, &statuses)?;
    let candidates: Vec<_> = capacities
        .with_free_space(size)
        .into_iter()
        .map(|(node, capacity, _)| capacity.candidate(node, size, &statuses))
        .collect();
    Ok(if candidates.is_empty() { Err(capacities.no_candidate_reason(&statuses)) } else { Ok(candidates) })
}

/// Like [`candidates`], for a partial upload. Ordered by [`upload_affinity`](upload_affinity).
///
/// # Errors
/// Fails if the state cannot be read.
pub fn candidates_of_part(
    view: &dyn StateReader,
    observations: &Observations,
    (size, sender): (u64, &str),
    now_ms: u64,
    timing: &HeartbeatTimeouts,
) -> Result<Result<Vec<Candidate>, NoCandidate>, StateError> {
    let statuses = NodeStatuses::all(view, observations, now_ms, timing)?;
    let capacities = NodeCapacities::load(view, &statuses)?;
    let eligible = capacities.with_free_space(size).into_iter();
    let mut scored: Vec<_> = eligible
        .map(|(node, capacity, _)| {
            (
                upload_affinity::rendezvous_score(sender, node, capacity.disk_total),
                capacity.candidate(node, size, &statuses),
            )
        })
        .collect();
    scored.sort_by(|(a, _), (b, _)| b.total_cmp(a));
    let candidates: Vec<_> = scored.into_iter().map(|(_, candidate)| candidate).collect();
    Ok(if candidates.is_empty() { Err(capacities.no_candidate_reason(&statuses)) } else { Ok(candidates) })
}
