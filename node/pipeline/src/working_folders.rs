//! Measures, lists and deletes a program's working folders. They may contain unreadable folders, symlinks to anywhere,
//! and nesting beyond `PATH_MAX`.
//!
//! All access is relative to open folders, because the program could replace a path component with a symlink at any
//! time.

use rustix::{
    fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags, Stat, fstat, openat, renameat, statat, unlinkat},
    io::Errno,
};
use std::{
    collections::HashSet,
    ffi::{CString, OsStr},
    fs::{self, Permissions},
    io,
    os::{
        fd::{AsFd, AsRawFd as _, OwnedFd},
        unix::{ffi::OsStrExt as _, fs::PermissionsExt as _},
    },
    path::{Path, PathBuf},
};

/// Maximum nesting depth of a program's folders.
pub(crate) const DEPTH_MAX: usize = 100;
/// Minimum size charged per file, because inodes can run out too.
const FILE_MIN: u64 = 4096;

/// Disk usage of a set of folders.
#[derive(Debug, Default)]
pub(crate) struct TreeUsage {
    /// Bytes on the disk.
    pub(crate) bytes: u64,
    /// Whether nesting exceeds [`DEPTH_MAX`]. If so, the total is incomplete.
    pub(crate) is_too_deep: bool,
    /// Device and inode of hard-linked files, which count only once.
    seen: HashSet<(u64, u64)>,
}

impl TreeUsage {
    /// Adds everything below `folder`. Ignores files that are deleted meanwhile.
    pub(crate) fn add(&mut self, folder: &Path) -> io::Result<()> {
        self.walk(&top(folder)?, 0);
        Ok(())
    }

    /// Adds a file that is open but unlinked.
    pub(crate) fn add_file(&mut self, device: u64, inode: u64, size: u64) {
        if self.seen.insert((device, inode)) {
            self.bytes += size;
        }
    }

    fn walk(&mut self, folder: &impl AsFd, depth: usize) {
        for (name, stat) in read_entries(folder) {
            let blocks = u64::try_from(stat.st_blocks).unwrap_or_default() * 512;
            let is_folder = FileType::from_raw_mode(stat.st_mode) == FileType::Directory;
            if is_folder || stat.st_nlink == 1 || self.seen.insert((stat.st_dev, stat.st_ino)) {
                self.bytes += blocks.max(FILE_MIN);
            }
            if is_folder {
                match open(folder, &name) {
                    _ if depth == DEPTH_MAX => self.is_too_deep = true,
                    Ok(folder) => self.walk(&folder, depth + 1),
                    Err(_) => {}
                }
            }
        }
    }
}

/// A file written by a program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrittenFile {
    /// Path relative to the listed folder.
    pub path: PathBuf,
    /// Size in bytes.
    pub size: u64,
}

/// Lists the regular files below a folder, sorted by path. Call this only after the program has exited.
///
/// Skips symlinks, sockets and pipes, so that opening a listed file yields only data that the program wrote.
///
/// # Errors
/// Fails if the folder cannot be read or a name is not UTF-8.
pub fn list_written_files(folder: &Path) -> io::Result<Vec<WrittenFile>> {
    let mut found = Vec::new();
    let mut waiting = vec![(top(folder)?, PathBuf::new())];
    while let Some((open_folder, path)) = waiting.pop() {
        for (name, stat) in read_entries(&open_folder) {
            let path = path.join(OsStr::from_bytes(name.as_bytes()));
            match FileType::from_raw_mode(stat.st_mode) {
                FileType::Directory => waiting.push((open(&open_folder, &name)?, path)),
                FileType::RegularFile if path.to_str().is_none() => {
                    return Err(io::Error::other(format!("'{}': its name is not UTF-8", path.display())));
                }
                FileType::RegularFile => {
                    found.push(WrittenFile { path, size: u64::try_from(stat.st_size).unwrap_or_default() });
                }
                _ => {}
            }
        }
    }
    found.sort_unstable_by(|one, other| one.path.cmp(&other.path));
    Ok(found)
}

/// Deletes a program's working folder, if it exists.
///
/// # Errors
/// Fails if an entry cannot be deleted.
pub fn remove_tree(folder: &Path) -> io::Result<()> {
    let top = match top(folder) {
        Ok(top) => top,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    };
    // Move subfolders to the top level before emptying them, which avoids deep recursion.
    let mut waiting = flatten_into(&top, &top, &mut 0)?;
    let mut moved = 0;
    while let Some(name) = waiting.pop() {
        waiting.append(&mut flatten_into(&open(&top, &name)?, &top, &mut moved)?);
        unlinkat(&top, &name, AtFlags::REMOVEDIR)?;
    }
    fs::remove_dir(folder)
}

/// Deletes the files in a folder and moves its subfolders to `top`. Returns their new names.
fn flatten_into(folder: &OwnedFd, top: &OwnedFd, moved: &mut u64) -> io::Result<Vec<CString>> {
    let mut folders = Vec::new();
    for (name, stat) in read_entries(folder) {
        if FileType::from_raw_mode(stat.st_mode) != FileType::Directory {
            unlinkat(folder, &name, AtFlags::empty())?;
            continue;
        }
        // Most folders are empty.
        if unlinkat(folder, &name, AtFlags::REMOVEDIR).is_ok() {
            continue;
        }
        if folder.as_raw_fd() == top.as_raw_fd() {
            folders.push(name);
            continue;
        }
        // Moving a folder requires write permission on it, which `open` grants.
        open(folder, &name)?;
        folders.push(loop {
            *moved += 1;
            let new = CString::new(format!(".moved-{moved}"))?;
            match renameat(folder, &name, top, &new) {
                Ok(()) => break new,
                Err(Errno::NOTEMPTY | Errno::EXIST | Errno::NOTDIR) => {}
                Err(error) => return Err(error.into()),
            }
        });
    }
    Ok(folders)
}

/// Returns the names and metadata of a folder's entries, without following symlinks.
fn read_entries(folder: &impl AsFd) -> Vec<(CString, Stat)> {
    let names = Dir::read_from(folder).into_iter().flatten().flatten();
    let names = names.map(|entry| entry.file_name().to_owned()).filter(|name| !matches!(name.to_bytes(), b"." | b".."));
    names.filter_map(|name| statat(folder, &name, AtFlags::SYMLINK_NOFOLLOW).ok().map(|stat| (name, stat))).collect()
}

/// Flags that open a folder without following symlinks.
const FOLDER: OFlags = OFlags::DIRECTORY.union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

fn top(folder: &Path) -> io::Result<OwnedFd> {
    force_open(&openat(CWD, folder, FOLDER | OFlags::PATH, Mode::empty())?)
}

fn open(folder: &impl AsFd, name: &CString) -> io::Result<OwnedFd> {
    force_open(&openat(folder, name, FOLDER | OFlags::PATH, Mode::empty())?)
}

/// Opens a folder for reading, restoring the owner's permissions if necessary.
fn force_open(found: &OwnedFd) -> io::Result<OwnedFd> {
    let mode = fstat(found)?.st_mode;
    if mode & 0o700 != 0o700 {
        fs::set_permissions(format!("/proc/self/fd/{}", found.as_raw_fd()), Permissions::from_mode(mode | 0o700))?;
    }
    Ok(openat(found, c".", FOLDER | OFlags::RDONLY, Mode::empty())?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs::create_dir, os::unix::fs::symlink};

    #[test]
    fn files_are_listed_and_measured_without_following_symlinks() {
        let dir = tempfile::tempdir().unwrap();
        let top = dir.path().join("work");
        fs::create_dir_all(top.join("locked/in")).unwrap();
        fs::write(top.join("locked/in/file"), [1; 100_000]).unwrap();
        fs::hard_link(top.join("locked/in/file"), top.join("again")).unwrap();
        symlink("/", top.join("everything")).unwrap();
        fs::set_permissions(top.join("locked"), Permissions::from_mode(0o000)).unwrap();

        let mut used = TreeUsage::default();
        used.add(&top).unwrap();
        assert!((100_000..150_000).contains(&used.bytes) && !used.is_too_deep, "{used:?}");
        let left = list_written_files(&top).unwrap();
        let paths: Vec<_> = left.iter().map(|left| (left.path.to_str().unwrap(), left.size)).collect();
        assert_eq!(paths, [("again", 100_000), ("locked/in/file", 100_000)]);

        remove_tree(&top).unwrap();
        assert!(!top.exists() && Path::new("/proc").exists());
        remove_tree(&top).unwrap();
    }

    #[test]
    fn nesting_may_exceed_the_maximum_path_length() {
        let dir = tempfile::tempdir().unwrap();
        let top = dir.path().join("work");
        create_dir(&top).unwrap();
        create_dir(top.join(".moved-3")).unwrap();
        fs::write(top.join(".moved-3/file"), "in the way").unwrap();
        let mut at = super::top(&top).unwrap();
        for _ in 0..5000 {
            rustix::fs::mkdirat(&at, c"d", Mode::from_raw_mode(0o500)).unwrap();
            let lower = open(&at, &c"d".to_owned()).unwrap();
            at = lower;
        }
        let mut used = TreeUsage::default();
        used.add(&top).unwrap();
        assert!(used.is_too_deep);
        remove_tree(&top).unwrap();
        assert!(!top.exists());
    }
}
