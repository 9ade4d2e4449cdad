//! Measures how evenly disks are filled and chooses replicas to move.
//!
//! A disk's level is the fraction of it that is in use once all transfers finish: its recorded and incoming replicas,
//! minus those being moved away, plus other data on the disk. A move therefore changes the levels as soon as it is
//! planned and is never planned twice.
//!
//! Replicas move only from disks above the mean to disks below it, and only while one of the two deviates by more than
//! [`TOLERANCE`]. This avoids needless moves. A large replica may reverse the gap between two disks, but must at least
//! halve it, so rebalancing terminates.
//!
//! A move is a new replica that names the one it replaces, which stays until the new one is verified.

pub mod moves;
pub mod plan;

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::{Materials, replicas::NotFullyReplicated},
        state::reader::{StateReader, TableReader as _},
    },
    storage::placement::room::{Disk, Room},
};
use microtome_proto::{Generation, MaterialId, NodeId, material::ReplicaState};
use std::collections::BTreeMap;

/// How far from the mean a node may be, as a fraction of its disk.
pub const TOLERANCE: f64 = 0.02;

/// A planned move of a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaMove {
    pub material: MaterialId,
    /// Size in bytes.
    pub size: u64,
    pub from: NodeId,
    pub to: NodeId,
}

/// A move in progress. It lasts until the replaced replica is gone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActiveMove {
    pub planned: ReplicaMove,
    /// Generation of the new replica.
    pub generation: Generation,
    /// Whether the new replica is still being cloned.
    pub is_copying: bool,
}

#[derive(Debug, Clone)]
struct FillLevel {
    /// Disk size in bytes.
    total: f64,
    /// Bytes in use once all transfers finish.
    used: f64,
    moves_in: usize,
    moves_out: usize,
}

impl FillLevel {
    fn fraction(&self) -> f64 {
        self.used / self.total
    }
}

/// The levels of the participating nodes and the moves between them.
#[derive(Debug, Clone)]
pub struct Balance {
    /// The disk of each node.
    disks: BTreeMap<NodeId, usize>,
    /// By disk.
    levels: BTreeMap<usize, FillLevel>,
    /// The overall level, which moves do not change.
    mean: f64,
    /// Moves in progress.
    pub moving: Vec<ActiveMove>,
    /// Number of clones to these nodes, for any reason.
    pub copying: usize,
    /// Nodes that will participate soon: briefly unreachable, or reporting their inventory.
    pub waits_for: Vec<NodeId>,
}

impl Balance {
    /// Computes the balance. Scans all nodes and all materials that are not fully replicated.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub(crate) fn load(view: &dyn StateReader, room: &Room<'_>) -> Result<Self, StateError> {
        let (mut disks, mut levels) = (BTreeMap::new(), BTreeMap::new());
        for node in room.accepting_work().filter(|node| room.disk(node).total > 0) {
            let Disk { total, used_eventually, .. } = room.disk(node);
            disks.insert(node.id.clone(), node.site.disk);
            levels.insert(
                node.site.disk,
                FillLevel { total: total as f64, used: used_eventually as f64, moves_in: 0, moves_out: 0 },
            );
        }
        let moving = active_moves(view)?;
        for ActiveMove { planned, is_copying, .. } in &moving {
            if let Some(from) = disks.get(&planned.from).and_then(|disk| levels.get_mut(disk)) {
                from.used -= planned.size as f64;
                from.moves_out += usize::from(*is_copying);
            }
            if let Some(to) = disks.get(&planned.to).and_then(|disk| levels.get_mut(disk)) {
                to.moves_in += usize::from(*is_copying);
            }
        }
        let (used, total) = levels.values().fold((0.0, 0.0), |sum, level| (sum.0 + level.used, sum.1 + level.total));
        let waits_for =
            room.nodes().iter().filter(|node| node.status.is_expected()).map(|node| node.id.clone()).collect();
        let copying = room.accepting_work().map(|node| node.clones).sum();
        Ok(Self { disks, levels, mean: used / f64::max(total, 1.0), moving, copying, waits_for })
    }

    /// How full each node is, 0 to 1.
    pub fn fractions(&self) -> impl Iterator<Item = (&NodeId, f64)> {
        self.disks.keys().filter_map(|node| Some((node, self.level(node)?.fraction())))
    }

    fn level(&self, node: &NodeId) -> Option<&FillLevel> {
        self.levels.get(self.disks.get(node)?)
    }

    /// Whether every node is close enough to the mean.
    pub fn is_even(&self) -> bool {
        !self.levels.values().any(|level| self.is_over(level) || self.is_under(level))
    }

    /// Returns the bytes to move, beyond the moves in progress, until all nodes are within tolerance.
    pub fn bytes_left(&self) -> u64 {
        let beyond = |distance: f64, total: f64| (distance - TOLERANCE * total).max(0.0);
        let (mut over, mut under) = (0.0, 0.0);
        for level in self.levels.values() {
            over += beyond(level.used - self.mean * level.total, level.total);
            under += beyond(self.mean * level.total - level.used, level.total);
        }
        f64::max(over, under) as u64
    }

    fn is_over(&self, level: &FillLevel) -> bool {
        level.fraction() > self.mean + TOLERANCE
    }

    fn is_under(&self, level: &FillLevel) -> bool {
        level.fraction() < self.mean - TOLERANCE
    }

    /// Returns whether data should move between these nodes.
    fn is_worthwhile(&self, from: &FillLevel, to: &FillLevel) -> bool {
        from.fraction() > self.mean && to.fraction() < self.mean && (self.is_over(from) || self.is_under(to))
    }
}

/// Finds the replicas whose replaced replica still exists.
fn active_moves(view: &dyn StateReader) -> Result<Vec<ActiveMove>, StateError> {
    let mut moving = Vec::new();
    for material in view.scan_keys::<NotFullyReplicated>(&[], None) {
        let material = material?;
        let Some(record) = view.get_record::<Materials>(&material)?.filter(|record| !record.is_deleted()) else {
            continue;
        };
        for replica in record.replicas.iter().filter(|replica| replica.state != ReplicaState::Dropping) {
            let Some(from) = replica.replaces.clone() else { continue };
            if record.verified().any(|other| other.node == from) {
                let (material, size, to) = (material.clone(), record.size, replica.node.clone());
                moving.push(ActiveMove {
                    planned: ReplicaMove { material, size, from, to },
                    generation: replica.generation,
                    is_copying: replica.state == ReplicaState::Copying,
                });
            }
        }
    }
    Ok(moving)
}
