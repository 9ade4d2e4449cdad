//! Chooses the replicas to move and their target nodes.

use super::{Balance, FillLevel, ReplicaMove};
use crate::core::{
    materials::records::{MaterialRecord, Materials},
    nodes::{observations::Observations, status::NodeStatuses},
    placement::replicas_in_domain,
    replicas::{classification::ReplicaSummary, records::ReplicasByNode},
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{MaterialId, NodeId};
use std::collections::BTreeMap;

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
    pub statuses: &'a NodeStatuses<'a>,
    pub limits: MoveLimits,
}

impl Balance {
    /// Returns the next moves, starting with the fullest node, and applies them to the levels.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn moves(&mut self, search: &MoveSearch<'_>) -> Result<Vec<ReplicaMove>, StateError> {
        let mut moves = BTreeMap::new();
        let mut sources: Vec<_> = self.fractions().filter(|(_, used)| *used > self.mean).collect();
        sources.sort_by(|a, b| b.1.total_cmp(&a.1));
        let sources: Vec<_> = sources.into_iter().map(|(node, _)| node.clone()).collect();
        for from in sources {
            if self.is_even() {
                break;
            }
            for (material, record) in self.movable(search, &from)? {
                if moves.len() >= search.limits.moves_max {
                    break;
                }
                if moves.contains_key(&material) {
                    continue;
                }
                if let Some(to) = self.target(search, &material, &record, &from) {
                    self.record_move(&from, &to, record.size);
                    let size = record.size;
                    moves.insert(material.clone(), ReplicaMove { material, size, from: from.clone(), to });
                }
            }
        }
        Ok(moves.into_values().collect())
    }

    /// Returns the replicas that could leave a node, largest first to minimise the number of moves. Those that would
    /// take it below the mean come last. Skips the scan if no move can start.
    fn movable(&self, search: &MoveSearch<'_>, from: &NodeId) -> Result<Vec<(MaterialId, MaterialRecord)>, StateError> {
        let mut found = Vec::new();
        let Some(source) = self.levels.get(from) else { return Ok(found) };
        if !self.levels.values().any(|level| self.may_start(search, source, level)) {
            return Ok(found);
        }
        for entry in
            search.view.scan_keys::<ReplicasByNode>(&key_encoding::node(from), None).take(search.limits.scanned_max)
        {
            let (_, material) = entry?;
            let Some(record) = search.view.get_record::<Materials>(&material)? else { continue };
            let is_up = ReplicaSummary::of(&record, search.statuses).counted_up == record.replicas.len();
            // Partial uploads are short-lived and are expected on their node.
            if record.is_fully_replicated()
                && !record.is_partial()
                && is_up
                && self.target(search, &material, &record, from).is_some()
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

    /// Returns the emptiest eligible node whose failure domain has no more replicas of the material than the source's.
    fn target(
        &self,
        search: &MoveSearch<'_>,
        material: &MaterialId,
        record: &MaterialRecord,
        from: &NodeId,
    ) -> Option<NodeId> {
        let source = self.levels.get(from).filter(|_| record.size > 0)?;
        let others = record.replicas.iter().filter(|replica| replica.node != *from);
        let domain = |node: &NodeId| search.statuses.get(node)?.record.failure_domain().cloned();
        let domains: Vec<String> = others.filter_map(|replica| domain(&replica.node)).collect();
        let in_source_domain = replicas_in_domain(source.domain.as_deref(), &domains);
        let may_take = |(node, level): &(&NodeId, &FillLevel)| {
            self.may_start(search, source, level)
                && narrows_gap(source, level, record.size)
                && level.free_space >= record.size
                && record.replica(node).is_none()
                && replicas_in_domain(level.domain.as_deref(), &domains) <= in_source_domain
                && !search.observations.failed_recently(material, node)
        };
        let targets = self.levels.iter().filter(may_take);
        targets.min_by(|a, b| a.1.fraction().total_cmp(&b.1.fraction())).map(|(node, _)| node.clone())
    }

    /// Returns whether a move between these nodes is worthwhile and within the limits.
    fn may_start(&self, search: &MoveSearch<'_>, from: &FillLevel, to: &FillLevel) -> bool {
        let per_node_max = search.limits.per_node_max;
        self.is_worthwhile(from, to) && from.moves_out < per_node_max && to.moves_in < per_node_max
    }

    fn record_move(&mut self, from: &NodeId, to: &NodeId, size: u64) {
        if let Some(level) = self.levels.get_mut(from) {
            level.used -= size as f64;
            level.moves_out += 1;
        }
        if let Some(level) = self.levels.get_mut(to) {
            level.used += size as f64;
            level.free_space = level.free_space.saturating_sub(size);
            level.moves_in += 1;
        }
    }
}

/// Returns whether moving `size` bytes narrows the gap without overshooting by more than half.
fn narrows_gap(from: &FillLevel, to: &FillLevel, size: u64) -> bool {
    let gap = from.fraction() - to.fraction();
    gap - size as f64 / from.total - size as f64 / to.total >= -gap / 2.0
}
