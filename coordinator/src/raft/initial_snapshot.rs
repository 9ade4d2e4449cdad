//! Initialises a data folder with a given state, as if it had received a snapshot from a leader.

use super::types::{AppliedPosition, LogId, StoredMembership};
use crate::{
    CoordinatorError,
    store::{
        StoreError,
        folder::DataFolder,
        snapshot_folder::Snapshots,
        snapshot_format::{Record, SnapshotHeader},
    },
};
use microtome_proto::CoordinatorId;
use openraft::{BasicNode, Membership, impls::leader_id_adv::LeaderId};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
};

/// Initialises an empty folder for a sole coordinator with the `count` records that `next` yields in key order. Blocks.
pub(crate) fn init_folder(
    path: &Path,
    id: CoordinatorId,
    cluster_name: &str,
    count: u64,
    next: impl FnMut() -> io::Result<Option<Vec<Record>>>,
) -> Result<(), CoordinatorError> {
    DataFolder::init(path, id, cluster_name, |snapshots| write_first_snapshot(snapshots, id, count, next))?;
    Ok(())
}

/// Writes the initial snapshot of a single-member group.
pub(super) fn write_first_snapshot(
    folder: &Path,
    id: CoordinatorId,
    count: u64,
    next: impl FnMut() -> io::Result<Option<Vec<Record>>>,
) -> Result<(), StoreError> {
    let failed = |error: io::Error| StoreError::io(folder, error);
    let first = LogId::new(LeaderId { term: 1, node_id: id }, 0);
    // The address comes from the configuration at startup.
    let nodes = BTreeMap::from([(id, BasicNode::default())]);
    let membership =
        Membership::new(vec![BTreeSet::from([id])], nodes).map_err(|error| failed(io::Error::other(error)))?;
    let position = AppliedPosition { applied: Some(first), membership: StoredMembership::new(Some(first), membership) };
    let position = serde_json::to_string(&position).map_err(|error| failed(error.into()))?;
    Snapshots::open(folder)?.write(&SnapshotHeader::new(first.index, count, position), next).map_err(failed)?;
    Ok(())
}
