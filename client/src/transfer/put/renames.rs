//! Recognises a file that was stored under another path, which has left the folder since.
//!
//! Equal bytes alone prove nothing: every run of a sequencer has the same small files, and old runs are deleted. So the user's
//! cache notes which file each key came from. For a key without such a note, the key itself says where the file lay.

use super::{existing_files::SpaceListing, upload_cache::cache_file};
use crate::transfer::{context::Context, folder_reading::FileVersion};
use microtome_proto::arrival::slide_path;
use serde::{Deserialize, Serialize};
use std::{
    collections::{HashMap, VecDeque},
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};
use unicode_normalization::UnicodeNormalization as _;

/// Of many files with the same bytes and time, only this many are considered for each new path.
const ALIKE_MAX: usize = 64;

/// A file or slide on this machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LocalFile {
    /// Absolute.
    pub(super) path: PathBuf,
    pub(super) version: FileVersion,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct KeyOrigin {
    key: String,
    file: LocalFile,
    blake3: String,
    parts: Vec<String>,
}

struct FormerPath {
    key: String,
    path: PathBuf,
    inode: Option<u64>,
}

/// A size, and the modification time if the cache knows it.
type Looks = (u64, Option<i64>);

#[derive(Default)]
pub(super) struct Renames {
    root: PathBuf,
    noted: HashMap<String, KeyOrigin>,
    parts: HashMap<Looks, Vec<String>>,
    /// By their looks and their hash.
    former: Mutex<HashMap<Looks, HashMap<String, VecDeque<FormerPath>>>>,
    log: Option<File>,
}

impl Renames {
    pub(super) fn load(context: &Context, space: &str, root: &Path, prefix: &str, listing: &SpaceListing) -> Self {
        let cache = cache_file(&format!("paths in {space} at {}", context.servers.join(",")));
        let text = cache.as_ref().and_then(|path| fs::read_to_string(path).ok()).unwrap_or_default();
        let origins = text.lines().filter_map(|line| serde_json::from_str::<KeyOrigin>(line).ok());
        let noted: HashMap<_, _> = origins.map(|origin| (origin.key.clone(), origin)).collect();
        let mut parts = HashMap::new();
        let mut former = HashMap::<_, HashMap<_, VecDeque<_>>>::new();
        let mut add = |looks: Looks, hash: String, path| {
            former.entry(looks).or_default().entry(hash).or_default().push_back(path);
        };
        for origin in noted.values() {
            let LocalFile { path, version } = origin.file.clone();
            let looks = (version.size, Some(version.modified));
            if !origin.parts.is_empty() {
                parts.insert(looks, origin.parts.clone());
            }
            add(looks, origin.blake3.clone(), FormerPath { key: origin.key.clone(), path, inode: Some(version.inode) });
        }
        // Without a prefix, the space's other files may be from any folder.
        for (key, stored) in listing.keyed().filter(|(key, _)| !prefix.is_empty() && !noted.contains_key(*key)) {
            let Some(relative) = key.strip_prefix(prefix) else { continue };
            let path =
                root.join(if stored.parts.is_empty() { relative } else { slide_path(relative).unwrap_or(relative) });
            if stored.is_own && stored.size > 0 && is_gone(&path) {
                add((stored.size, None), stored.hash.to_string(), FormerPath { key: key.clone(), path, inode: None });
            }
        }
        let log = cache.and_then(|path| File::options().create(true).append(true).open(path).ok());
        Self { root: root.to_owned(), noted, parts, former: Mutex::new(former), log }
    }

    /// Returns the parts with which a slide was stored, whatever its folder is called now.
    pub(super) fn parts_of(&self, slide: &LocalFile) -> Option<&[String]> {
        self.parts.get(&(slide.version.size, Some(slide.version.modified))).map(Vec::as_slice)
    }

    /// Whether it is worth hashing the file. `size` is that of its upload.
    pub(super) fn has_lookalike(&self, file: &LocalFile, size: u64) -> bool {
        let former = self.former.lock().unwrap_or_else(PoisonError::into_inner);
        looks_of(file, size).iter().any(|looks| former.contains_key(looks))
    }

    /// Whether a file of this name and size was stored by itself from a path that is gone.
    pub(super) fn was_stored_singly(&self, file: &LocalFile) -> bool {
        let former = self.former.lock().unwrap_or_else(PoisonError::into_inner);
        let alike = looks_of(file, file.version.size).into_iter().filter_map(|looks| former.get(&looks));
        alike
            .flat_map(HashMap::values)
            .flatten()
            .any(|old| old.path.file_name() == file.path.file_name() && self.has_become(old, file))
    }

    /// Returns a key that the file may have had. No key is returned twice.
    pub(super) fn take_former_key(&self, file: &LocalFile, size: u64, hash: &str) -> Option<String> {
        let mut former = self.former.lock().unwrap_or_else(PoisonError::into_inner);
        for looks in looks_of(file, size) {
            let Some(alike) = former.get_mut(&looks).and_then(|by_hash| by_hash.get_mut(hash)) else { continue };
            let possible = alike.iter().take(ALIKE_MAX).enumerate().filter(|(_, old)| self.has_become(old, file));
            let likeness = |old: &FormerPath| {
                (old.inode == Some(file.version.inode), old.path.file_name() == file.path.file_name())
            };
            if let Some((best, _)) = possible.max_by_key(|(_, old)| likeness(old)) {
                return alike.remove(best).map(|old| old.key);
            }
        }
        None
    }

    /// If the folder itself was renamed, the old path lies outside it.
    fn has_become(&self, old: &FormerPath, file: &LocalFile) -> bool {
        (old.path.starts_with(&self.root) || old.inode == Some(file.version.inode)) && is_gone(&old.path)
    }

    pub(super) fn note(&self, key: &str, file: &LocalFile, hash: blake3::Hash, parts: &[String]) {
        let origin =
            KeyOrigin { key: key.to_owned(), file: file.clone(), blake3: hash.to_string(), parts: parts.to_vec() };
        if self.noted.get(key) != Some(&origin)
            && let Some(mut log) = self.log.as_ref()
            && let Ok(line) = serde_json::to_string(&origin)
        {
            // Without the line, the key says where the file lay.
            let _ = log.write_all(format!("\n{line}").as_bytes());
        }
    }
}

const fn looks_of(file: &LocalFile, size: u64) -> [Looks; 2] {
    [(file.version.size, Some(file.version.modified)), (size, None)]
}

/// A path that cannot be examined is not gone. One that was made from a key may have another Unicode form on the disk.
pub(crate) fn is_gone(path: &Path) -> bool {
    let is_missing = |path: &Path| {
        path.symlink_metadata()
            .is_err_and(|error| matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory))
    };
    is_missing(path) && is_missing(Path::new(&path.to_string_lossy().nfd().to_string()))
}
