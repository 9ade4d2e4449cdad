//! Planner invariants, checked in every round.

use super::SimulatedCluster;
use crate::repair_simulation::simulated_nodes::VirtualNode;
use microtome_coordinator::core::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials, replicas::IncomingReplicas},
            nodes::Nodes,
        },
        state::reader::TableReader as _,
    },
    storage::nodes::plan_context::PlannerLimits,
};
use microtome_proto::{NodeId, node::Availability};
use std::collections::BTreeMap;

impl SimulatedCluster {
    /// Checks that the least replicated materials come first and that no zone gets a second replica. Another zone is
    /// always available.
    pub(super) fn check_placement(
        &mut self,
        record: &MaterialRecord,
        node: &NodeId,
        is_missing: bool,
    ) -> Result<(), StateError> {
        let zone_of = |node: &NodeId| Ok(self.view.get_record::<Nodes>(node)?.and_then(|record| record.zone));
        let counts = |node: &&NodeId| {
            self.observed.availability(node, self.now_ms, &self.timing) != Availability::Down
                && !self.draining.contains(node)
        };
        let zones = record
            .replicas
            .iter()
            .map(|replica| &replica.node)
            .filter(counts)
            .map(zone_of)
            .collect::<Result<Vec<_>, StateError>>()?;
        let is_apart = !zones.contains(&zone_of(node)?);
        self.tally.check_invariant(is_apart, || format!("two replicas in the zone of {node}: {record:?}"));
        if is_missing && self.draining.is_empty() {
            let before = std::mem::replace(&mut self.population, zones.len());
            self.tally.check_invariant(before <= zones.len(), || {
                format!("a population of {before} was raised before {record:?}")
            });
        }
        Ok(())
    }

    /// Restarts the priority check when the set of unreachable nodes changes.
    pub(super) fn update_unreachable(&mut self) {
        let is_silent =
            |node: &&VirtualNode| self.observed.availability(&node.id, self.now_ms, &self.timing) != Availability::Up;
        let silent = self.nodes.iter().filter(is_silent).map(|node| node.id.clone()).collect();
        if self.unreachable != silent {
            (self.unreachable, self.population) = (silent, 0);
        }
    }

    /// Checks the limits on concurrent clones. Clones without a reachable source do not count towards the total.
    pub(super) fn check_limits(&mut self) -> Result<(), StateError> {
        let (mut all, mut copying) = (0, BTreeMap::<NodeId, usize>::new());
        for entry in self.view.scan_keys::<IncomingReplicas>(&[], None) {
            let (node, material) = entry?;
            let record = self.view.get_record::<Materials>(&material)?;
            let is_reachable = |node: &NodeId| !self.unreachable.contains(node);
            all += usize::from(record.is_some_and(|it| it.verified().any(|replica| is_reachable(&replica.node))));
            *copying.entry(node).or_default() += 1;
        }
        let PlannerLimits { copies_max, copies_per_node_max, .. } = self.limits;
        let most = copying.values().copied().max().unwrap_or(0);
        self.tally.check_invariant(all <= copies_max, || format!("{all} concurrent clones"));
        self.tally.check_invariant(most <= copies_per_node_max, || format!("{most} concurrent clones to one node"));
        Ok(())
    }
}
