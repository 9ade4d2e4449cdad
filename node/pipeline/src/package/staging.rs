//! The temporary folder, next to the destination, into which a package is unpacked.
//!
//! Symlinks are created last, after all their targets have been checked, so nothing is ever written through one.

use super::{PackageError, UnpackLimits, path_validation};
use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs::{self, File},
    io::{ErrorKind, Read, Write as _},
    os::unix::fs::{OpenOptionsExt as _, symlink},
    path::{Path, PathBuf},
};

/// Metadata folder that macOS adds to archives.
const MACOS_METADATA: &str = "__MACOSX";

#[derive(Debug, Clone, PartialEq, Eq)]
enum Entry {
    Folder,
    File,
    Link(String),
}

pub(super) struct Staging<'a> {
    folder: PathBuf,
    limits: &'a UnpackLimits,
    /// Size of the archive in bytes.
    len: u64,
    bytes: u64,
    entries: BTreeMap<String, Entry>,
}

impl Drop for Staging<'_> {
    fn drop(&mut self) {
        match fs::remove_dir_all(&self.folder) {
            // Already renamed to the destination.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => {
                tracing::warn!(folder = %self.folder.display(), %error, "cannot delete a package's staging folder");
            }
            Ok(()) => {}
        }
    }
}

impl<'a> Staging<'a> {
    pub(super) fn create(into: &Path, limits: &'a UnpackLimits, len: u64) -> Result<Self, PackageError> {
        let mut name: OsString = into.file_name().unwrap_or_default().to_owned();
        name.push(".unpacking");
        let folder = into.with_file_name(name);
        match fs::remove_dir_all(&folder) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(PackageError::io(&folder)(error)),
            _ => {}
        }
        fs::create_dir(&folder).map_err(PackageError::io(&folder))?;
        Ok(Self { folder, limits, len, bytes: 0, entries: BTreeMap::new() })
    }

    pub(super) fn limits(&self) -> &'a UnpackLimits {
        self.limits
    }

    /// Checks the unpacked size so far against the limits.
    pub(super) fn check(&self, bytes: u64) -> Result<(), PackageError> {
        self.limits.check(bytes, self.len)
    }

    /// Creates a folder. An archive may list it more than once.
    pub(super) fn folder(&mut self, name: &[u8]) -> Result<(), PackageError> {
        let Some(path) = self.path(name)? else { return Ok(()) };
        self.create_folders(&path, &path)
    }

    /// Writes a file and returns its size, or `None` if it is ignored.
    pub(super) fn file(&mut self, name: &[u8], mode: u32, mut bytes: impl Read) -> Result<Option<u64>, PackageError> {
        let display_name = String::from_utf8_lossy(name).into_owned();
        if mode & 0o6000 != 0 {
            return Err(PackageError::entry(&display_name, "it has the setuid or setgid bit set"));
        }
        let Some(path) = self.new_path(name, Entry::File)? else { return Ok(None) };
        let on_disk = self.folder.join(&path);
        let mode = if mode & 0o111 == 0 { 0o644 } else { 0o755 };
        let file = File::options().write(true).create_new(true).mode(mode).open(&on_disk);
        let mut file = file.map_err(PackageError::io(&on_disk))?;
        let (mut piece, mut len) = (vec![0; 128 << 10], 0_u64);
        loop {
            let read = bytes.read(&mut piece).map_err(|error| {
                PackageError::entry(&display_name, format!("{error}: the package is damaged or truncated"))
            })?;
            let Some(read @ [_, ..]) = piece.get(..read) else { return Ok(Some(len)) };
            len += read.len() as u64;
            self.bytes += read.len() as u64;
            self.check(self.bytes)?;
            file.write_all(read).map_err(PackageError::io(&on_disk))?;
        }
    }

    /// Records a symlink, to be created later.
    pub(super) fn symlink(&mut self, name: &[u8], target: &[u8]) -> Result<(), PackageError> {
        let display_name = String::from_utf8_lossy(name).into_owned();
        let target = String::from_utf8(target.to_owned()).ok().filter(|target| !target.contains('\0'));
        let target = target.ok_or_else(|| PackageError::entry(&display_name, "its link target is not a valid path"))?;
        self.new_path(name, Entry::Link(target)).map(drop)
    }

    pub(super) fn hard_link(&mut self, name: &[u8], target: &[u8]) -> Result<(), PackageError> {
        let display_name = String::from_utf8_lossy(name).into_owned();
        let target = path_validation::path(target, self.limits.depth)
            .map_err(|reason| PackageError::entry(&display_name, reason))?;
        if self.entries.get(&target) != Some(&Entry::File) {
            let reason = format!("it is a hard link to '{target}', but no such file comes before it");
            return Err(PackageError::entry(&display_name, reason));
        }
        let Some(path) = self.new_path(name, Entry::File)? else { return Ok(()) };
        let (from, to) = (self.folder.join(&target), self.folder.join(&path));
        fs::hard_link(&from, &to).map_err(PackageError::io(&to))
    }

    /// Creates the symlinks and returns the package root. If a single folder wraps all entries, that is the root.
    pub(super) fn create_symlinks(&self) -> Result<PathBuf, PackageError> {
        let mut tops = self.entries.iter().filter(|(path, _)| !path.contains('/'));
        let top = match (tops.next(), tops.next()) {
            (Some((top, Entry::Folder)), None) => top,
            _ => "",
        };
        let target = |path: &str| match self.entries.get(path) {
            Some(Entry::Link(target)) => Some(target.as_str()),
            _ => None,
        };
        for (path, entry) in &self.entries {
            let Entry::Link(to) = entry else { continue };
            path_validation::follow(path, to, top, target).map_err(|reason| PackageError::entry(path, reason))?;
        }
        for (path, entry) in &self.entries {
            let Entry::Link(to) = entry else { continue };
            let on_disk = self.folder.join(path);
            symlink(to, &on_disk).map_err(PackageError::io(&on_disk))?;
        }
        Ok(self.folder.join(top))
    }

    /// Syncs the package and renames it to its destination.
    pub(super) fn publish(&self, root: &Path, into: &Path) -> Result<(), PackageError> {
        // One `syncfs` instead of thousands of `fsync` calls.
        let all = File::open(root).map_err(PackageError::io(root))?;
        rustix::fs::syncfs(all).map_err(|error| PackageError::io(root)(error.into()))?;
        fs::rename(root, into).map_err(PackageError::io(into))?;
        let beside = into.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        File::open(beside).and_then(|folder| folder.sync_all()).map_err(PackageError::io(beside))
    }

    /// Returns an entry's path, or `None` if it is ignored.
    fn path(&self, name: &[u8]) -> Result<Option<String>, PackageError> {
        let path = path_validation::path(name, self.limits.depth);
        let path = path.map_err(|reason| PackageError::entry(&String::from_utf8_lossy(name), reason))?;
        let is_ignored = path.is_empty() || path.split('/').next() == Some(MACOS_METADATA);
        Ok(Some(path).filter(|_| !is_ignored))
    }

    /// Registers a new entry and creates its parent folders. Rejects duplicates.
    fn new_path(&mut self, name: &[u8], entry: Entry) -> Result<Option<String>, PackageError> {
        let Some(path) = self.path(name)? else { return Ok(None) };
        if let Some((parent, _)) = path.rsplit_once('/') {
            self.create_folders(parent, &path)?;
        }
        if self.entries.contains_key(&path) {
            return Err(PackageError::entry(&path, "it is in the package twice"));
        }
        self.add(path.clone(), entry)?;
        Ok(Some(path))
    }

    /// Creates the folder `path` and its ancestors. Errors are reported for `entry`.
    fn create_folders(&mut self, path: &str, entry: &str) -> Result<(), PackageError> {
        let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
        for folder in ends.filter_map(|end| path.get(..end)) {
            match self.entries.get(folder) {
                Some(Entry::Folder) => {}
                Some(_) => {
                    return Err(PackageError::entry(entry, format!("'{folder}' is not a folder")));
                }
                None => {
                    self.add(folder.to_owned(), Entry::Folder)?;
                    let on_disk = self.folder.join(folder);
                    fs::create_dir(&on_disk).map_err(PackageError::io(&on_disk))?;
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, path: String, entry: Entry) -> Result<(), PackageError> {
        if self.entries.len() as u64 >= self.limits.entries {
            let max = self.limits.entries;
            return Err(PackageError::entry(&path, format!("the package has more than {max} files and folders")));
        }
        self.entries.insert(path, entry);
        Ok(())
    }
}
