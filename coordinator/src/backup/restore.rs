//! Initialises a coordinator's data folder from recovered state.

use super::{Backup, file::is_kept};
use crate::{
    Config, CoordinatorError,
    core::{
        data::{
            encoding::stored_records::StateError,
            records::cluster::{FoundingRecord, FoundingSource, Meta},
            state::reader::{MemoryState, StateChange, StateReader, TableReader as _},
        },
        storage::cluster::create_or_restore::found_from,
    },
    raft::{self, init_folder},
    store::snapshot_format::Record,
};
use microtome_proto::{ClusterId, CoordinatorId, Timestamp};
use std::{io, path::PathBuf};

/// Number of records per write.
const CHUNK_LEN: usize = 512;

/// The data folder to restore into.
#[derive(Debug, Clone)]
pub struct RestoreTarget {
    /// Path of the folder. It is created if missing.
    pub path: PathBuf,
    /// Coordinator id.
    pub id: CoordinatorId,
    /// Cluster name. Must match the coordinator's configuration.
    pub cluster_name: String,
}

impl From<Config> for RestoreTarget {
    fn from(config: Config) -> Self {
        Self { path: config.data_dir, id: config.id, cluster_name: config.cluster_name }
    }
}

/// Restores a backup into an empty folder. Blocks.
///
/// # Errors
/// [`CoordinatorError`] if the folder is not empty or cannot be written.
pub fn restore(folder: &RestoreTarget, backup: &Backup) -> Result<(), CoordinatorError> {
    let (cluster, name) = (&backup.header.cluster, folder.cluster_name.as_str());
    let changes = found_from(&backup.identity, cluster, name, founding(FoundingSource::Backup))
        .map_err(|error| unusable(&error))?;
    let count = backup.kept + changes.len() as u64;
    let unreadable = |error: io::Error| CoordinatorError::Stopped(error.to_string());
    let kept = backup.records().map_err(unreadable)?;
    let mut kept = kept.filter(|record| record.as_ref().map_or(true, |(key, _)| is_kept(key))).peekable();
    let mut new = new_records(changes).collect::<MemoryState>().into_iter().peekable();
    let in_key_order = std::iter::from_fn(|| {
        let comes_first = |(key, _): &Record| !matches!(kept.peek(), Some(Ok((next, _))) if next < key);
        new.next_if(comes_first).map(Ok).or_else(|| kept.next())
    });
    write_records(folder, count, in_key_order)
}

/// Initialises an empty folder for a cluster of which only the nodes survive, so that they can rejoin with their data.
/// Blocks.
///
/// # Errors
/// [`CoordinatorError`] if the folder is not empty or cannot be written.
pub fn restore_from_nodes(folder: &RestoreTarget, cluster: &ClusterId) -> Result<(), CoordinatorError> {
    let name = &folder.cluster_name;
    let changes = found_from(&MemoryState::new(), cluster, name, founding(FoundingSource::Nodes))
        .map_err(|error| unusable(&error))?;
    restore_state(folder, &new_records(changes).collect::<MemoryState>())
}

/// Initialises an empty folder with exactly these records. Blocks.
///
/// # Errors
/// [`CoordinatorError`] if the folder is not empty or cannot be written.
pub fn restore_state(folder: &RestoreTarget, state: &dyn StateReader) -> Result<(), CoordinatorError> {
    let records = || state.scan(&[], None).map(|entry| entry.map_err(io::Error::other));
    write_records(folder, records().count() as u64, records())
}

/// Turns a stopped coordinator into the sole coordinator of its cluster, keeping everything in its log. Returns the
/// path of a sibling folder that holds the previous data. Blocks.
///
/// # Errors
/// [`CoordinatorError`] if the folder belongs to another coordinator or is in use, or if the snapshot and log are
/// incomplete.
pub fn keep_only(folder: &RestoreTarget) -> Result<PathBuf, CoordinatorError> {
    raft::keep_only(&folder.path, folder.id, &folder.cluster_name, |view: &dyn StateReader| {
        let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
        let cluster = meta.cluster.ok_or_else(|| StateError::Store("the log contains no cluster id".to_owned()))?;
        found_from(view, &cluster, &meta.name, founding(FoundingSource::Survivor))
    })
}

fn write_records(
    folder: &RestoreTarget,
    count: u64,
    mut records: impl Iterator<Item = io::Result<Record>>,
) -> Result<(), CoordinatorError> {
    let next = || {
        let chunk: Vec<_> = records.by_ref().take(CHUNK_LEN).collect::<io::Result<_>>()?;
        Ok((!chunk.is_empty()).then_some(chunk))
    };
    init_folder(&folder.path, folder.id, &folder.cluster_name, count, next)
}

fn new_records(changes: Vec<StateChange>) -> impl Iterator<Item = Record> {
    changes.into_iter().filter_map(|(key, record)| Some((key, record?)))
}

fn founding(from: FoundingSource) -> FoundingRecord {
    let lineage = format!("{:016x}", rand::random::<u64>());
    FoundingRecord { at: Some(Timestamp::now()), from, lineage: Some(lineage), ..FoundingRecord::default() }
}

fn unusable(error: &StateError) -> CoordinatorError {
    CoordinatorError::Stopped(error.to_string())
}
