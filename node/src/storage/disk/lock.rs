//! One node per data folder.

use rustix::fs::{FlockOperation, flock};
use std::{
    fs::File,
    io::{self, Write as _},
    path::Path,
};

/// An exclusive lock on the data folder. The kernel releases it when the process exits, even after a crash.
#[derive(Debug)]
pub(crate) struct FolderLock {
    _file: File,
}

impl FolderLock {
    /// Locks `path`. Returns `None` if another process holds the lock.
    pub(crate) fn take(path: &Path) -> io::Result<Option<Self>> {
        let mut file = File::options().create(true).truncate(false).write(true).open(path)?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => return Ok(None),
            Err(error) => return Err(error.into()),
        }
        // The process id is only for operators. No code reads it.
        let _ = file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id()));
        Ok(Some(Self { _file: file }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lock_is_exclusive() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("LOCK");
        let first = FolderLock::take(&path).unwrap();
        assert!(first.is_some());
        assert!(FolderLock::take(&path).unwrap().is_none());
        drop(first);
        assert!(FolderLock::take(&path).unwrap().is_some());
    }
}
