//! A source that is a folder. Nothing is opened for writing, and no link leads out of its root.

use super::rules::Rules;
use microtome_client::transfer::folder_reading::{FileVersion, FolderEntry, IgnoreList, Objection, scan_with};
use microtome_data_folders::mount_check::missing_mount;
use rustix::fs::{CWD, Mode, OFlags, fstatfs, openat};
use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    path::{Component, Path, PathBuf},
    sync::LazyLock,
};

/// The file systems that lie on the machine's own disks, as `statfs` names them: ext4, XFS, btrfs, ZFS, F2FS, exFAT, tmpfs and
/// overlays. With any other, even closing a file may wait for a server.
const LOCAL_KINDS: [u32; 8] =
    [0xef53, 0x5846_5342, 0x9123_683e, 0x2fc1_2fc1, 0xf2f5_2010, 0x2011_bab0, 0x0102_1994, 0x794c_7630];

pub(crate) const LEADS_OUTSIDE: &str = "links that lead out of the root: serve a folder that holds their targets too";
pub(crate) const LEADS_NOWHERE: &str = "links that lead nowhere";
pub(crate) const LEADS_TO_PRIVATE: &str = "links that lead to hidden files, snapshots or the server's own data";

/// Where links may lead.
pub(crate) struct LinkBounds {
    /// The widest root that holds the source.
    pub(crate) root: PathBuf,
    pub(crate) data_folders: Vec<PathBuf>,
}

impl LinkBounds {
    /// Returns the root and the target within it, both free of links.
    fn resolve(&self, path: &Path) -> io::Result<Result<(PathBuf, PathBuf), &'static str>> {
        static IGNORED: LazyLock<IgnoreList> = LazyLock::new(|| IgnoreList::new(&[]));
        let root = self.root.canonicalize()?;
        let target = path.canonicalize()?;
        let Ok(within) = target.strip_prefix(&root) else { return Ok(Err(LEADS_OUTSIDE)) };
        // A root may lie beside the servers' folders, in the folder that holds them.
        let surrounds_root = |data: &Path| root != data && root.starts_with(data);
        let is_data = self.data_folders.iter().any(|data| target.starts_with(data) && !surrounds_root(data));
        if is_data || within.ancestors().any(|part| IGNORED.contains(part)) {
            return Ok(Err(LEADS_TO_PRIVATE));
        }
        let within = within.to_owned();
        Ok(Ok((root, within)))
    }
}

/// All methods block.
pub(crate) struct Folder {
    pub(super) root: PathBuf,
    /// The source's place in the root.
    pub(super) within: PathBuf,
    /// Set if links are followed.
    pub(super) links: Option<LinkBounds>,
}

impl Folder {
    pub(crate) fn path(&self) -> PathBuf {
        self.root.components().chain(self.within.components()).collect()
    }

    pub(super) fn open(&self, path: &Path) -> io::Result<File> {
        let Some(links) = &self.links else { return Self::open_below(&self.root, &self.within.join(path)) };
        let resolved = links.resolve(&self.path().join(path))?;
        let (root, target) = resolved.map_err(|reason| io::Error::new(io::ErrorKind::NotFound, reason))?;
        Self::open_below(&root, &target)
    }

    /// Goes name by name, because a folder may have been replaced by a link since it was looked at.
    fn open_below(root: &Path, path: &Path) -> io::Result<File> {
        // Opening a pipe would block.
        let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK | OFlags::NOCTTY;
        let mut open = openat(CWD, root, flags | OFlags::DIRECTORY, Mode::empty())?;
        for name in path.components() {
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

    pub(super) fn list(&self, folder: &Path, rules: &Rules) -> io::Result<Vec<FolderEntry>> {
        self.open(folder)?;
        let start = self.path().join(folder);
        let is_whole = folder == Path::new("");
        let to_paths = |path: &Path| if is_whole { rules.objection(path) } else { rules.objection(&folder.join(path)) };
        let Some(links) = &self.links else { return Ok(scan_with(&start, &to_paths, None)) };
        let to_links: Objection<'_> = &|path| match links.resolve(&start.join(path)) {
            Ok(resolved) => resolved.err(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Some(LEADS_NOWHERE),
            // The scan meets the error too, and names it.
            Err(_) => None,
        };
        Ok(scan_with(&start, &to_paths, Some(to_links)))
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
