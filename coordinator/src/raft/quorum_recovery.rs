//! Turns a stopped coordinator into the sole member of its group after the majority is permanently lost.
//!
//! All entries in its log are applied, including uncommitted ones. The group restarts with a snapshot of the result and
//! an empty log.

use super::{group_startup::OpenStore, initial_snapshot::write_first_snapshot, state_machine::apply_entries};
use crate::{
    CoordinatorError,
    change_broadcast::ChangeBroadcast,
    core::data::{
        encoding::stored_records::StateError,
        state::reader::{StateChange, StateReader},
    },
    store::{StoreError, folder::DataFolder},
};
use microtome_proto::CoordinatorId;
use parking_lot::Mutex;
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Bytes of entries that are applied in one go.
const ENTRIES_LEN: usize = 4 << 20;

/// Reinitialises the folder with the state at the end of its log plus the changes from `init`. Returns the path of the
/// old data. Blocks.
pub(crate) fn keep_only(
    path: &Path,
    id: CoordinatorId,
    cluster_name: &str,
    init: impl FnOnce(&dyn StateReader) -> Result<Vec<StateChange>, StateError>,
) -> Result<PathBuf, CoordinatorError> {
    if !path.is_dir() {
        return Err(StoreError::io(path, io::ErrorKind::NotFound.into()).into());
    }
    let (folder, _lock) = DataFolder::open(path, id, cluster_name)?;
    let store = OpenStore::open(&folder)?;
    if folder.is_refilling() || store.log.bounds().end == 0 {
        let reason = format!(
            "{} is empty, or was damaged and is not yet refilled: choose another survivor, or restore a backup",
            path.display()
        );
        return Err(CoordinatorError::NotInitialised(reason));
    }
    let state = Arc::clone(&store.state);
    let unusable = |error: io::Error| CoordinatorError::Unrecoverable(error.to_string());
    apply_whole_log(store).map_err(unusable)?;
    // The first snapshot has its own position.
    state.write(|writer| writer.apply(|view| Ok((init(view)?, Vec::new())))).map_err(unusable)?;
    let mut frozen = state.freeze().map_err(unusable)?;
    let count = frozen.records();
    let replaced = folder.replace(|snapshots| write_first_snapshot(snapshots, id, count, || frozen.next()))?;
    Ok(replaced)
}

fn apply_whole_log(OpenStore { log, raft_log, state, mut position, .. }: OpenStore) -> io::Result<()> {
    let bounds = log.bounds();
    let mut next = position.applied.map_or(0, |applied| applied.index + 1);
    let (touched, changes) = (Mutex::default(), ChangeBroadcast::default());
    while next < bounds.end {
        let chunk = raft_log.entries(next..bounds.end, ENTRIES_LEN)?;
        apply_entries(&state, &touched, &changes, &mut position, &chunk)?;
        next += chunk.len() as u64;
    }
    Ok(())
}
