//! Turns a stopped coordinator into the sole member of its group after the majority is permanently lost.
//!
//! All entries in its log are applied, including uncommitted ones. The group restarts with a snapshot of the result and
//! an empty log.

use super::{
    initial_snapshot::write_first_snapshot, log::RaftLog, state_machine::apply_entries, types::AppliedPosition,
};
use crate::{
    CoordinatorError,
    change_broadcast::ChangeBroadcast,
    core::state::reader::{StateChange, StateError, StateReader},
    store::{StoreError, folder::DataFolder, log::Log, snapshot_folder::Snapshots, state::State},
};
use microtome_proto::CoordinatorId;
use parking_lot::Mutex;
use std::{
    io,
    path::{Path, PathBuf},
};

/// Bytes of entries that are applied in one go.
const ENTRIES_LEN: usize = 4 << 20;

/// Reinitialises the folder with the state at the end of its log plus the changes from `init`. Returns the path of the
/// old data. Blocks.
pub(crate) fn keep_only(
    (path, id, cluster_name): (&Path, CoordinatorId, &str),
    init: impl FnOnce(&dyn StateReader) -> Result<Vec<StateChange>, StateError>,
) -> Result<PathBuf, CoordinatorError> {
    if !path.is_dir() {
        return Err(StoreError::io(path, io::ErrorKind::NotFound.into()).into());
    }
    let (folder, _lock) = DataFolder::open(path, id, cluster_name)?;
    if !folder.log().exists() {
        return Err(StoreError::Damaged { path: folder.log(), reason: "it is missing".to_owned() }.into());
    }
    let state = State::default();
    let unusable = |error: io::Error| CoordinatorError::Unrecoverable(error.to_string());
    rebuild(&folder, &state).map_err(unusable)?;
    // The first snapshot has its own position.
    state.write(|writer| writer.apply(|view| Ok((init(view)?, Vec::new())))).map_err(unusable)?;
    let mut frozen = state.freeze().map_err(unusable)?;
    let count = frozen.records();
    let replaced = folder.replace(|snapshots| write_first_snapshot(snapshots, id, count, || frozen.next()))?;
    Ok(replaced)
}

/// Fills an empty state from the newest snapshot and the log after it.
fn rebuild(folder: &DataFolder, state: &State) -> io::Result<()> {
    let log = Log::open(&folder.log()).map_err(io::Error::other)?;
    let entries = RaftLog::new(log.clone())?;
    let snapshots = Snapshots::open(&folder.snapshots()).map_err(io::Error::other)?;
    let mut position = AppliedPosition::default();
    if let Some(snapshot) = snapshots.newest() {
        position = serde_json::from_str(&snapshot.header().stamp)?;
        state.replace(snapshot);
    }
    let bounds = log.bounds();
    let mut next = position.applied.map_or(0, |applied| applied.index + 1);
    if next < bounds.start {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("entries {next} to {} are missing", bounds.start),
        ));
    }
    let (touched, changes) = (Mutex::default(), ChangeBroadcast::default());
    while next < bounds.end {
        let chunk = entries.entries(next..bounds.end, ENTRIES_LEN)?;
        apply_entries(state, (&touched, &changes), &mut position, &chunk)?;
        next += chunk.len() as u64;
    }
    Ok(())
}
