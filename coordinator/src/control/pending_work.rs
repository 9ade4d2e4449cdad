//! Counts the background work that can go on. Work that needs a node that is down, a timer or a person is left out, so
//! that every count falls to 0 by itself.

use super::{Control, PlannerStatus, unreadable};
use crate::core::{
    data::{
        encoding::{
            key_encoding,
            stored_records::{StateError, Table},
        },
        records::{
            arrivals::UnsettledUploads,
            intake::PendingIntake,
            materials::{Materials, PendingInspections, replicas::ReplicasToDelete},
            recovery::OutdatedDescriptions,
            runs::{Runs, RunsOnNode},
            sources::{Sources, TotalsOfSources},
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::{cluster::role::is_standby, nodes::snapshot::ClusterSnapshot},
};
use microtome_proto::{
    MaterialId, NodeId, Problem,
    placement::{PlacementStatus, WaitEnd},
    run::RunState,
};
use std::collections::BTreeSet;

/// Entries that are read of each queue. Writes wait meanwhile.
const READ_MAX: usize = 1_000;

impl Control {
    /// Returns the amount of each kind of work. `placement` must be that of the round `planned`.
    pub(crate) fn pending_work(
        &self,
        planned: &PlannerStatus,
        placement: &PlacementStatus,
    ) -> Result<Vec<(&'static str, u64)>, Problem> {
        let nodes = self.look(nodes_that_count)?;
        let hashes = self.look(files_to_hash)?;
        let mut work = self.group.read(|view| queues(view, &nodes)).map_err(|error| unreadable(&error))?;
        let copies = placement.waits.iter().filter(|wait| wait.ends == WaitEnd::Soon).map(|wait| wait.count).sum();
        // Read last, so that work which has moved from one count to another meanwhile shows as a change.
        let unseen_changes = self.group.applied().borrow().saturating_sub(planned.applied);
        let planning = unseen_changes + planned.commands + u64::from(!placement.is_complete);
        work.extend([("hashes", hashes), ("copies", copies), ("planning", planning)]);
        // The planner holds back their copies, until they respond or are down.
        work.push(("unreachable_nodes", planned.unreachable_nodes));
        Ok(work)
    }
}

fn nodes_that_count(snapshot: ClusterSnapshot<'_>) -> Result<BTreeSet<NodeId>, StateError> {
    let statuses = snapshot.statuses()?;
    Ok(statuses.iter().filter(|(_, status)| status.counts()).map(|(node, _)| node.clone()).collect())
}

fn queues(view: &dyn StateReader, nodes: &BTreeSet<NodeId>) -> Result<Vec<(&'static str, u64)>, StateError> {
    let mut work = vec![
        ("descriptions", on_nodes::<OutdatedDescriptions>(view, nodes)?.len() as u64),
        ("deletions", on_nodes::<ReplicasToDelete>(view, nodes)?.len() as u64),
    ];
    // A standby has the queues of the other site, and leaves the work to that.
    if !is_standby(view)? {
        work.extend([
            ("inspections", readable_files::<PendingInspections>(view, nodes)?),
            ("repeats", readable_files::<UnsettledUploads>(view, nodes)?),
            ("intake", readable_files::<PendingIntake>(view, nodes)?),
            ("runs", active_runs(view, nodes)?),
        ]);
    }
    Ok(work)
}

/// Returns the keys that begin with one of these nodes.
fn on_nodes<T: Table>(view: &dyn StateReader, nodes: &BTreeSet<NodeId>) -> Result<Vec<T::Key>, StateError> {
    let mut keys = Vec::new();
    for node in nodes {
        let prefix = key_encoding::node(node);
        for key in view.scan_keys::<T>(&prefix, None).take(READ_MAX - keys.len()) {
            keys.push(key?);
        }
    }
    Ok(keys)
}

/// Counts the files in a queue, without those that lie only on other nodes.
fn readable_files<T: Table<Key = MaterialId>>(
    view: &dyn StateReader,
    nodes: &BTreeSet<NodeId>,
) -> Result<u64, StateError> {
    let mut count = 0;
    for id in view.scan_keys::<T>(&[], None).take(READ_MAX) {
        let Some(file) = view.get_record::<Materials>(&id?)? else { continue };
        let is_on_a_node = file.verified().any(|replica| nodes.contains(&replica.node));
        count += u64::from(is_on_a_node || file.is_archived() || file.present_source().is_some());
    }
    Ok(count)
}

/// A waiting run that could start is behind one of these, or in the planner's commands.
fn active_runs(view: &dyn StateReader, nodes: &BTreeSet<NodeId>) -> Result<u64, StateError> {
    let mut count = 0;
    for (_, run) in on_nodes::<RunsOnNode>(view, nodes)? {
        count += u64::from(view.get_record::<Runs>(&run)?.is_some_and(|run| run.state != RunState::Paused));
    }
    Ok(count)
}

fn files_to_hash(snapshot: ClusterSnapshot<'_>) -> Result<u64, StateError> {
    let mut count = 0;
    for entry in snapshot.view.scan_records::<Sources>(&[], None).take(READ_MAX) {
        let (space, source) = entry?;
        if !source.is_detached && source.scans.failure().is_none() && snapshot.keeper(&space)?.is_some() {
            count += snapshot.view.get_record::<TotalsOfSources>(&space)?.map_or(0, |totals| totals.unverified);
        }
    }
    Ok(count)
}
