//! Tries data folders side by side before they are opened, so that one that hangs keeps no other from being used.

use super::{
    blobs::FILE,
    disk::{DataLayout, direct, latency::HANG},
};
use microtome_data_folders::mount_check::resolve;
use microtome_incoming_http::health::write_probe;
use std::{
    collections::BTreeMap,
    fs, iter,
    path::{Path, PathBuf},
    sync::mpsc,
    thread,
    time::Instant,
};

/// Opening a folder takes a read for each replica. A disk that cannot do this many in time would need hours.
const READS: usize = 20;

/// Resolved paths, in the order of the configuration.
#[derive(Debug, Default)]
pub(crate) struct RollCall {
    pub(crate) answering: Vec<PathBuf>,
    pub(crate) silent: Vec<PathBuf>,
}

impl RollCall {
    /// Those in `known` are not tried again. Blocks.
    pub(crate) fn of(folders: &[PathBuf], known: &Self) -> Self {
        let mut found = Self::default();
        let unknown =
            |folders: &[PathBuf]| -> Vec<_> { folders.iter().filter(|folder| !known.has(folder)).cloned().collect() };
        let paths: BTreeMap<_, _> =
            ask_each(&unknown(folders), |folder| resolve(folder).unwrap_or_else(|_| folder.to_owned())).collect();
        let resolved: Vec<_> = paths.values().cloned().collect();
        let answers: BTreeMap<_, _> = ask_each(&unknown(&resolved), exercise).collect();
        for folder in folders {
            let path = paths.get(folder).unwrap_or(folder).clone();
            if answers.contains_key(&path) || known.answering.contains(&path) {
                found.answering.push(path);
            } else {
                found.silent.push(path);
            }
        }
        found
    }

    /// Waits until there is a folder to start with. A new folder will not do, because a silent one may have the identity.
    pub(crate) fn for_start(folders: &[PathBuf], hanging: Vec<PathBuf>) -> Self {
        let found = Self::of(folders, &Self { answering: Vec::new(), silent: hanging });
        if found.silent.is_empty() || found.answering.iter().any(|folder| DataLayout::has_identity(folder)) {
            return found;
        }
        for folder in &found.silent {
            tracing::error!(
                "the data folder {} {SILENT}, and the node has no other to start with. It waits: see the kernel's log (dmesg)",
                folder.display()
            );
        }
        Self {
            answering: folders.iter().map(|folder| resolve(folder).unwrap_or_else(|_| folder.clone())).collect(),
            silent: Vec::new(),
        }
    }

    pub(crate) fn has(&self, folder: &PathBuf) -> bool {
        self.answering.contains(folder) || self.silent.contains(folder)
    }
}

/// Completes a sentence that begins with the folder.
pub(super) const SILENT: &str = "hangs or is very slow";

/// Returns the answers as they come, without those that take too long. Blocks.
pub(crate) fn ask_each<T: Send + 'static>(
    folders: &[PathBuf],
    ask: fn(&Path) -> T,
) -> impl Iterator<Item = (PathBuf, T)> + use<T> {
    let deadline = Instant::now() + HANG.get();
    let (sender, answers) = mpsc::channel();
    for folder in folders.iter().cloned() {
        let sender = sender.clone();
        thread::spawn(move || {
            let answer = ask(&folder);
            sender.send((folder, answer))
        });
    }
    iter::from_fn(move || answers.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok())
}

/// Only the time counts. Errors are reported when the folder is opened.
fn exercise(folder: &Path) {
    if !DataLayout::has_identity(folder) {
        // This waits like any write, but leaves nothing where a mount may be missing.
        let _ = fs::remove_dir(
            folder.ancestors().find(|path| path.exists()).unwrap_or(folder).join(".microtome-no-such-folder"),
        );
        return;
    }
    let Ok(layout) = DataLayout::existing(folder) else { return };
    let _ = write_probe(folder);
    for replica in fs::read_dir(layout.materials()).into_iter().flatten().flatten().take(READS) {
        direct::read_sample(&replica.path().join(FILE), 0);
    }
}
