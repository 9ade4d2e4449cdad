//! A source that is a folder. No link below its root is followed, and nothing is opened for writing.

use microtome_client::transfer::folder_reading::{FileVersion, FolderEntry, IgnoreList, scan};
use microtome_server::mount_check::missing_mount;
use rustix::fs::{CWD, Mode, OFlags, fstatfs, openat};
use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    path::{Component, Path, PathBuf},
};

/// The file systems that lie on the machine's own disks, as `statfs` names them: ext4, XFS, btrfs, ZFS, F2FS, exFAT, tmpfs and
/// overlays. With any other, even closing a file may wait for a server.
const LOCAL_KINDS: [u32; 8] =
    [0xef53, 0x5846_5342, 0x9123_683e, 0x2fc1_2fc1, 0xf2f5_2010, 0x2011_bab0, 0x0102_1994, 0x794c_7630];

/// All methods block.
pub(crate) struct Folder {
    pub(super) root: PathBuf,
    /// The source's place in the root.
    pub(super) within: PathBuf,
}

impl Folder {
    pub(crate) fn path(&self) -> PathBuf {
        self.root.components().chain(self.within.components()).collect()
    }

    /// Goes name by name, because a folder may have been replaced by a link since the scan.
    pub(super) fn open(&self, path: &Path) -> io::Result<File> {
        // Opening a pipe would block.
        let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK | OFlags::NOCTTY;
        let mut open = openat(CWD, &self.root, flags | OFlags::DIRECTORY, Mode::empty())?;
        for name in self.within.components().chain(path.components()) {
            let Component::Normal(name) = name else { return Err(io::ErrorKind::InvalidInput.into()) };
            open = openat(&open, name, flags | OFlags::NOFOLLOW, Mode::empty()).map_err(|error| match error {
                rustix::io::Errno::LOOP => io::Error::new(io::ErrorKind::NotFound, "it lies behind a symbolic link"),
                other => other.into(),
            })?;
        }
        Ok(open.into())
    }

    pub(super) fn is_local(&self, path: &Path) -> io::Result<bool> {
        Ok(LOCAL_KINDS.contains(&(fstatfs(self.open(path)?)?.f_type as u32)))
    }

    pub(super) fn version(&self, path: &Path) -> io::Result<FileVersion> {
        Ok(FileVersion::of(path, &self.open(path)?.metadata()?))
    }

    /// Returns the version after the read.
    pub(super) fn read(&self, path: &Path, buf: &mut [u8], offset: u64) -> io::Result<FileVersion> {
        let file = self.open(path)?;
        file.read_exact_at(buf, offset)?;
        Ok(FileVersion::of(path, &file.metadata()?))
    }

    pub(super) fn list(&self, folder: &Path) -> io::Result<Vec<FolderEntry>> {
        self.open(folder)?;
        Ok(scan(&self.path().join(folder), &IgnoreList::new(&[]), false))
    }

    /// Fails if it cannot be a source now.
    pub(super) fn is_empty(&self, data_folders: &[PathBuf]) -> io::Result<bool> {
        if let Some(missing) = missing_mount(&self.path()) {
            return Err(io::Error::other(format!("{} is not mounted", missing.mount_point.display())));
        }
        self.open(Path::new(""))?;
        let path = self.path().canonicalize()?;
        let is_hidden = |within: &Path| within.iter().any(|name| name.as_encoded_bytes().starts_with(b"."));
        for data in data_folders {
            if path.starts_with(data) || data.strip_prefix(&path).is_ok_and(|within| !is_hidden(within)) {
                return Err(io::Error::other(format!(
                    "it overlaps the node's data folder {}, whose files it would give away",
                    data.display()
                )));
            }
        }
        Ok(path.read_dir()?.next().transpose()?.is_none())
    }
}
