//! A folder with one subfolder for each cached database or layer.
//!
//! What is cached gets its name only when it is durable. All of it can be fetched again.

use crate::spawn_helpers::blocking;
use microtome_pipeline::remove_tree;
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::sync::RwLock;

/// An entry that has not been used for this long is removed.
pub(super) const UNUSED_TTL: Duration = Duration::from_secs(7 * 86_400);

pub(super) struct CacheFolder {
    root: PathBuf,
    locks: Mutex<HashMap<String, Arc<RwLock<()>>>>,
}

impl CacheFolder {
    pub(super) fn new(root: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&root)?;
        Ok(Self { root, locks: Mutex::default() })
    }

    /// Returns an entry's folder and lock. Readers of the lock use the folder, and a writer fills or removes it.
    pub(super) fn entry(&self, name: &str) -> (PathBuf, Arc<RwLock<()>>) {
        let file_name = percent_encoding::utf8_percent_encode(name, percent_encoding::NON_ALPHANUMERIC).to_string();
        (self.root.join(file_name), Arc::clone(self.locks.lock().entry(name.to_owned()).or_default()))
    }

    /// Returns the names of the entries, each with the time since its last use. Blocks.
    pub(super) fn entries(&self) -> Vec<(String, Duration)> {
        let named = |entry: fs::DirEntry| {
            let name =
                percent_encoding::percent_decode_str(entry.file_name().to_str()?).decode_utf8().ok()?.into_owned();
            Some((name, entry.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default()))
        };
        fs::read_dir(&self.root).into_iter().flatten().flatten().filter_map(named).collect()
    }
}

/// Creates an entry's folder if necessary, and records its use. Blocks.
pub(super) fn mark_used(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    fs::File::open(folder)?.set_modified(SystemTime::now())
}

pub(super) async fn remove(folder: PathBuf) {
    let path = folder.clone();
    if let Err(error) = blocking(move || remove_tree(&path)).await {
        tracing::warn!(%error, folder = %folder.display(), "cannot remove an unused folder of the cache");
    }
}
