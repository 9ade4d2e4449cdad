//! API representations of rebalancing progress and previews.

use crate::{
    data::{encoding::stored_records::StateError, records::cluster::Meta, state::reader::TableReader as _},
    storage::{
        nodes::snapshot::ClusterSnapshot,
        placement::room::Room,
        rebalancing::{
            Balance, TOLERANCE,
            moves::{MoveLimits, MoveSearch},
        },
        replicas::clone_throughput::{self, CloneRate},
    },
};
use microtome_proto::{
    NodeId,
    cluster::Rebalance,
    node_operation::{Amount, NodeLevel, RebalanceResult},
};
use std::collections::BTreeMap;

impl ClusterSnapshot<'_> {
    /// Previews rebalancing. Scans all replicas on the fuller nodes.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn rebalance_preview(&self) -> Result<RebalanceResult, StateError> {
        let statuses = self.statuses()?;
        let mut room = Room::load(self.view, &statuses)?;
        let mut balance = Balance::load(self.view, &room)?;
        let before: BTreeMap<NodeId, f64> = balance.fractions().map(|(node, used)| (node.clone(), used)).collect();
        let mut to_move = Amount::default();
        balance.moving.iter().for_each(|moving| to_move.add(moving.planned.size));
        let (view, observations) = (self.view, self.observations);
        let moves = balance.moves(&MoveSearch { view, observations, limits: MoveLimits::NONE }, &mut room)?;
        moves.iter().for_each(|one| to_move.add(one.size));
        let nodes = balance.fractions().map(|(node, used_then)| NodeLevel {
            node: node.clone(),
            name: statuses.get(node).map(|status| status.record.name.clone()).unwrap_or_default(),
            used: before.get(node).copied().unwrap_or(used_then),
            used_then,
        });
        let meta = self.view.get_record::<Meta>(&())?.unwrap_or_default();
        Ok(RebalanceResult {
            dry_run: true,
            goes_on: meta.rebalancing_since.is_some(),
            to_move,
            evens_out: balance.is_even(),
            tolerance: TOLERANCE,
            nodes: nodes.collect(),
            seconds: clone_throughput::measure(self.view, self.observations, |_| Ok(true))?.seconds(to_move.bytes),
            waits_for: balance.waits_for,
        })
    }

    /// Returns rebalancing progress, or `None` if it is off. Scans all materials that are not fully replicated.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn rebalance_progress(&self) -> Result<Option<Rebalance>, StateError> {
        let meta = self.view.get_record::<Meta>(&())?.unwrap_or_default();
        let Some(since) = meta.rebalancing_since else { return Ok(None) };
        let statuses = self.statuses()?;
        let balance = Balance::load(self.view, &Room::load(self.view, &statuses)?)?;
        let (mut rate, mut bytes) = (CloneRate::default(), 0);
        for moving in balance.moving.iter().filter(|moving| moving.is_copying) {
            rate.add(self.observations.arrival(&moving.planned.material, &moving.planned.to, moving.generation));
            bytes += moving.planned.size;
        }
        let bytes_left = balance.bytes_left() + bytes.saturating_sub(rate.arrived);
        let used = || balance.fractions().map(|(_, used)| used);
        Ok(Some(Rebalance {
            since,
            copies: rate.clones,
            bytes_left,
            bytes_per_s: rate.bytes_per_s,
            seconds_left: rate.seconds(bytes_left),
            fullest: used().fold(0.0, f64::max),
            emptiest: used().fold(1.0, f64::min),
        }))
    }
}
