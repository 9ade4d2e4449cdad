//! Planner invariants, checked in every round.

use super::SimulatedCluster;
use crate::{large_state_generator::zone, repair_simulation::simulated_nodes::VirtualNode};
use microtome_coordinator::core::{
    materials::records::{MaterialRecord, Materials},
    plan_context::PlannerLimits,
    replicas::records::IncomingReplicas,
    state::reader::{StateError, TableReader as _},
};
use microtome_proto::{NodeId, node::Availability};
use std::collections::BTreeMap;

impl SimulatedCluster {
    /// Checks that the least replicated materials come first and that no zone gets a second replica. Another zone is
    /// always available.
    pub(super) fn check_placement(&mut self, record: &MaterialRecord, node: &NodeId) {
        let zone_of = |node: &NodeId| self.node_index.get(node.as_str()).map(|&nth| zone(nth));
        let counts = |node: &NodeId| self.observed.availability(node, self.now_ms, &self.timing) != Availability::Down;
        let here: Vec<_> = record.replicas.iter().filter(|replica| counts(&replica.node)).collect();
        let is_apart = here.iter().all(|replica| zone_of(&replica.node) != zone_of(node));
        let population = here.len();
        self.tally.check_invariant(is_apart, || format!("two replicas in the zone of {node}: {record:?}"));
        let before = std::mem::replace(&mut self.population, population);
        self.tally
            .check_invariant(before <= population, || format!("a population of {before} was raised before {record:?}"));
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
