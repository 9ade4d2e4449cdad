//! Scans a folder and identifies versions of its files.

use crate::{
    local_fs::{changed_ns, file_id, modified_ns},
    transfer::{ignore_rules::IgnoreList, observer::Observer},
};
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, Metadata},
    io,
    path::{Path, PathBuf},
};

pub const IGNORED: &str = "hidden or unfinished files and folders";
pub const LINKS: &str = "symbolic links (--follow-links stores what they lead to)";
const SPECIAL: &str = "devices, sockets and pipes";

/// Identifies one version of a file.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FileVersion {
    pub inode: u64,
    pub size: u64,
    /// Nanoseconds since 1970.
    pub modified: i64,
    /// The time of the last status change (ctime), which programs cannot set. 0 in the logs of earlier releases.
    #[serde(default)]
    pub changed: i64,
}

impl FileVersion {
    pub fn of(path: &Path, metadata: &Metadata) -> Self {
        Self {
            inode: file_id(path, metadata).inode,
            size: metadata.len(),
            modified: modified_ns(metadata),
            changed: changed_ns(metadata),
        }
    }

    /// Returns what stays the same if the file is renamed, but also if it is overwritten and given its old date.
    pub(crate) fn without_change_time(&self) -> Self {
        Self { changed: 0, ..*self }
    }
}

/// Returns the non-empty regular files that are not ignored, sorted by relative path. Unreadable folders are left for
/// the next scan.
pub(crate) fn find_files(folder: &Path, ignored: &IgnoreList, observer: &dyn Observer) -> Vec<(PathBuf, FileVersion)> {
    let mut found = Vec::new();
    for entry in scan(folder, ignored, false) {
        match entry {
            FolderEntry::File(path, version) if version.size > 0 => found.push((path, version)),
            FolderEntry::Failed(path, error) => observer.note(&format!("{}: {error}", folder.join(path).display())),
            FolderEntry::File(..) | FolderEntry::Skipped(..) => {}
        }
    }
    found
}

/// A result of scanning a folder.
#[derive(Debug)]
pub enum FolderEntry {
    /// The path is relative.
    File(PathBuf, FileVersion),
    Failed(PathBuf, io::Error),
    Skipped(PathBuf, &'static str),
}

/// Says why a relative path is left out, if it is.
pub type Objection<'a> = &'a dyn Fn(&Path) -> Option<&'static str>;

/// Scans a folder recursively. Files are sorted by path.
pub fn scan(root: &Path, ignored: &IgnoreList, follow_links: bool) -> Vec<FolderEntry> {
    let to_links: Option<Objection<'_>> = if follow_links { Some(&|_| None) } else { None };
    scan_with(root, &|path| ignored.contains(path).then_some(IGNORED), to_links)
}

/// Like [`scan`]. It follows links only if `to_links` is given, and has no objection.
pub fn scan_with(root: &Path, to_paths: Objection<'_>, to_links: Option<Objection<'_>>) -> Vec<FolderEntry> {
    let follow_links = to_links.is_some();
    let (mut found, mut results) = (Vec::new(), Vec::new());
    // Each folder carries its ancestors, to detect symbolic link cycles.
    let mut folders = vec![(PathBuf::new(), Vec::new())];
    while let Some((relative, mut ancestors)) = folders.pop() {
        let folder = root.join(&relative);
        let entries = match fs::read_dir(&folder) {
            Ok(entries) => entries,
            Err(error) => {
                results.push(FolderEntry::Failed(relative, error));
                continue;
            }
        };
        if follow_links && let Ok(metadata) = fs::metadata(&folder) {
            ancestors.push(file_id(&folder, &metadata));
        }
        for entry in entries {
            let entry = match entry {
                Ok(entry) => entry,
                Err(error) => {
                    results.push(FolderEntry::Failed(relative.clone(), error));
                    break;
                }
            };
            let path = relative.join(entry.file_name());
            if let Some(reason) = to_paths(&path) {
                results.push(FolderEntry::Skipped(path, reason));
                continue;
            }
            // On NTFS, the entry of a file that is being written has an outdated size.
            let metadata = if cfg!(windows) { entry.path().symlink_metadata() } else { entry.metadata() };
            let metadata = match metadata {
                Ok(metadata) if metadata.is_symlink() => {
                    if let Some(reason) = to_links.map_or(Some(LINKS), |objection| objection(&path)) {
                        results.push(FolderEntry::Skipped(path, reason));
                        continue;
                    }
                    fs::metadata(root.join(&path))
                }
                metadata => metadata,
            };
            match metadata {
                Ok(metadata) if metadata.is_dir() => {
                    if !ancestors.contains(&file_id(&root.join(&path), &metadata)) {
                        folders.push((path, ancestors.clone()));
                    }
                }
                Ok(metadata) if metadata.is_file() => found.push((path, FileVersion::of(&entry.path(), &metadata))),
                Ok(_) => results.push(FolderEntry::Skipped(path, SPECIAL)),
                // Deleted during the scan.
                Err(error) if error.kind() == io::ErrorKind::NotFound && !follow_links => {}
                Err(error) => results.push(FolderEntry::Failed(path, error)),
            }
        }
    }
    found.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    results.extend(found.into_iter().map(|(path, version)| FolderEntry::File(path, version)));
    results
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn all_files_are_found_and_links_are_followed_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::create_dir_all(path("a/b")).unwrap();
        for name in ["z.svs", "a/b/c d.svs", "a/.hidden", "a/x.part"] {
            fs::write(path(name), "1").unwrap();
        }
        fs::write(path("a/empty"), "").unwrap();
        symlink("..", path("a/up")).unwrap();
        symlink("z.svs", path("link.svs")).unwrap();
        let find = |follow| {
            let found = scan(folder.path(), &IgnoreList::new(&[]), follow);
            let name = |entry: &FolderEntry| match entry {
                FolderEntry::File(path, _) => Some(path.to_str().unwrap().to_owned()),
                _ => None,
            };
            let names: Vec<_> = found.iter().filter_map(name).collect();
            let count = |wanted: &str| {
                found.iter().filter(|entry| matches!(entry, FolderEntry::Skipped(_, why) if *why == wanted)).count()
            };
            (names, count(IGNORED), count(LINKS))
        };
        let plain = ["a/b/c d.svs", "a/empty", "z.svs"].map(str::to_owned);
        assert_eq!(find(false), (plain.to_vec(), 2, 2));
        let followed = ["a/b/c d.svs", "a/empty", "link.svs", "z.svs"].map(str::to_owned);
        assert_eq!(find(true), (followed.to_vec(), 2, 0));
    }
}
