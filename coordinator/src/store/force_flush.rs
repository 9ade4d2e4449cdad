//! Forces a file's cached contents to disk.

use redb::{DatabaseError, StorageError};
use std::{
    fs::{File, TryLockError},
    io,
    os::unix::fs::FileExt as _,
    path::Path,
};

const CHUNK_LEN: usize = 1 << 20;

/// Rewrites a database file in place and syncs it.
///
/// After a failed fsync, the page cache may hold data that is not on disk and is never written again. A restarted
/// process would rely on that data. On return, the disk matches the cache.
pub(super) fn resync(path: &Path) -> Result<(), DatabaseError> {
    let failed = |error| DatabaseError::Storage(StorageError::Io(error));
    let file = match File::options().read(true).write(true).open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(failed(error)),
    };
    // Take the same lock as redb.
    match file.try_lock() {
        Ok(()) => write_again(&file).map_err(failed),
        Err(TryLockError::WouldBlock) => Err(DatabaseError::DatabaseAlreadyOpen),
        Err(TryLockError::Error(error)) => Err(failed(error)),
    }
}

fn write_again(file: &File) -> io::Result<()> {
    let mut bytes = vec![0; CHUNK_LEN];
    let mut at = 0;
    loop {
        let len = file.read_at(&mut bytes, at)?;
        if len == 0 {
            return file.sync_all();
        }
        file.write_all_at(&bytes[..len], at)?;
        at += len as u64;
    }
}
