//! Chooses the replicas to move and their target nodes.

use super::{Balance, FillLevel, ReplicaMove};
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::materials::{MaterialRecord, Materials, replicas::ReplicasByNode},
        state::reader::{StateReader, TableReader as _},
    },
    storage::{
        nodes::observations::Observations,
        placement::{
            obstacle::NodeObstacle,
            room::{NodeRoom, Room},
            rule::rate,
        },
    },
};
use microtome_proto::{MaterialId, NodeId};
use std::collections::{BTreeMap, VecDeque};

/// Sample size per node. Ids are unordered, so the first ones are representative.
const SAMPLE: usize = 1_000;

/// Limits for one search.
#[derive(Debug, Clone, Copy)]
pub struct MoveLimits {
    /// Total number of moves.
    pub moves_max: usize,
    /// Moves per node, in each direction.
    pub per_node_max: usize,
    /// Replicas scanned per node.
    pub scanned_max: usize,
    /// Movable replicas compared per node.
    pub found_max: usize,
}

impl MoveLimits {
    /// While moves are in progress, a sample is enough to find more. Otherwise a full scan must establish whether any
    /// remain.
    pub fn new(moves_max: usize, per_node_max: usize, is_moving: bool) -> Self {
        let scanned_max = if is_moving { SAMPLE } else { usize::MAX };
        Self { moves_max, per_node_max, scanned_max, found_max: SAMPLE }
    }

    /// No limits, to preview the final result.
    pub const NONE: Self =
        Self { moves_max: usize::MAX, per_node_max: usize::MAX, scanned_max: usize::MAX, found_max: usize::MAX };
}

/// The inputs of a search for moves.
#[derive(Clone, Copy)]
pub struct MoveSearch<'a> {
    pub view: &'a dyn StateReader,
    pub observations: &'a Observations,
    pub limits: MoveLimits,
}

impl Balance {
    /// Returns the next moves, starting with the fullest node, and applies them to the levels.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub(crate) fn moves(
        &mut self,
        search: &MoveSearch<'_>,
        room: &mut Room<'_>,
    ) -> Result<Vec<ReplicaMove>, StateError> {
        let mut moves = BTreeMap::new();
        let mut sources: Vec<_> = self.fractions().filter(|(_, used)| *used > self.mean).collect();
        sources.sort_by(|a, b| b.1.total_cmp(&a.1));
        // A node falls below the tolerance only if no fuller one can give instead, now or once its moves have finished.
        let mut turns: VecDeque<_> = sources.into_iter().map(|(node, _)| (node.clone(), false)).collect();
        while let Some((from, may_fall)) = turns.pop_front() {
            let is_busy = |level: &FillLevel| level.moves_out >= search.limits.per_node_max;
            if self.is_even() || (may_fall && self.levels.values().any(is_busy)) {
                break;
            }
            let mut has_held_back = false;
            for (material, record) in self.movable(search, room, &from)? {
                if moves.len() >= search.limits.moves_max {
                    break;
                }
                let falls =
                    |level: &FillLevel| self.is_under(&FillLevel { used: level.used - record.size as f64, ..*level });
                let holds_back = !may_fall && self.level(&from).is_some_and(falls);
                has_held_back |= holds_back;
                if holds_back || moves.contains_key(&material) {
                    continue;
                }
                if let Some(to) = self.target(search, room, &material, &record, &from) {
                    self.record_move(&from, &to, record.size);
                    room.take(&to, record.size);
                    let size = record.size;
                    moves.insert(material.clone(), ReplicaMove { material, size, from: from.clone(), to });
                }
            }
            turns.extend(has_held_back.then_some((from, true)));
        }
        Ok(moves.into_values().collect())
    }

    /// Returns the replicas that could leave a node, largest first to minimise the number of moves. Those that would
    /// take it below the mean come last. Skips the scan if no move can start.
    fn movable(
        &self,
        search: &MoveSearch<'_>,
        room: &Room<'_>,
        from: &NodeId,
    ) -> Result<Vec<(MaterialId, MaterialRecord)>, StateError> {
        let mut found = Vec::new();
        let Some(source) = self.level(from) else { return Ok(found) };
        if !self.levels.values().any(|level| self.may_start(search, source, level)) {
            return Ok(found);
        }
        for entry in
            search.view.scan_keys::<ReplicasByNode>(&key_encoding::node(from), None).take(search.limits.scanned_max)
        {
            let (_, material) = entry?;
            let Some(record) = search.view.get_record::<Materials>(&material)? else { continue };
            let is_reliable =
                |node: &NodeRoom<'_>| !node.status.is_draining() && NodeObstacle::of_holder(node.status).is_none();
            let is_up = record.replicas.iter().all(|replica| room.node(&replica.node).is_some_and(is_reliable));
            // Partial uploads are short-lived and are expected on their node.
            if record.is_fully_replicated()
                && !record.is_partial()
                && is_up
                && self.target(search, room, &material, &record, from).is_some()
            {
                found.push((material, record));
            }
            if found.len() >= search.limits.found_max {
                break;
            }
        }
        let excess = source.used - self.mean * source.total;
        found.sort_by_key(|(_, record)| {
            let overshoots = record.size as f64 > excess;
            (overshoots, if overshoots { record.size } else { u64::MAX - record.size })
        });
        Ok(found)
    }

    /// Returns the best eligible node on which the replica is at least as safe as now.
    fn target(
        &self,
        search: &MoveSearch<'_>,
        room: &Room<'_>,
        material: &MaterialId,
        record: &MaterialRecord,
        from: &NodeId,
    ) -> Option<NodeId> {
        let source = self.level(from).filter(|_| record.size > 0)?;
        let others = room.locations(record.replicas.iter().map(|replica| &replica.node).filter(|node| *node != from));
        let rating_on = |node| {
            rate(record.spec.population as usize, others.iter().copied().chain([room.location(node, record.size)]), &[])
        };
        let may_take = |node: &&NodeRoom<'_>| {
            self.levels
                .get(&node.site.disk)
                .is_some_and(|level| self.may_start(search, source, level) && narrows_gap(source, level, record.size))
                && room.on(node) >= record.size
                && record.replica(node.id).is_none()
                && !search.observations.failed_recently(material, node.id)
        };
        let (rating, node) = room.accepting_work().filter(may_take).map(|node| (rating_on(node), node.id)).max()?;
        (rating.safety >= rating_on(room.node(from)?).safety).then(|| node.clone())
    }

    /// Returns whether a move between these nodes is worthwhile and within the limits.
    fn may_start(&self, search: &MoveSearch<'_>, from: &FillLevel, to: &FillLevel) -> bool {
        let per_node_max = search.limits.per_node_max;
        self.is_worthwhile(from, to) && from.moves_out < per_node_max && to.moves_in < per_node_max
    }

    fn record_move(&mut self, from: &NodeId, to: &NodeId, size: u64) {
        if let Some(level) = self.disks.get(from).and_then(|disk| self.levels.get_mut(disk)) {
            level.used -= size as f64;
            level.moves_out += 1;
        }
        if let Some(level) = self.disks.get(to).and_then(|disk| self.levels.get_mut(disk)) {
            level.used += size as f64;
            level.moves_in += 1;
        }
    }
}

/// Returns whether moving `size` bytes narrows the gap without overshooting by more than half.
fn narrows_gap(from: &FillLevel, to: &FillLevel, size: u64) -> bool {
    let gap = from.fraction() - to.fraction();
    gap - size as f64 / from.total - size as f64 / to.total >= -gap / 2.0
}
