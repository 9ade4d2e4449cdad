//! Checks that a running server's data folder is still its own, and takes a write.

use super::{disk_encryption::is_encrypted, probe::Probe};
use microtome_proto::internal::{Aged, DiskHealth};
use rustix::fs::{Access, access, statvfs};
use serde_json::Value;
use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

/// The server keeps this file open, so no other file can get its inode. Not even a copy of the folder has the same.
const LOCK: &str = "LOCK";
/// It stays, so that a program that copies the folder does not see a file vanish.
const WRITE_PROBE: &str = "write-probe";

/// What a data folder must look like.
pub struct FolderCheck {
    pub(super) path: PathBuf,
    lock: Option<(u64, u64)>,
    identity: (PathBuf, &'static str, Value),
    parts: Vec<PathBuf>,
    probe: Probe<DiskHealth>,
}

impl FolderCheck {
    /// Remembers the folder, which this process has locked. `identity` is a JSON file, a key and its value. `parts`
    /// are the files and folders that must stay writable.
    pub fn new(path: &Path, identity: (PathBuf, &'static str, Value), parts: Vec<PathBuf>) -> Arc<Self> {
        Arc::new(Self { path: path.to_owned(), lock: device_and_inode(path), identity, parts, probe: Probe::new(0) })
    }

    /// Whether a file system's device lies on dm-crypt, if that can be told. Blocks.
    pub fn is_encrypted(device: u64) -> Option<bool> {
        is_encrypted(device)
    }

    /// Whether the path still leads to the folder that the server started with. Blocks.
    pub fn is_same_folder(&self) -> bool {
        device_and_inode(&self.path) == self.lock
    }

    /// Returns the fault, unless there is none or the disk is merely full. Blocks.
    pub fn failure(&self) -> Option<String> {
        let is_full =
            |error: io::Error| matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        self.check()
            .err()
            .filter(|_| !(self.is_same_folder() && self.write().is_err_and(is_full)))
            .and_then(|_| self.check().err())
    }

    /// Checks the folder afresh, or returns the last result if that takes too long.
    pub async fn run(self: &Arc<Self>) -> Option<Aged<DiskHealth>> {
        let folder = Arc::clone(self);
        self.probe.run(move || Some(folder.inspect())).await
    }

    fn inspect(&self) -> DiskHealth {
        let (total, free) = statvfs(&self.path).map_or((0, 0), |stat| {
            (stat.f_blocks.saturating_mul(stat.f_frsize), stat.f_bavail.saturating_mul(stat.f_frsize))
        });
        DiskHealth {
            fault: self.check().err(),
            total,
            free,
            is_encrypted: self.lock.and_then(|(device, _)| is_encrypted(device)),
        }
    }

    fn check(&self) -> Result<(), String> {
        if !self.is_same_folder() {
            return Err(
                "is not the one that the server started with: it is unmounted, replaced or unreadable".to_owned()
            );
        }
        let name = |path: &Path| path.strip_prefix(&self.path).unwrap_or(path).display().to_string();
        let (file, key, expected) = &self.identity;
        let bytes = fs::read(file).map_err(|error| format!("has no readable {}: {error}", name(file)))?;
        if !serde_json::from_slice::<Value>(&bytes).is_ok_and(|identity| identity[key] == *expected) {
            return Err(format!("has a {} that is damaged or belongs to another server", name(file)));
        }
        self.write().map_err(|error| format!("takes no write: {error}"))?;
        self.parts.iter().try_for_each(|part| {
            access(part, Access::WRITE_OK).map_err(|error| format!("has no writable '{}': {error}", name(part)))
        })
    }

    fn write(&self) -> io::Result<()> {
        access(&self.path, Access::WRITE_OK)?;
        let stat = statvfs(&self.path)?;
        if stat.f_files > 0 && stat.f_favail == 0 {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "its file system has no free inodes"));
        }
        write_probe(&self.path)
    }
}

/// Writes a few bytes durably into a folder. Blocks.
///
/// # Errors
/// Fails if the folder takes no write.
pub fn write_probe(folder: &Path) -> io::Result<()> {
    let mut file =
        File::options().write(true).create(true).truncate(true).mode(0o600).open(folder.join(WRITE_PROBE))?;
    file.write_all(b"Microtome rewrites this file to check the disk.\n")?;
    file.sync_data()
}

fn device_and_inode(folder: &Path) -> Option<(u64, u64)> {
    fs::metadata(folder.join(LOCK)).ok().map(|lock| (lock.dev(), lock.ino()))
}
