//! Counts of replicas and queued work, for metrics. Their cost does not depend on the number of stored materials.

use crate::{
    answers::alerts::{check::COUNT_MAX, disk_forecast::time_until_full},
    data::{
        encoding::stored_records::{StateError, Table},
        records::{
            alerts::ActiveAlerts,
            materials::{
                PendingInspections,
                replicas::{DamagedReplicas, IncomingReplicas, NodeTotals, ReplicasToDelete},
            },
            notifications::Notifications,
            runs::{RunsOnNode, WaitingRuns},
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::{nodes::snapshot::ClusterSnapshot, placement::room::Room},
};
use microtome_proto::NodeId;
use std::time::Duration;

/// A member node as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatistics {
    pub id: NodeId,
    pub name: String,
    pub is_up: bool,
    pub is_in_maintenance: bool,
    /// Number of verified replicas.
    pub replicas: u64,
    /// The forecast, if its disk is filling.
    pub disk_full_in: Option<Duration>,
}

/// Sizes of the indexes of pending work, each at most [`COUNT_MAX`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PendingWork {
    pub replicas_receiving: u64,
    pub replicas_copying: u64,
    pub replicas_damaged: u64,
    pub replicas_dropping: u64,
    pub runs_waiting: u64,
    pub runs_assigned: u64,
    pub inspections: u64,
    pub notifications: u64,
    pub alerts: u64,
}

impl ClusterSnapshot<'_> {
    /// Returns the statistics of all member nodes.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn node_statistics(&self) -> Result<Vec<NodeStatistics>, StateError> {
        let statuses = self.statuses()?;
        let room = Room::load_with_trash(self.view, &statuses)?;
        room.nodes()
            .iter()
            .map(|node| {
                let (id, status) = (node.id, node.status);
                Ok(NodeStatistics {
                    id: id.clone(),
                    name: status.record.name.clone(),
                    is_up: status.is_up(),
                    is_in_maintenance: status.is_in_maintenance(),
                    replicas: self.view.get_record::<NodeTotals>(id)?.unwrap_or_default().replicas,
                    disk_full_in: time_until_full(self.view, node, &room)?,
                })
            })
            .collect()
    }
}

/// Counts the pending work.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn pending_work(view: &dyn StateReader) -> Result<PendingWork, StateError> {
    let (mut replicas_receiving, mut replicas_copying) = (0, 0);
    for entry in view.scan_records::<IncomingReplicas>(&[], None).take(COUNT_MAX) {
        if entry?.1.copying { replicas_copying += 1 } else { replicas_receiving += 1 }
    }
    Ok(PendingWork {
        replicas_receiving,
        replicas_copying,
        replicas_damaged: count::<DamagedReplicas>(view)?,
        replicas_dropping: count::<ReplicasToDelete>(view)?,
        runs_waiting: count::<WaitingRuns>(view)?,
        runs_assigned: count::<RunsOnNode>(view)?,
        inspections: count::<PendingInspections>(view)?,
        notifications: count::<Notifications>(view)?,
        alerts: count::<ActiveAlerts>(view)?,
    })
}

fn count<T: Table>(view: &dyn StateReader) -> Result<u64, StateError> {
    view.scan(&[T::TAG], None).take(COUNT_MAX).try_fold(0, |count, entry| entry.map(|_| count + 1))
}
