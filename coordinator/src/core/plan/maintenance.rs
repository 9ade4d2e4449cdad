//! Ends node maintenance when it expires.

use super::Scene;
use crate::core::command::Command;

pub(super) fn plan(scene: &Scene<'_>) -> Vec<Command> {
    let is_over = |until| until <= scene.at;
    let over =
        scene.roster.iter().filter(|(_, peer)| peer.is_member() && peer.record.maintenance_until.is_some_and(is_over));
    over.map(|(node, _)| Command::EndMaintenance { node: node.clone() }).collect()
}
