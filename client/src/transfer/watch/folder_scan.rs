//! Scans a watched folder and identifies versions of its files.

use crate::{
    local_fs::{changed_ns, file_id, modified_ns},
    transfer::{Observer, ignore_rules::IgnoreList},
};
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, Metadata},
    path::{Path, PathBuf},
};

/// Identifies one version of a file.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct FileVersion {
    pub(super) inode: u64,
    pub(super) size: u64,
    /// Nanoseconds since 1970.
    pub(super) modified: i64,
    /// The time of the last status change (ctime), which programs cannot set. 0 in the logs of earlier releases.
    #[serde(default)]
    pub(super) changed: i64,
}

impl FileVersion {
    pub(super) fn of(path: &Path, metadata: &Metadata) -> Self {
        Self {
            inode: file_id(path, metadata).inode,
            size: metadata.len(),
            modified: modified_ns(metadata),
            changed: changed_ns(metadata),
        }
    }

    /// Returns what stays the same if the file is renamed, but also if it is overwritten and given its old date.
    pub(super) fn without_change_time(&self) -> Self {
        Self { changed: 0, ..*self }
    }
}

/// Returns the non-empty regular files that are not ignored, sorted by relative path. Unreadable folders are left for
/// the next scan.
pub(super) fn find_files(folder: &Path, ignored: &IgnoreList, observer: &dyn Observer) -> Vec<(PathBuf, FileVersion)> {
    let mut found = Vec::new();
    let mut folders = vec![PathBuf::new()];
    while let Some(relative) = folders.pop() {
        let entries = match fs::read_dir(folder.join(&relative)) {
            Ok(entries) => entries,
            Err(error) => {
                observer.note(&format!("{}: {error}", folder.join(&relative).display()));
                continue;
            }
        };
        for entry in entries.flatten() {
            let path = relative.join(entry.file_name());
            if ignored.contains(&path) {
                continue;
            }
            // On NTFS, the entry of a file that is being written has an outdated size.
            match entry.path().symlink_metadata() {
                Ok(metadata) if metadata.is_dir() => folders.push(path),
                Ok(metadata) if metadata.is_file() && metadata.len() > 0 => {
                    found.push((path, FileVersion::of(&entry.path(), &metadata)));
                }
                // A link, a device, an empty file, or a file deleted during the scan.
                _ => {}
            }
        }
    }
    found.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    found
}
