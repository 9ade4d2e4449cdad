//! Protocol 6 kept the whole state in sled. That becomes a snapshot at the first start.

use crate::{
    raft::state_machine::snapshot_header,
    store::{
        saved_state::{VerifiedEntries, catch_panic, invalid},
        snapshot_folder::Snapshots,
        snapshot_format::Record,
        state::State,
    },
};
use std::io;

/// The first byte of the database's metadata, which ends with the position.
pub(crate) const FORMAT: u8 = 1;
/// Records that are read at a time.
const CHUNK_LEN: usize = 256;

pub(crate) struct WholeState {
    pub(crate) position: Vec<u8>,
    pub(crate) entries: VerifiedEntries,
}

impl WholeState {
    /// Writes the snapshot, and makes it the state.
    ///
    /// # Errors
    /// `InvalidData` if the database is damaged.
    pub(crate) fn convert(&mut self, snapshots: &Snapshots, state: &State) -> io::Result<()> {
        let records = self.entries.expected.records();
        tracing::info!(records, "converting the state of an earlier version to a snapshot");
        let snapshot = snapshots.write(&snapshot_header(&self.position, records)?, || self.next())?;
        state.replace(snapshot);
        Ok(())
    }

    /// Returns the next records in key order. Returns `None` at the end, after verifying the digest.
    fn next(&mut self) -> io::Result<Option<Vec<Record>>> {
        let entries = std::iter::from_fn(|| self.entries.next().transpose());
        let chunk: io::Result<Vec<_>> = catch_panic(|| entries.take(CHUNK_LEN).collect());
        chunk.map(|chunk| (!chunk.is_empty()).then_some(chunk)).map_err(|error| invalid(&error.to_string()))
    }
}

/// Writes a state as version 0.6.0 did.
#[cfg(test)]
pub(crate) fn write_whole_state(path: &std::path::Path, position: &[u8], records: &[Record]) {
    use crate::store::{
        digest::StateDigest,
        saved_state::{METADATA_KEY, open},
    };
    let (db, mut digest) = (open(path).unwrap(), StateDigest::default());
    for (key, record) in records {
        digest.add(key, record);
        db.insert(key, record.as_slice()).unwrap();
    }
    db.insert(METADATA_KEY, [[FORMAT].as_slice(), &digest.to_bytes(), position].concat()).unwrap();
    db.flush().unwrap();
}
