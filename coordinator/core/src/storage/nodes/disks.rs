//! The cluster's record of the disks of nodes that have several, which an erasure needs for its receipt.
//!
//! A disk is recorded while it works. One that then goes without a drain is lost, also if it went while its node was off.

use super::{apply::require_member, plan_context::PlanContext, snapshot::ClusterSnapshot};
use crate::data::{
    commands::{apply_error::ApplyResult, command::Command, nodes::DiskChange, outcome::Outcome},
    records::nodes::{DiskName, DiskRecord, Loss, NodeRecord, Nodes},
    state::transaction::StateTransaction,
};
use microtome_proto::{
    NodeId, Timestamp,
    disk::{Disk, DiskState, LostDisk},
};

const TAKEN_OUT: &str = "was replaced or taken out without a drain";

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Vec<Command> {
    let mut commands = Vec::new();
    for (node, status) in ctx.statuses.iter().filter(|(_, status)| status.is_member()) {
        let Some(observation) = ctx.observations.observation(node) else { continue };
        for (disk, change) in changes(&status.record.disks, &observation.report.disks) {
            commands.push(Command::RecordDisk { node: node.clone(), disk, change });
        }
    }
    commands
}

/// Returns what the records lack of a node's report.
fn changes(records: &[DiskRecord], reported: &[Disk]) -> Vec<(DiskName, DiskChange)> {
    let mut changes = Vec::new();
    // A node's only disk is lost with the node, which has a record of its own.
    if reported.is_empty() || (reported.len() == 1 && records.is_empty()) {
        return changes;
    }
    for record in records {
        let by_id = reported.iter().find(|disk| disk.id.is_some() && disk.id == record.name.id);
        let found = by_id.or_else(|| reported.iter().find(|disk| record.name.matches(disk)));
        let change = match found {
            Some(disk) if disk.state == DiskState::Drained && by_id.is_some() => DiskChange::Drained,
            Some(disk) if disk.state.is_in_use() => continue,
            _ if record.loss.is_some() => continue,
            _ => loss_of(found),
        };
        changes.push((record.name.clone(), change));
    }
    for (index, disk) in reported.iter().enumerate() {
        // A copy of a whole folder has the id of its original.
        let is_copy = disk.id.is_some() && reported[..index].iter().any(|other| other.id == disk.id);
        if disk.state.is_in_use() && !is_copy {
            let record = DiskRecord { name: DiskName::of(disk), loss: None };
            if !records.contains(&record) {
                changes.push((record.name, DiskChange::InUse));
            }
        } else if disk.state == DiskState::Failed && records.is_empty() {
            // It had failed before the cluster kept records of this node.
            changes.push((DiskName::of(disk), loss_of(Some(disk))));
        }
    }
    changes
}

fn loss_of(disk: Option<&Disk>) -> DiskChange {
    DiskChange::Lost { cause: disk.and_then(|disk| disk.problem.clone()).unwrap_or_else(|| TAKEN_OUT.to_owned()) }
}

pub(crate) fn record(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    node: &NodeId,
    disk: &DiskName,
    change: &DiskChange,
) -> ApplyResult {
    let mut record = require_member(txn, node)?;
    apply(&mut record.disks, at, disk, change);
    txn.put::<Nodes>(node, &record)?;
    Ok(Outcome::Done)
}

fn apply(records: &mut Vec<DiskRecord>, at: Timestamp, disk: &DiskName, change: &DiskChange) {
    records.retain(|record| !record.name.is_same_disk(disk));
    let loss = match change {
        DiskChange::InUse => None,
        DiskChange::Lost { cause } => Some(Loss { at, cause: cause.clone() }),
        DiskChange::Drained => return,
    };
    records.push(DiskRecord { name: disk.clone(), loss });
}

/// Returns a node's lost disks, also those that its last report shows and that are not recorded yet.
pub(crate) fn lost(records: &[DiskRecord], reported: &[Disk], at: Timestamp) -> Vec<LostDisk> {
    let mut current = records.to_vec();
    for (disk, change) in changes(records, reported) {
        apply(&mut current, at, &disk, &change);
    }
    let present = |DiskRecord { name, loss }| {
        loss.map(|Loss { at, cause }| LostDisk { folder: name.folder, serial: name.serial, lost_at: at, cause })
    };
    current.into_iter().filter_map(present).collect()
}

impl ClusterSnapshot<'_> {
    pub(crate) fn lost_disks(&self, id: &NodeId, record: &NodeRecord) -> Vec<LostDisk> {
        match self.observations.observation(id) {
            Some(seen) => lost(&record.disks, &seen.report.disks, seen.beat_at),
            None => lost(&record.disks, &[], Timestamp::from_millis(0)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use DiskState::{Drained, Draining, Failed, Slow, Unusable, Working};

    /// A folder, the id of its disk or "", and its state.
    type Report<'a> = &'a [(&'a str, &'a str, DiskState)];

    const BOTH: Report<'_> = &[("a", "1", Working), ("b", "2", Working)];
    const B_FAILED: Report<'_> = &[("a", "1", Working), ("b", "", Failed)];
    const B_IS_NEW: Report<'_> = &[("a", "1", Working), ("b", "3", Working)];
    const ONLY_A: Report<'_> = &[("a", "1", Working)];

    /// Returns the folders of the lost disks, each with the number of the report that showed its loss.
    fn lost_after(history: &[Report<'_>]) -> String {
        let mut records = Vec::new();
        for (number, report) in (0..).zip(history) {
            let disk = |&(folder, id, state): &(&str, &str, DiskState)| {
                let id = if id.is_empty() { None } else { Some(id.to_owned()) };
                Disk { folder: folder.to_owned(), id, state, ..Disk::default() }
            };
            let reported: Vec<_> = report.iter().map(disk).collect();
            let at = Timestamp::from_millis(number);
            let foreseen = lost(&records, &reported, at);
            for (disk, change) in changes(&records, &reported) {
                apply(&mut records, at, &disk, &change);
            }
            assert_eq!(changes(&records, &reported), [], "one round records a report");
            assert_eq!(lost(&records, &[], at), foreseen);
        }
        let lost = lost(&records, &[], Timestamp::from_millis(0));
        let named: Vec<_> = lost.iter().map(|disk| format!("{}{}", disk.folder, disk.lost_at.as_millis())).collect();
        named.join(" ")
    }

    #[test]
    fn a_disk_that_goes_without_a_drain_stays_in_the_record() {
        assert_eq!(lost_after(&[BOTH, B_FAILED, B_FAILED, ONLY_A]), "b1");
        assert_eq!(lost_after(&[BOTH, B_FAILED, B_IS_NEW]), "b1");
        assert_eq!(lost_after(&[BOTH, B_FAILED, B_IS_NEW, B_FAILED]), "b1 b3");
        assert_eq!(lost_after(&[BOTH, B_IS_NEW]), "b1", "swapped while the node was off");
        assert_eq!(lost_after(&[BOTH, &[("a", "1", Working), ("b", "2", Draining)], ONLY_A]), "b2");
        assert_eq!(lost_after(&[&[("a", "1", Working), ("b", "", Working)], B_FAILED]), "b1", "it has no id");
        assert_eq!(lost_after(&[B_FAILED, B_IS_NEW]), "b0", "it had failed before the upgrade");
    }

    #[test]
    fn a_disk_that_returns_is_drained_or_was_never_used_is_not_lost() {
        assert_eq!(lost_after(&[BOTH, B_FAILED, BOTH]), "");
        assert_eq!(lost_after(&[BOTH, B_FAILED, &[("a", "1", Working), ("x", "2", Slow)]]), "");
        assert_eq!(lost_after(&[BOTH, &[("a", "1", Working), ("b", "2", Drained)], ONLY_A]), "");
        assert_eq!(lost_after(&[&[("a", "1", Working), ("b", "", Unusable)], ONLY_A]), "");
        assert_eq!(lost_after(&[BOTH, &[("a", "1", Working), ("b", "", Failed), ("x", "2", Working)]]), "");
        assert_eq!(lost_after(&[BOTH, &[("a", "1", Working), ("b", "2", Working), ("copy", "2", Working)]]), "");
        assert_eq!(lost_after(&[BOTH, &[]]), "", "a node of 0.9.0 lists no disks");
    }
}
