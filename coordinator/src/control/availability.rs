//! Logs changes of node availability on the leader.

use crate::core::{
    present::Scene,
    tables::Nodes,
    view::{Typed as _, ViewError},
};
use microtome_proto::{
    NodeId,
    cluster::Healing,
    node::{Availability, Lifecycle},
};
use std::{collections::BTreeMap, time::Duration};

/// Last known availability of a node in the current term.
#[derive(Debug, Clone, Copy)]
struct Known {
    availability: Availability,
    /// When the node was last up, in monotonic milliseconds. `None` if this leader never saw it up.
    answered_ms: Option<u64>,
}

/// Last known availability of all nodes.
#[derive(Debug, Default)]
pub(super) struct AvailabilityLog {
    term: u64,
    nodes: BTreeMap<NodeId, Known>,
}

impl AvailabilityLog {
    /// Logs availability changes since the last call and returns the affected nodes.
    pub(super) fn update(&mut self, term: u64, scene: &Scene<'_>, healing: &Healing) -> Result<Vec<NodeId>, ViewError> {
        if self.term != term {
            *self = Self { term, nodes: BTreeMap::new() };
        }
        let mut changed = Vec::new();
        for id in scene.view.scan_keys::<Nodes>(&[], None) {
            let id = id?;
            let availability = scene.observed.availability(&id, scene.now_ms, scene.timing);
            let answers_ms = (availability == Availability::Up).then_some(scene.now_ms);
            let known = self.nodes.entry(id.clone()).or_insert(Known { availability, answered_ms: answers_ms });
            let before = *known;
            *known = Known { availability, answered_ms: answers_ms.or(before.answered_ms) };
            if before.availability != availability {
                log_change(scene, &id, before, availability, healing)?;
                changed.push(id);
            }
        }
        Ok(changed)
    }
}

fn log_change(
    scene: &Scene<'_>,
    id: &NodeId,
    before: Known,
    after: Availability,
    healing: &Healing,
) -> Result<(), ViewError> {
    let Some(node) = scene.node(id)?.filter(|node| node.lifecycle == Lifecycle::Member) else { return Ok(()) };
    let name = &node.name;
    let away = before.answered_ms.map(|answered_ms| Duration::from_millis(scene.now_ms.saturating_sub(answered_ms)));
    let away_s = away.map(|away| away.as_secs());
    match (after, away_s) {
        (Availability::Unreachable, _) => {
            tracing::warn!("node {id} ({name}) is unreachable: no new data is placed there");
        }
        (Availability::Down, _) => {
            let single = healing.single_copy;
            let next = match (node.maintenance_until, node.repair_starts_at) {
                (Some(until), _) => format!("it is in maintenance until {until}"),
                (None, Some(at)) => format!("repair of the others starts at {at}"),
                (None, None) => "all of its replicas are being recreated elsewhere".to_owned(),
            };
            tracing::warn!("node {id} ({name}) is down: {single} materials have a single replica left; {next}");
        }
        // First heartbeat after an election. The node was not actually offline.
        (Availability::Up, None) if before.availability == Availability::Unreachable => {}
        (Availability::Up, None) => tracing::info!("node {id} ({name}) is up again"),
        (Availability::Up, Some(away_s)) => tracing::info!("node {id} ({name}) is up again after {away_s} s"),
    }
    Ok(())
}
