//! Verifies sled's contents on open.
//!
//! sled's flush is not an fsync, so after a power failure it may hold an older state, a mixture, or nothing. All
//! records are therefore compared with the digest written in the last batch.

use super::{
    StoreError,
    digest::{self, StateDigest},
};
use std::{
    fs, io,
    ops::Bound::{Excluded, Unbounded},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

/// The only key that is not a record of the core. No table has the tag 0.
pub(super) const METADATA_KEY: &[u8] = b"\0about";
/// Format version of the metadata value.
const VERSION: u8 = 1;
/// sled's page cache, in bytes.
const CACHE_LEN: u64 = 128 << 20;
/// A handle that was just dropped may hold the files a little longer. Other processes are excluded by the folder's
/// lock.
const OPEN_TIMEOUT: Duration = Duration::from_secs(60);

/// A state that matches its digest.
pub(super) struct VerifiedState {
    pub(super) db: sled::Db,
    pub(super) digest: StateDigest,
    /// The applied position. Empty if the state is empty.
    pub(super) position: Vec<u8>,
}

/// Encodes the value stored at [`METADATA_KEY`].
pub(super) fn encode_metadata(digest: &StateDigest, position: &[u8]) -> Vec<u8> {
    let mut bytes = vec![VERSION];
    bytes.extend_from_slice(&digest.to_bytes());
    bytes.extend_from_slice(position);
    bytes
}

/// Opens sled and verifies it. The inner error says why the state cannot be trusted.
pub(super) fn open_verified(path: &Path) -> Result<Result<VerifiedState, String>, StoreError> {
    let path = path.to_owned();
    // sled may panic on damaged files. A separate thread turns that into an error.
    let examined = thread::spawn(move || {
        let db = match open(&path) {
            Ok(db) => db,
            Err(sled::Error::Io(error)) if error.kind() != io::ErrorKind::UnexpectedEof => {
                return Err(StoreError::io(&path, error));
            }
            Err(error) => return Ok(Err(error.to_string())),
        };
        Ok(compare(&db).map(|(digest, position)| VerifiedState { db, digest, position }))
    });
    examined.join().unwrap_or_else(|_| Ok(Err("it cannot be opened".to_owned())))
}

/// Checks the records against the stored digest. Returns the digest and the applied position.
fn compare(db: &sled::Db) -> Result<(StateDigest, Vec<u8>), String> {
    let mut found = StateDigest::default();
    for entry in db.range::<&[u8], _>((Excluded(METADATA_KEY), Unbounded)) {
        let (key, record) = entry.map_err(|error| error.to_string())?;
        found.add(&key, &record);
    }
    let Some(metadata) = db.get(METADATA_KEY).map_err(|error| error.to_string())? else {
        return if found == StateDigest::default() {
            Ok((found, Vec::new()))
        } else {
            Err("its digest is missing".to_owned())
        };
    };
    let (version, rest) = metadata.split_first().ok_or("its digest is empty")?;
    let (digest, position) = rest.split_first_chunk::<{ digest::LEN }>().ok_or("its digest is truncated")?;
    if *version != VERSION {
        return Err(format!("its format is {version}"));
    }
    let digest = StateDigest::from_bytes(digest);
    if digest != found {
        return Err(format!("its {} records do not match the digest of {} records", found.records(), digest.records()));
    }
    Ok((digest, position.to_vec()))
}

fn open(path: &Path) -> sled::Result<sled::Db> {
    let started = Instant::now();
    loop {
        let opened = sled::Config::new().path(path).cache_capacity(CACHE_LEN).open();
        match opened {
            Err(sled::Error::Io(error)) if is_busy(&error) && started.elapsed() < OPEN_TIMEOUT => {
                thread::sleep(Duration::from_millis(20));
            }
            opened => return opened,
        }
    }
}

/// sled reports a held lock as `Other`, with `WouldBlock` in the message.
fn is_busy(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::WouldBlock || error.to_string().contains("WouldBlock")
}

/// Deletes the state and creates an empty one.
pub(super) fn recreate(path: &Path) -> Result<sled::Db, StoreError> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(StoreError::io(path, error)),
        _ => {}
    }
    let db = open(path).map_err(|error| StoreError::io(path, io_error(error)))?;
    match fs::remove_file(damage_marker(path)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(StoreError::io(path, error)),
        _ => Ok(db),
    }
}

/// Path of the marker file that records a read failure at runtime.
pub(super) fn damage_marker(path: &Path) -> PathBuf {
    path.with_extension("damaged")
}

pub(super) fn io_error(error: sled::Error) -> io::Error {
    match error {
        sled::Error::Io(error) => error,
        error => io::Error::other(error.to_string()),
    }
}
