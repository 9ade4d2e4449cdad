//! Generates random recovery commands.

use super::Model;
use crate::{
    data::{
        commands::{command::Command, recovery::RecoveryCommand},
        records::{materials::Materials, runs::Runs},
        state::reader::TableReader,
    },
    tests::support::*,
};
use microtome_proto::{Generation, MaterialId, NodeId, Timestamp};
use std::collections::BTreeSet;

impl Model {
    /// Adopts an unknown or known material, deletes one, or raises the counters.
    pub(super) fn recovery(&self, node: NodeId, known: MaterialId, b: u8, c: u8) -> Command {
        let generation = self.unused_generation();
        Command::Recovery(match (c % 8, generation) {
            (0, _) | (_, None) => {
                RecoveryCommand::RaiseCounters { generation: Generation(self.meta.generation_last + u64::from(b % 4)) }
            }
            (1, _) => RecoveryCommand::Delete { materials: vec![(known, "hash".to_owned())] },
            (_, Some(generation)) => {
                let random = MaterialId::from_random(Timestamp::from_millis(0), u128::from(b));
                let id = if c.is_multiple_of(5) { known } else { random };
                let mut found = found_material(&inventory_entry(&id, generation, u64::from(c % 3)));
                found.description.terms = self.terms(b, c);
                found.description.created_at = self.at();
                found.copies.push((node, generation));
                RecoveryCommand::Adopt { materials: vec![found] }
            }
        })
    }

    /// Returns a generation that was skipped when the counters were raised. An assigned one could reappear in an
    /// inventory.
    fn unused_generation(&self) -> Option<Generation> {
        let materials = self.view.scan_records::<Materials>(&[], None).map(|entry| entry.unwrap().1);
        let mut used: BTreeSet<_> =
            materials.flat_map(|record| record.replicas).map(|replica| replica.generation).collect();
        used.extend(self.assigned.values().flatten());
        used.extend(self.view.scan_records::<Runs>(&[], None).map(|entry| entry.unwrap().1.attempt));
        (1..=self.meta.generation_last).rev().map(Generation).find(|generation| !used.contains(generation))
    }
}
