//! Previews what draining or removing a node would move or lose. Scans all replicas on the node.
//!
//! The preview uses the real placement. It is advisory: `apply` itself rejects a removal that would lose data.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::materials::{MaterialRecord, Materials, replicas::ReplicasByNode},
        state::reader::TableReader as _,
    },
    storage::{
        nodes::{snapshot::ClusterSnapshot, status::NodeStatuses},
        placement::{
            clone_target::CloneConditions,
            obstacle::{NodeObstacle, Obstacle},
            room::Room,
        },
        replicas::{classification::ReplicaSummary, clone_throughput, totals::Counts},
        survival::wording::count_materials,
    },
};
use microtome_proto::{
    MaterialId, NodeId,
    limits::MATERIALS_LISTED_MAX,
    material::ReplicaState,
    node::{Lifecycle, Scheduling},
    node_operation::{Amount, RemovalImpact, Unplaced, UnplacedReason},
    placement::WaitEnd,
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

/// Returns the impact of `node` leaving now, and warnings.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn preview_removal(
    snapshot: &ClusterSnapshot<'_>,
    node: &NodeId,
    mode: RemovalMode,
) -> Result<(RemovalImpact, Vec<String>), StateError> {
    let statuses_before = snapshot.statuses()?;
    let mut statuses = statuses_before.clone();
    statuses.override_record(node, |record| match mode {
        RemovalMode::Drained => record.scheduling = Scheduling::Draining,
        RemovalMode::Removed => record.lifecycle = Lifecycle::Removed,
    });
    let room = Room::load_with_trash(snapshot.view, &statuses)?;
    let free_space = room.total();
    let mut scan = RemovalScan {
        node,
        mode,
        statuses: &statuses,
        room,
        before: Room::load_with_trash(snapshot.view, &statuses_before)?,
        closer: 0,
        deleted_only_here: 0,
        awaited: Counts::default(),
        impact: RemovalImpact::default(),
        unplaced: BTreeMap::new(),
    };
    for entry in snapshot.view.scan_keys::<ReplicasByNode>(&key_encoding::node(node), None) {
        let (_, material) = entry?;
        if let Some(record) = snapshot.view.get_record::<Materials>(&material)? {
            scan.visit(&material, &record);
        }
    }
    let warnings = scan.warnings();
    let RemovalScan { impact, unplaced, .. } = scan;
    let rate = clone_throughput::measure(snapshot.view, snapshot.observations, |_| Ok(true))?;
    let impact = RemovalImpact {
        room: free_space,
        seconds: rate.seconds(impact.to_copy.bytes),
        unplaced: unplaced.into_iter().map(|(reason, amount)| Unplaced { why: reason, amount }).collect(),
        ..impact
    };
    Ok((impact, warnings))
}

struct RemovalScan<'a> {
    node: &'a NodeId,
    mode: RemovalMode,
    /// Node statuses after the operation.
    statuses: &'a NodeStatuses<'a>,
    /// The other nodes, including the replicas placed by this preview so far.
    room: Room<'a>,
    /// The nodes before the operation.
    before: Room<'a>,
    /// Materials that end up in fewer zones or on fewer machines.
    closer: u64,
    /// Deleted files that would be lost. They are no reason to refuse.
    deleted_only_here: u64,
    awaited: Counts<Obstacle>,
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
        if record.was_removed() && (self.mode == RemovalMode::Removed || !is_only_here) {
            self.deleted_only_here += u64::from(is_only_here);
            return;
        }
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
        match self.place(record, &summary) {
            Ok(()) => self.impact.to_copy.add(record.size),
            Err(reason) => self.unplaced.entry(reason).or_default().add(record.size),
        }
    }

    /// Finds a node for the replacement replica, unless one is already in progress.
    fn place(&mut self, record: &MaterialRecord, summary: &ReplicaSummary<'_>) -> Result<(), UnplacedReason> {
        let request = summary.clone_request(record, self.statuses, &self.room);
        if request.missing == 0 {
            return Ok(());
        }
        if summary.up.is_empty() {
            return Err(UnplacedReason::NoSource);
        }
        let target = match self.room.choose(&request, CloneConditions::for_preview(record.size)) {
            Ok(target) => target.node.id.clone(),
            Err(Obstacle::At(_, NodeObstacle::NoRoom)) => return Err(UnplacedReason::NoRoom),
            Err(Obstacle::At(node, obstacle))
                if obstacle.ends() != WaitEnd::ByAdministrator && !request.absent.contains(&node) =>
            {
                self.awaited.add(Obstacle::At(node.clone(), obstacle), 1);
                node
            }
            Err(_) => return Err(UnplacedReason::NoNode),
        };
        let with =
            |node| self.before.spread(request.population, request.staying.iter().chain(&request.absent).chain([node]));
        self.closer += u64::from(with(&target) < with(self.node));
        self.room.take(&target, record.size);
        self.room.give_back(self.node, record.size);
        Ok(())
    }

    fn warnings(&self) -> Vec<String> {
        let closer = (self.closer > 0).then(|| format!(
            "{} will be in fewer zones or on fewer machines than now. To keep the replicas apart, add a node with room in \
             place of this one first", count_materials(self.closer)));
        let awaited = self.awaited.iter().map(|(obstacle, count)| {
            format!("{} will wait: {}", count_materials(count), obstacle.describe(self.statuses))
        });
        let mut warnings: Vec<_> = closer.into_iter().chain(awaited).collect();
        if self.deleted_only_here > 0 {
            let count = self.deleted_only_here;
            warnings.push(format!(
                "deleted files in the trash that only this node has, and that are lost with it: {count}"
            ));
        }
        warnings
    }
}
