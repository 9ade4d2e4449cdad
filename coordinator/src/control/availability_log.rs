//! Logs changes of node availability on the leader.

use crate::core::{
    data::{encoding::stored_records::StateError, state::node_directory::InOrder},
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    NodeId,
    cluster::Healing,
    node::{Availability, Lifecycle},
};
use std::{collections::BTreeMap, time::Duration};

/// Last known availability of a node in the current term.
#[derive(Debug, Clone, Copy)]
struct LastAvailability {
    availability: Availability,
    /// When the node was last up, in monotonic milliseconds. `None` if this leader never saw it up.
    last_up_ms: Option<u64>,
}

/// Last known availability of all nodes.
#[derive(Debug, Default)]
pub(super) struct AvailabilityLog {
    term: u64,
    nodes: BTreeMap<NodeId, LastAvailability>,
    /// How many members were neither up nor down.
    pub(super) unreachable: u64,
}

impl AvailabilityLog {
    /// Logs availability changes since the last call and returns the affected nodes.
    pub(super) fn update(
        &mut self,
        term: u64,
        snapshot: &ClusterSnapshot<'_>,
        healing: &Healing,
    ) -> Result<Vec<NodeId>, StateError> {
        if self.term != term {
            *self = Self { term, ..Self::default() };
        }
        self.unreachable = 0;
        let mut changed = Vec::new();
        let mut new = Vec::new();
        let mut known = InOrder::new(self.nodes.iter_mut());
        for (id, status) in snapshot.statuses()?.iter() {
            let availability = status.availability;
            self.unreachable += u64::from(status.is_member() && availability == Availability::Unreachable);
            let up_ms = (availability == Availability::Up).then_some(snapshot.now_ms);
            let Some(last) = known.get(id) else {
                new.push((id.clone(), LastAvailability { availability, last_up_ms: up_ms }));
                continue;
            };
            let before = *last;
            *last = LastAvailability { availability, last_up_ms: up_ms.or(before.last_up_ms) };
            if before.availability != availability {
                log_change(snapshot, id, before, availability, healing)?;
                changed.push(id.clone());
            }
        }
        self.nodes.extend(new);
        Ok(changed)
    }
}

fn log_change(
    snapshot: &ClusterSnapshot<'_>,
    id: &NodeId,
    before: LastAvailability,
    after: Availability,
    healing: &Healing,
) -> Result<(), StateError> {
    let Some(node) = snapshot.node(id)?.filter(|node| node.lifecycle == Lifecycle::Member) else { return Ok(()) };
    let name = &node.name;
    let away = before.last_up_ms.map(|last_up_ms| Duration::from_millis(snapshot.now_ms.saturating_sub(last_up_ms)));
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
            tracing::warn!(
                "node {id} ({name}) is down: {single} materials are known to have a single replica left; {next}"
            );
        }
        // First heartbeat after an election. The node was not actually offline.
        (Availability::Up, None) if before.availability == Availability::Unreachable => {}
        (Availability::Up, None) => tracing::info!("node {id} ({name}) is up again"),
        (Availability::Up, Some(away_s)) => tracing::info!("node {id} ({name}) is up again after {away_s} s"),
    }
    Ok(())
}
