//! Previews what draining or removing a node would move or lose. Scans all replicas on the node.
//!
//! The preview uses the real placement. It is advisory: `apply` itself rejects a removal that would lose data.

use super::{observations::Observations, status::NodeStatuses};
use crate::core::{
    materials::records::{MaterialRecord, Materials},
    placement::{NodeCapacities, PlacementRequest},
    replicas::{classification::ReplicaSummary, clone_throughput, records::ReplicasByNode},
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
    },
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    MaterialId, NodeId,
    limits::MATERIALS_LISTED_MAX,
    material::ReplicaState,
    node::{Lifecycle, Scheduling},
    node_operation::{Amount, RemovalImpact, Unplaced, UnplacedReason},
};
use std::collections::BTreeMap;

/// How a node leaves the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemovalMode {
    /// Its replicas are moved while it is still readable.
    Drained,
    /// It is gone immediately.
    Removed,
}

/// Returns the impact of `node` leaving now.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn preview_removal(
    snapshot: &ClusterSnapshot<'_>,
    node: &NodeId,
    mode: RemovalMode,
) -> Result<RemovalImpact, StateError> {
    let mut statuses = NodeStatuses::all(snapshot.view, snapshot.observations, snapshot.now_ms, snapshot.timing)?;
    statuses.override_record(node, |record| match mode {
        RemovalMode::Drained => record.scheduling = Scheduling::Draining,
        RemovalMode::Removed => record.lifecycle = Lifecycle::Removed,
    });
    let capacities = NodeCapacities::load(snapshot.view, &statuses)?;
    let free_space = capacities.free_space();
    let mut scan = RemovalScan {
        node,
        mode,
        statuses: &statuses,
        capacities,
        impact: RemovalImpact::default(),
        unplaced: BTreeMap::new(),
    };
    for entry in snapshot.view.scan_keys::<ReplicasByNode>(&key_encoding::node(node), None) {
        let (_, material) = entry?;
        if let Some(record) = snapshot.view.get_record::<Materials>(&material)? {
            scan.visit(&material, &record);
        }
    }
    let RemovalScan { impact, unplaced, .. } = scan;
    let rate = clone_throughput::measure(snapshot.view, snapshot.observations, |_| Ok(true))?;
    Ok(RemovalImpact {
        room: free_space,
        seconds: rate.seconds(impact.to_copy.bytes),
        unplaced: unplaced.into_iter().map(|(reason, amount)| Unplaced { why: reason, amount }).collect(),
        ..impact
    })
}

struct RemovalScan<'a> {
    node: &'a NodeId,
    mode: RemovalMode,
    /// Node statuses after the operation.
    statuses: &'a NodeStatuses<'a>,
    /// The other nodes, including the replicas placed by this preview so far.
    capacities: NodeCapacities,
    impact: RemovalImpact,
    unplaced: BTreeMap<UnplacedReason, Amount>,
}

impl RemovalScan<'_> {
    fn visit(&mut self, material: &MaterialId, record: &MaterialRecord) {
        let replica = record.replica(self.node);
        match replica.map(|replica| replica.state) {
            Some(ReplicaState::Receiving) => {
                self.impact.uploads += 1;
                if self.impact.upload_materials.len() < MATERIALS_LISTED_MAX {
                    self.impact.upload_materials.push(material.clone());
                }
            }
            Some(ReplicaState::Verified | ReplicaState::Damaged) => self.visit_replica(material, record),
            _ => {}
        }
    }

    fn visit_replica(&mut self, material: &MaterialId, record: &MaterialRecord) {
        self.impact.held.add(record.size);
        let is_elsewhere = |node: &NodeId| node != self.node && self.statuses.is(node, |status| status.counts());
        let is_only_here = !record.verified().any(|replica| is_elsewhere(&replica.node));
        if is_only_here {
            self.impact.only_here.add(record.size);
            if self.impact.only_here_materials.len() < MATERIALS_LISTED_MAX {
                self.impact.only_here_materials.push(material.clone());
            }
            if self.mode == RemovalMode::Removed {
                return;
            }
        }
        let summary = ReplicaSummary::of(record, self.statuses);
        let is_in_progress = !summary.cloning.is_empty() || !summary.repairing.is_empty();
        if summary.counted >= record.spec.population as usize || (summary.shortage(record) == 0 && !is_in_progress) {
            return;
        }
        match self.place(material, record, &summary) {
            Ok(()) => self.impact.to_copy.add(record.size),
            Err(reason) => self.unplaced.entry(reason).or_default().add(record.size),
        }
    }

    /// Finds a node for the replacement replica, unless one is already in progress.
    fn place(
        &mut self,
        material: &MaterialId,
        record: &MaterialRecord,
        summary: &ReplicaSummary<'_>,
    ) -> Result<(), UnplacedReason> {
        if summary.shortage(record) == 0 {
            return Ok(());
        }
        if summary.up.is_empty() {
            return Err(UnplacedReason::NoSource);
        }
        let placement_request = PlacementRequest::of(material, record, self.statuses);
        // Ignore recent failures: those nodes will be eligible again soon.
        if self.capacities.place_replica(&placement_request, &Observations::default(), usize::MAX).is_some() {
            return Ok(());
        }
        let has_other = self.capacities.iter().any(|(node, _)| !placement_request.taken.contains(node));
        Err(if has_other { UnplacedReason::NoRoom } else { UnplacedReason::NoNode })
    }
}
