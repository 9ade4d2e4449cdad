//! The reasons why a replica is not cloned or deleted yet, and their remedies.

use crate::{
    data::wording::time_in_words::time,
    storage::nodes::status::{NodeStatus, NodeStatuses},
};
use microtome_proto::{
    MaterialId, NodeId, RunId, node::Availability, node_operation::UnplacedReason, placement::WaitEnd,
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Obstacle {
    At(NodeId, NodeObstacle),
    /// All nodes have a replica or are being drained.
    NoNode,
    /// No member has an intact replica.
    NoSource,
    /// Its only copy was a file in a source, which is missing or has changed.
    Offline,
    /// Other clones go first.
    Queue,
    Run(RunId),
    Concatenation(MaterialId),
}

/// Those that pass sooner come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NodeObstacle {
    Cloning,
    Busy,
    JustStarted,
    Deleting,
    /// It lacks room that is being freed.
    Freeing,
    Damaged,
    /// The clone would only stand in for a node that is briefly away, and the room is needed otherwise.
    SparesTrash,
    /// Unreachable, or down and expected back.
    Silent,
    CloneFailed,
    /// It cannot call any node that has a replica.
    CutFromSources,
    Maintenance,
    NoRoom,
    FaultyDisk,
    Cordoned,
    Down,
}

impl NodeObstacle {
    /// Returns why the replicas on a member cannot be relied on now, if so.
    pub(crate) fn of_holder(status: &NodeStatus<'_>) -> Option<Self> {
        match status.availability {
            _ if status.is_in_maintenance() => Some(Self::Maintenance),
            Availability::Down if !status.is_in_repair_delay() => Some(Self::Down),
            Availability::Down | Availability::Unreachable => Some(Self::Silent),
            Availability::Up => (!status.has_reported_inventory()).then_some(Self::JustStarted),
        }
    }

    pub(crate) fn ends(self) -> WaitEnd {
        match self {
            Self::Cloning | Self::Busy | Self::JustStarted | Self::Deleting | Self::Freeing => WaitEnd::Soon,
            Self::Damaged
            | Self::SparesTrash
            | Self::Silent
            | Self::CloneFailed
            | Self::CutFromSources
            | Self::Maintenance => WaitEnd::Later,
            Self::NoRoom | Self::FaultyDisk | Self::Cordoned | Self::Down => WaitEnd::ByAdministrator,
        }
    }

    /// Completes a sentence that begins with the node.
    pub(crate) fn describe(self, id: &NodeId, status: &NodeStatus<'_>) -> String {
        match self {
            Self::Cloning => "is receiving a clone. If that does not advance, its log says why".to_owned(),
            Self::Busy => "is the best place, and busy with other clones (copies_per_node_max)".to_owned(),
            Self::JustStarted => "has only just started, or is reporting its inventory".to_owned(),
            Self::Deleting => "has to delete an earlier replica first. If it does not, its log says why".to_owned(),
            Self::Freeing => "waits for the room that deleted files are giving up".to_owned(),
            Self::Damaged => "has a damaged replica. If it is not repaired, check the disk".to_owned(),
            Self::SparesTrash => {
                "has no room to spare beside the trash, which gives way once the missing node has been \
                away for an hour. Bring that node back, or remove it with 'microtome nodes rm'"
                    .to_owned()
            }
            Self::Down if status.news.has_lost_its_disks => Self::FaultyDisk.describe(id, status),
            Self::Silent | Self::Down if status.runs() => {
                "runs, but the network cuts it off. 'microtome status' names the calls that fail".to_owned()
            }
            Self::Silent => format!("does not respond. Bring it back, or run 'microtome nodes rm {id}'"),
            Self::CutFromSources => {
                "cannot call the nodes that have a replica. 'microtome status' names the calls that fail".to_owned()
            }
            Self::CloneFailed => {
                format!(
                    "could not store a clone, and will try again. See its log, or run 'microtome nodes cordon {id}'"
                )
            }
            Self::Maintenance => {
                let until =
                    status.record.maintenance_until.map(|at| format!(" until {}", time(at))).unwrap_or_default();
                format!("is in maintenance{until}. Wait, or run 'microtome nodes maintenance {id} --end'")
            }
            Self::NoRoom => {
                "has no room, and no other suitable node has enough free space. Add a node, delete materials or \
                lower their population"
                    .to_owned()
            }
            Self::FaultyDisk => "has a faulty disk. 'microtome status' names the fault".to_owned(),
            Self::Cordoned => format!("is cordoned. Run 'microtome nodes uncordon {id}', or add a node"),
            Self::Down => format!("is down. Bring it back, or remove it with 'microtome nodes rm {id}'"),
        }
    }
}

impl Obstacle {
    pub(crate) fn ends(&self) -> WaitEnd {
        match self {
            Self::At(_, obstacle) => obstacle.ends(),
            Self::Queue => WaitEnd::Soon,
            Self::Run(_) | Self::Concatenation(_) => WaitEnd::Later,
            Self::NoNode | Self::NoSource | Self::Offline => WaitEnd::ByAdministrator,
        }
    }

    pub(crate) fn describe(&self, statuses: &NodeStatuses<'_>) -> String {
        match self {
            Self::At(id, obstacle) => {
                let predicate = statuses.get(id).map(|status| obstacle.describe(id, status)).unwrap_or_default();
                format!("{} {predicate}", statuses.name_and_id(id))
            }
            Self::NoNode => {
                format!("{}. Add a node, or see 'microtome materials population --help'", UnplacedReason::NoNode)
            }
            Self::NoSource => {
                "no node has an intact replica. Bring back a node or disk that has one, or upload the file again to its case or space. Delete the material only if neither is possible".to_owned()
            }
Self::Offline => "the file is missing or has changed in its source. Put it back, or delete the material".to_owned(),
            Self::Queue => "other clones go first (copies_max, copies_per_node_max)".to_owned(),
            Self::Run(run) => format!("the run {run} has not ended. Wait, or run 'microtome runs cancel {run}'"),
            Self::Concatenation(id) => format!("{id} is being joined from its parts. Wait, or run 'microtome rm {id}'"),
        }
    }
}
