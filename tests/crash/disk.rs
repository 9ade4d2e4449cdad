//! Computes possible disk contents after a power failure from a server's I/O journal (`disk.c`).
//!
//! The model is the worst behaviour that servers must tolerate from a file system:
//! - Writes before a successful sync of the file are durable. Each later write may be kept, lost or torn by sector.
//! - A directory entry is durable after a sync of its folder, not of the file. Later entries may be lost, but each
//!   folder persists them in order.
//! - A rename is atomic across both folders and durable after a sync of the target folder.
//! - Writes before a failed sync may be lost even if a later sync succeeds.

use rand::{Rng as _, rngs::StdRng};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    str,
};

/// Unit of atomic writes.
const SECTOR: usize = 512;
const ROOT: usize = 0;

/// A call that changed the folder, or a fault.
#[derive(Debug)]
struct Call<'a> {
    kind: u8,
    path: &'a str,
    other: &'a str,
    at: usize,
    data: &'a [u8],
}

/// Parses the journal into calls with their end offsets. The last call may be truncated.
fn calls(mut bytes: &[u8]) -> impl Iterator<Item = (usize, Call<'_>)> {
    let all = bytes.len();
    std::iter::from_fn(move || {
        let mut rest = bytes;
        let kind = take(&mut rest, 1)?[0];
        let [path_len, other_len, data_len] = [(); 3].map(|()| take(&mut rest, 4));
        let at = u64::from_le_bytes(take(&mut rest, 8)?.try_into().unwrap());
        let mut part = |len: Option<&[u8]>| take(&mut rest, u32::from_le_bytes(len?.try_into().unwrap()) as usize);
        let (path, other, data) = (part(path_len)?, part(other_len)?, part(data_len)?);
        bytes = rest;
        let [path, other] = [path, other].map(|path| str::from_utf8(path).unwrap().trim_start_matches('/'));
        Some((all - bytes.len(), Call { kind, path, other, at: at as usize, data }))
    })
}

fn take<'a>(bytes: &mut &'a [u8], len: usize) -> Option<&'a [u8]> {
    let (taken, rest) = bytes.split_at_checked(len)?;
    *bytes = rest;
    Some(taken)
}

/// Number of injected failures and short transfers.
pub fn faults(journal: &[u8]) -> usize {
    calls(journal).filter(|(_, call)| call.kind == b'!').count()
}

/// Probabilities that decide the outcome of unsynced writes.
#[derive(Debug, Clone, Copy)]
pub struct UnsyncedOdds {
    /// Fraction of writes that survive, and of surviving sectors in a torn write.
    pub kept: f64,
    /// Fraction of writes that are torn.
    pub torn: f64,
}

impl UnsyncedOdds {
    pub const KEPT: Self = Self { kept: 1.0, torn: 0.0 };
    pub const LOST: Self = Self { kept: 0.0, torn: 0.0 };

    pub fn random(rng: &mut StdRng) -> Self {
        let mut one_of = |all: [f64; 4]| all[rng.random_range(0..4)];
        Self { kept: one_of([0.0, 0.3, 0.7, 0.95]), torn: one_of([0.0, 0.3, 0.6, 1.0]) }
    }
}

/// A change of a file's contents that may not be on the disk.
#[derive(Debug)]
struct Change<'a> {
    at: usize,
    /// `None` for a truncation.
    data: Option<&'a [u8]>,
    is_durable: bool,
    /// A sync that should have covered it failed.
    sync_failed: bool,
}

#[derive(Debug, Default)]
struct Contents<'a> {
    durable: Vec<u8>,
    changes: Vec<Change<'a>>,
}

impl Contents<'_> {
    fn sync(&mut self) {
        self.changes.iter_mut().for_each(|change| change.is_durable |= !change.sync_failed);
        if self.changes.iter().all(|change| change.is_durable) {
            for change in std::mem::take(&mut self.changes) {
                apply(&mut self.durable, &change, |_| true);
            }
        }
    }

    fn after(&self, odds: UnsyncedOdds, rng: &mut StdRng) -> Vec<u8> {
        let mut bytes = self.durable.clone();
        for change in &self.changes {
            let is_torn = !change.is_durable && change.data.is_some() && rng.random_bool(odds.torn);
            if is_torn {
                apply(&mut bytes, change, |_| rng.random_bool(odds.kept.max(0.5)));
            } else if change.is_durable || rng.random_bool(odds.kept) {
                apply(&mut bytes, change, |_| true);
            }
        }
        bytes
    }
}

/// Applies a change. For a write, only the sectors selected by `is_kept`.
fn apply(bytes: &mut Vec<u8>, change: &Change<'_>, mut is_kept: impl FnMut(usize) -> bool) {
    let Some(data) = change.data else { return bytes.resize(change.at, 0) };
    let end = change.at + data.len();
    let mut from = change.at;
    while from < end {
        let upto = ((from / SECTOR + 1) * SECTOR).min(end);
        if is_kept(from) {
            bytes.resize(bytes.len().max(upto), 0);
            bytes[from..upto].copy_from_slice(&data[from - change.at..upto - change.at]);
        }
        from = upto;
    }
}

/// Inode numbers of a folder's entries, by name.
type Names = BTreeMap<String, usize>;

/// A change of directory entries: a removal, an addition, or both for a rename.
#[derive(Debug)]
struct EntryChange<'a> {
    removed: Option<(usize, &'a str)>,
    added: Option<(usize, &'a str, usize)>,
    is_durable: bool,
}

impl EntryChange<'_> {
    /// The folder whose sync makes it durable.
    fn folder(&self) -> Option<usize> {
        self.added.map(|(folder, ..)| folder).or(self.removed.map(|(folder, _)| folder))
    }

    fn apply(&self, folders: &mut BTreeMap<usize, Names>) {
        if let Some((folder, name)) = self.removed {
            folders.entry(folder).or_default().remove(name);
        }
        if let Some((folder, name, inode)) = self.added {
            folders.entry(folder).or_default().insert(name.to_owned(), inode);
        }
    }
}

/// Disk state at one point of the journal. Inodes are numbered from the root.
#[derive(Debug, Default)]
pub struct Disk<'a> {
    count: usize,
    folders: BTreeMap<usize, Names>,
    files: BTreeMap<usize, Contents<'a>>,
    entry_changes: Vec<EntryChange<'a>>,
}

impl<'a> Disk<'a> {
    /// Replays the first `upto` bytes of the journal.
    pub fn at(journal: &'a [u8], upto: usize) -> Self {
        let mut disk = Self { folders: BTreeMap::from([(ROOT, Names::new())]), ..Self::default() };
        for (_, call) in calls(journal).take_while(|(end, _)| *end <= upto) {
            disk.replay(&call);
        }
        disk
    }

    fn find(&self, path: &str) -> Option<usize> {
        path.split('/')
            .filter(|name| !name.is_empty())
            .try_fold(ROOT, |folder, name| self.folders.get(&folder)?.get(name).copied())
    }

    fn parent_and_name<'b>(&self, path: &'b str) -> Option<(usize, &'b str)> {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        Some((self.find(folder)?, name))
    }

    fn replay(&mut self, call: &Call<'a>) {
        let Call { path, at, data, .. } = *call;
        let inode = self.find(path);
        let contents = inode.and_then(|inode| self.files.get_mut(&inode));
        match call.kind {
            b'w' | b't' => {
                let data = (call.kind == b'w').then_some(data);
                let change = Change { at, data, is_durable: false, sync_failed: false };
                contents.unwrap_or_else(|| panic!("{path} is unknown")).changes.push(change);
            }
            b's' => match contents {
                Some(contents) => contents.sync(),
                None => {
                    assert!(inode.is_some(), "{path} is unknown");
                    self.entry_changes
                        .iter_mut()
                        .for_each(|entry_change| entry_change.is_durable |= entry_change.folder() == inode);
                }
            },
            b'f' => {
                let changes = contents.into_iter().flat_map(|contents| &mut contents.changes);
                changes.for_each(|change| change.sync_failed |= !change.is_durable);
            }
            // The root folder already exists.
            b'm' | b'c' if path.is_empty() => {}
            b'm' | b'c' => {
                self.count += 1;
                match call.kind {
                    b'm' => drop(self.folders.insert(self.count, Names::new())),
                    _ => drop(self.files.insert(self.count, Contents::default())),
                }
                let added = self.parent_and_name(path).map(|(folder, name)| (folder, name, self.count));
                self.change_entry(EntryChange { removed: None, added, is_durable: false });
            }
            b'u' => {
                let removed = self.parent_and_name(path);
                self.change_entry(EntryChange { removed, added: None, is_durable: false });
            }
            b'r' => {
                let (removed, to) = (self.parent_and_name(path), self.parent_and_name(call.other));
                let added = to.zip(inode).map(|((folder, name), inode)| (folder, name, inode));
                self.change_entry(EntryChange { removed, added, is_durable: false });
            }
            _ => {}
        }
    }

    fn change_entry(&mut self, entry_change: EntryChange<'a>) {
        entry_change.apply(&mut self.folders);
        self.entry_changes.push(entry_change);
    }

    /// Writes one possible post-crash state to `to`.
    pub fn after_crash(&self, odds: UnsyncedOdds, rng: &mut StdRng, to: &Path) {
        let mut folders = BTreeMap::new();
        let mut behind = BTreeSet::new();
        for entry_change in &self.entry_changes {
            let follows = !behind.contains(&entry_change.folder());
            if entry_change.is_durable || (follows && rng.random_bool(odds.kept)) {
                entry_change.apply(&mut folders);
            } else {
                behind.insert(entry_change.folder());
            }
        }
        self.write_tree(ROOT, &folders, &mut |contents| contents.after(odds, rng), to);
    }

    fn write_tree(
        &self,
        folder: usize,
        folders: &BTreeMap<usize, Names>,
        contents: &mut dyn FnMut(&Contents<'_>) -> Vec<u8>,
        to: &Path,
    ) {
        fs::create_dir_all(to).unwrap();
        for (name, inode) in folders.get(&folder).into_iter().flatten() {
            match self.files.get(inode) {
                Some(file) => fs::write(to.join(name), contents(file)).unwrap(),
                None => self.write_tree(*inode, folders, contents, &to.join(name)),
            }
        }
    }
}

/// Reads all files and folders under `at`, by path. Folders map to `None`.
pub fn tree(at: &Path) -> BTreeMap<String, Option<Vec<u8>>> {
    let mut found = BTreeMap::new();
    let mut folders = vec![at.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let bytes = path.is_file().then(|| fs::read(&path).unwrap());
            found.insert(path.strip_prefix(at).unwrap().to_str().unwrap().to_owned(), bytes);
            if path.is_dir() {
                folders.push(path);
            }
        }
    }
    found
}
