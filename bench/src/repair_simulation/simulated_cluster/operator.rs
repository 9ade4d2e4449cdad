//! An operator's changes to the simulated cluster.

use super::SimulatedCluster;
use crate::{
    large_state_generator::{registration, url},
    repair_simulation::simulated_nodes::VirtualNode,
};
use microtome_coordinator::core::data::{
    commands::{command::Command, outcome::Outcome},
    encoding::{key_encoding, stored_records::StateError},
    records::materials::{Materials, replicas::ReplicasByNode},
    state::reader::TableReader as _,
};
use microtome_proto::node::Scheduling;
use std::collections::BTreeMap;

impl SimulatedCluster {
    pub(crate) fn drain(&mut self, nth: usize) -> Result<(), StateError> {
        let node = self.nodes[nth].id.clone();
        for entry in self.view.scan_keys::<ReplicasByNode>(&key_encoding::node(&node), None) {
            let (_, material) = entry?;
            let size = self.view.get_record::<Materials>(&material)?.map_or(0, |record| record.size);
            self.tally.needs(material, size, 1);
        }
        self.draining.insert(node.clone());
        self.apply(Command::ScheduleNode { node, scheduling: Scheduling::Draining }).map(drop)
    }

    /// Puts all nodes into one zone, and adds half as many empty ones in a second. Every material needs one move.
    pub(crate) fn add_second_zone(&mut self) -> Result<(), StateError> {
        let old = self.nodes.len();
        (0..old).try_for_each(|nth| self.apply(registration(nth, "old".to_owned())).map(drop))?;
        for nth in old..old + old / 2 {
            let Outcome::Node { node: id } = self.apply(registration(nth, "new".to_owned()))? else {
                continue;
            };
            self.node_index.extend([(id.to_string(), nth), (url(nth), nth)]);
            let node = VirtualNode { id, stored: 0, materials: 0, pulls: BTreeMap::new(), ..self.nodes[0] };
            self.observed.registered(&node.id, self.now_ms, self.at(), &node.heartbeat().report, &self.timing);
            self.observed.inventory_reconciled(&node.id);
            self.nodes.push(node);
        }
        for entry in self.view.scan_records::<Materials>(&[], None) {
            let (material, record) = entry?;
            self.tally.needs(material, record.size, 1);
        }
        Ok(())
    }
}
