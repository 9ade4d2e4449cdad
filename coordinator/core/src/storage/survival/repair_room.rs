//! Estimates whether the copies of lost nodes fit on the others.
//!
//! A node can take no more than it has room for, and no file that it has already. That is exact for three nodes and two
//! copies. In a larger cluster it assumes that the lost files are spread evenly. The trash counts as room.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{deletions::KeptBytes, materials::replicas::NodeTotals},
        state::reader::{StateReader, TableReader as _},
    },
    storage::placement::room::Room,
};
use microtome_proto::NodeId;
use std::collections::BTreeMap;

/// Bytes of one node, or the sum of several.
#[derive(Debug, Clone, Copy, Default)]
struct Share {
    /// Of its replicas, without the trash.
    stored: u64,
    /// Of the files that it could be given.
    eligible: u64,
    /// The part of `eligible` that it has room for.
    fitting: u64,
}

impl Share {
    fn add(&mut self, other: Self) {
        self.stored = self.stored.saturating_add(other.stored);
        self.eligible = self.eligible.saturating_add(other.eligible);
        self.fitting = self.fitting.saturating_add(other.fitting);
    }
}

pub(super) struct RepairRoom<'a> {
    by_node: BTreeMap<&'a NodeId, Share>,
    total: Share,
}

impl<'a> RepairRoom<'a> {
    /// `file_bytes` is the size of all files that belong on nodes, each counted once.
    pub(super) fn load(view: &dyn StateReader, room: &Room<'a>, file_bytes: u64) -> Result<Self, StateError> {
        let mut repair_room = Self { by_node: BTreeMap::new(), total: Share::default() };
        for node in room.nodes() {
            let replicas = view.get_record::<NodeTotals>(node.id)?.unwrap_or_default().bytes;
            let trash = view.get_record::<KeptBytes>(node.id)?.unwrap_or_default().bytes;
            let mut share = Share { stored: replicas.saturating_sub(trash), ..Share::default() };
            if node.status.accepts_work() {
                let sharers = room.on_disk_of(node).count().max(1) as u64;
                share.eligible = file_bytes.saturating_sub(share.stored);
                share.fitting = share.eligible.min(room.on(node) / sharers);
            }
            repair_room.total.add(share);
            repair_room.by_node.insert(node.id, share);
        }
        Ok(repair_room)
    }

    /// Returns the bytes that would find a node, but no room.
    pub(super) fn lacking_without(&self, nodes: &[NodeId]) -> u64 {
        let mut lost = Share::default();
        for share in nodes.iter().filter_map(|node| self.by_node.get(node)) {
            lost.add(*share);
        }
        let to_copy = lost.stored.min(self.total.eligible - lost.eligible);
        to_copy.saturating_sub(self.total.fitting - lost.fitting)
    }
}
