//! Tracks and repairs the damaged groups of a replica.
//!
//! A group is restored from the page cache if it is still intact there, otherwise from another replica. Only data that
//! matches the group's leaf is written. Writing in place is safe, because a crash can only tear a group that was
//! already damaged. A damaged hash tree is fetched from another replica, or recomputed if the file is intact. A
//! [`RepairSource`](super::RepairSource) provides access to other replicas.
//!
//! Damage seldom comes alone, so from the first that is found, a replica counts as damaged until all of it is verified.
//! That is recorded on disk, like the groups that cannot be repaired immediately, and so outlasts a restart.

use super::{
    Blob, FILE, LEAVES, RepairPiece, SPINE,
    hash_tree::{self, GROUP_LEN, LEAF_LEN, Leaf, SpineBuilder},
    leaf_verification::{Proof, damaged, is_damage},
};
use crate::storage::disk::{self, aligned_buffer::AlignedBuffer, direct};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    ops::Range,
    os::unix::fs::FileExt as _,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

/// File that lists a replica's damaged groups. It exists only while there are any.
const DAMAGED: &str = "damaged.json";
/// Maximum number of damaged groups recorded per replica. Any others are found by a full scan.
pub(super) const RECORDED_GROUPS_MAX: usize = 1024;
/// How long a read waits for a concurrent repair of the same replica.
const READER_LOCK_TIMEOUT: Duration = Duration::from_secs(2);
/// How long reads skip a repair after it has failed.
const REPAIR_COOLDOWN: Duration = Duration::from_secs(5);
/// Cooldown after a failed hash tree repair. It also applies to the scrub, which would otherwise read the whole file
/// once per group.
const TREE_REPAIR_COOLDOWN: Duration = Duration::from_secs(60);

/// Contents of `damaged.json`. An empty or invalid file means that unknown groups are damaged.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum DamageFile {
    /// All damaged groups. Version 0.1.0 also wrote this form for a list truncated at `RECORDED_GROUPS_MAX`.
    All(BTreeSet<u64>),
    /// An incomplete list.
    Some { some: BTreeSet<u64> },
}

/// The known damaged groups of a replica.
#[derive(Debug, Default)]
pub(super) struct DamageList {
    groups: Mutex<BTreeSet<u64>>,
    /// Other groups may be damaged too. The replica counts as damaged until a full scan succeeds.
    is_incomplete: AtomicBool,
    /// The list became incomplete again after the current scan started.
    is_incomplete_since_scan: AtomicBool,
    has_groups: AtomicBool,
    /// The present damage has been counted against the disk.
    is_counted: AtomicBool,
    /// The last write of the file failed, so it is out of date.
    is_dirty: AtomicBool,
    /// Held during a repair, so that each group is fetched only once.
    repair_lock: Mutex<RecentRepairFailures>,
}

/// The most recent failed repairs, for the cooldowns.
#[derive(Debug, Default)]
struct RecentRepairFailures {
    /// The groups whose repair failed, and when.
    groups: Option<(Range<u64>, Instant)>,
    /// When the repair of the hash tree failed.
    tree: Option<Instant>,
}

impl DamageList {
    /// Loads the list from a replica's folder.
    pub(super) fn read(folder: &Path) -> Self {
        let stored = match fs::read(folder.join(DAMAGED)) {
            Ok(bytes) => serde_json::from_slice(&bytes).ok(),
            Err(error) => (error.kind() == io::ErrorKind::NotFound).then(|| DamageFile::All(BTreeSet::new())),
        };
        let (groups, is_incomplete) = match stored {
            Some(DamageFile::All(all)) => {
                let is_incomplete = all.len() >= RECORDED_GROUPS_MAX;
                (all, is_incomplete)
            }
            Some(DamageFile::Some { some }) => (some, true),
            None => (BTreeSet::new(), true),
        };
        let has_groups = AtomicBool::new(!groups.is_empty());
        Self {
            is_counted: AtomicBool::new(is_incomplete || !groups.is_empty()),
            groups: Mutex::new(groups),
            is_incomplete: AtomicBool::new(is_incomplete),
            has_groups,
            ..Self::default()
        }
    }

    fn mark_incomplete(&self) {
        self.is_incomplete_since_scan.store(true, Ordering::Relaxed);
        self.is_incomplete.store(true, Ordering::Relaxed);
    }

    /// Applies `change` and persists the result. Returns whether the list changed.
    fn change(&self, folder: &Path, change: impl FnOnce(&mut BTreeSet<u64>) -> bool) -> bool {
        let mut groups = self.groups.lock();
        if !change(&mut groups) {
            return false;
        }
        self.has_groups.store(!groups.is_empty(), Ordering::Relaxed);
        self.persist(folder, &groups);
        true
    }

    /// Writes the list. If the disk is too full, falls back to an empty file, which still marks the replica as damaged.
    fn persist(&self, folder: &Path, groups: &BTreeSet<u64>) {
        let path = folder.join(DAMAGED);
        let written = if self.is_incomplete.load(Ordering::Relaxed) || !groups.is_empty() {
            self.to_json(groups).and_then(|json| disk::write(&path, &json)).or_else(|_| {
                self.mark_incomplete();
                disk::write(&path, &[])
            })
        } else {
            match fs::remove_file(&path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => Ok(()),
            }
        };
        self.is_dirty.store(written.is_err(), Ordering::Relaxed);
        if let Err(error) = written {
            tracing::warn!(path = %path.display(), %error, "cannot write the list of damaged groups; will retry");
        }
    }

    fn to_json(&self, groups: &BTreeSet<u64>) -> io::Result<Vec<u8>> {
        let groups = groups.clone();
        let to_json = if self.is_incomplete.load(Ordering::Relaxed) {
            DamageFile::Some { some: groups }
        } else {
            DamageFile::All(groups)
        };
        serde_json::to_vec(&to_json).map_err(io::Error::other)
    }
}

impl Blob {
    /// The groups that are known to be damaged.
    pub(crate) fn damaged_groups(&self) -> Vec<u64> {
        self.damage_list.groups.lock().iter().copied().collect()
    }

    /// Whether any group is known to be damaged, or the list is incomplete.
    pub(crate) fn is_damaged(&self) -> bool {
        self.damage_list.has_groups.load(Ordering::Relaxed) || self.needs_full_scan()
    }

    /// Whether the list of damaged groups is incomplete.
    pub(crate) fn needs_full_scan(&self) -> bool {
        self.damage_list.is_incomplete.load(Ordering::Relaxed)
    }

    /// Whether a full scan could record further groups.
    pub(crate) fn can_record_more(&self) -> bool {
        self.damage_list.groups.lock().len() < RECORDED_GROUPS_MAX
    }

    /// Marks the start of a full scan.
    pub(super) fn start_full_scan(&self) {
        self.damage_list.is_incomplete_since_scan.store(false, Ordering::Relaxed);
    }

    /// Marks the end of a full scan. All groups that are not in the list are intact.
    pub(super) fn finish_full_scan(&self) {
        let list = &self.damage_list;
        let groups = list.groups.lock();
        if self.needs_full_scan() {
            list.is_incomplete.store(list.is_incomplete_since_scan.load(Ordering::Relaxed), Ordering::Relaxed);
            list.persist(&self.folder, &groups);
        }
        if !self.is_damaged() {
            list.is_counted.store(false, Ordering::Relaxed);
        }
    }

    /// Notes that the disk has returned wrong bytes. The first time, has all of the replica scanned at once. Blocks.
    pub(crate) fn note_wrong_bytes(&self) {
        if self.is_damaged() {
            return;
        }
        self.count_against_disk();
        let groups = self.damage_list.groups.lock();
        self.damage_list.mark_incomplete();
        self.damage_list.persist(&self.folder, &groups);
        self.repair_context.notify_damage();
    }

    /// Counts the replica once, however many of its groups are damaged. Blocks.
    pub(crate) fn count_against_disk(&self) {
        if !self.damage_list.is_counted.swap(true, Ordering::Relaxed) && !self.is_imported() {
            self.repair_context.count_against_disk();
        }
    }

    /// Retries a failed write of the damage list. Without it the replica would count as intact after a restart. Blocks.
    pub(crate) fn flush_damage_list(&self) {
        let groups = self.damage_list.groups.lock();
        if self.damage_list.is_dirty.load(Ordering::Relaxed) {
            self.damage_list.persist(&self.folder, &groups);
        }
    }

    /// Records that some of `groups` are damaged. The repair determines which. Blocks.
    pub(crate) fn record_damage(&self, groups: Range<u64>) {
        let has_grown = self.damage_list.change(&self.folder, |recorded| {
            let before = recorded.len();
            let capacity = RECORDED_GROUPS_MAX.saturating_sub(before);
            let mut more: Vec<_> = groups.filter(|group| !recorded.contains(group)).take(capacity + 1).collect();
            if more.len() > capacity {
                more.truncate(capacity);
                self.damage_list.mark_incomplete();
            }
            recorded.extend(more);
            recorded.len() > before
        });
        if has_grown {
            self.repair_context.notify_damage();
        }
    }

    /// Records everything after the first `len` bytes as damaged.
    pub(super) fn record_truncation(&self, len: u64) {
        if len < self.len() {
            tracing::error!(material = %self.manifest.replica.material, len, size = self.len(), "replica is truncated");
            self.record_damage(len / GROUP_LEN..self.group_count());
        }
    }

    /// Repairs the damaged groups among `groups`. With `rewrite`, also writes groups that are intact in the page cache,
    /// for callers that found them damaged on disk. Blocks.
    ///
    /// # Errors
    /// `InvalidData` if no intact data is available, or the I/O error if writing fails. Remaining damage is
    /// [recorded](Self::record_damage).
    pub(crate) fn repair(&self, groups: Range<u64>, rewrite: bool) -> io::Result<()> {
        let mut failures = self.damage_list.repair_lock.lock();
        if !rewrite {
            failures.tree = None;
        }
        self.repair_locked(&mut failures, groups, rewrite)
    }

    /// Like [`repair`](Self::repair), but limits the wait for the lock and does not retry a repair that has just
    /// failed.
    pub(super) fn repair_for_read(&self, groups: Range<u64>) -> io::Result<()> {
        let Some(mut failures) = self.damage_list.repair_lock.try_lock_for(READER_LOCK_TIMEOUT) else {
            return Err(damaged("the replica is being repaired"));
        };
        let failed_recently = |(failed, when): &(Range<u64>, Instant)| {
            failed.start <= groups.start && groups.end <= failed.end && when.elapsed() < REPAIR_COOLDOWN
        };
        if failures.groups.as_ref().is_some_and(failed_recently) {
            return Err(damaged("its repair from another replica has just failed"));
        }
        self.repair_locked(&mut failures, groups, false)
    }

    fn repair_locked(&self, failures: &mut RecentRepairFailures, groups: Range<u64>, rewrite: bool) -> io::Result<()> {
        let prepared = self.repaired_leaves(failures, groups.clone()).and_then(|leaves| Ok((leaves, self.writable()?)));
        let (leaves, file) = prepared.inspect_err(|_| {
            self.record_damage(groups.clone());
            failures.groups = Some((groups.clone(), Instant::now()));
        })?;
        let mut result = Ok(());
        for (index, leaf) in groups.clone().zip(leaves) {
            match self.repair_group(&file, index, &leaf, rewrite) {
                Ok(()) => drop(self.damage_list.change(&self.folder, |recorded| recorded.remove(&index))),
                Err(error) => {
                    self.record_damage(index..index + 1);
                    result = Err(error);
                }
            }
        }
        failures.groups = result.is_err().then(|| (groups, Instant::now()));
        result
    }

    /// Opens the file for writing and restores its full length.
    fn writable(&self) -> io::Result<File> {
        self.detach_from_original()?;
        let file = File::options().read(true).write(true).open(self.folder.join(FILE))?;
        if file.metadata()?.len() < self.len() {
            file.set_len(self.len())?;
        }
        Ok(file)
    }

    fn repair_group(&self, file: &File, index: u64, leaf: &Leaf, rewrite: bool) -> io::Result<()> {
        let range = hash_tree::group_range(self.len(), index);
        let is_valid = |bytes: &[u8]| hash_tree::leaf(self.len(), index, bytes) == *leaf;
        let mut bytes = vec![0; (range.end - range.start) as usize];
        let is_read = file.read_exact_at(&mut bytes, range.start).is_ok();
        let was_valid = is_read && is_valid(&bytes);
        // A scan and a reader can meet the same damage, and the other may have repaired it since.
        if was_valid && (!rewrite || self.disk_returns(&bytes, range.start)) {
            return Ok(());
        }
        if !was_valid {
            let Range { start, end } = range;
            bytes = self
                .repair_context
                .fetch(&self.manifest.replica.material, RepairPiece::Bytes(range), &is_valid)
                .map_err(|reason| damaged(format!("bytes {start} to {end} are damaged, and {reason}")))?;
        }
        file.write_all_at(&bytes, index * GROUP_LEN)?;
        file.sync_data()?;
        self.repair_context.repaired_groups().inc();
        tracing::warn!(material = %self.manifest.replica.material, group = index, "repaired a damaged group of a replica");
        Ok(())
    }

    /// Whether the disk itself has these bytes of a group. Without direct I/O, that is not known.
    fn disk_returns(&self, bytes: &[u8], offset: u64) -> bool {
        let Some(file) = direct::open(File::options().read(true), &self.folder.join(FILE)) else { return false };
        let mut memory = AlignedBuffer::default();
        let found = memory.prefix_mut(GROUP_LEN as usize);
        file.read_at(found, offset).is_ok_and(|len| found[..len].starts_with(bytes))
    }

    /// Verifies and returns the leaves of `groups`, repairing the hash tree if necessary.
    fn repaired_leaves(&self, failures: &mut RecentRepairFailures, groups: Range<u64>) -> io::Result<Vec<Leaf>> {
        let read_verified = || Proof::open(&self.folder, self.len(), &self.root)?.leaves(groups.clone());
        match read_verified() {
            Err(error) if is_damage(&error) => {
                if failures.tree.is_some_and(|failed| failed.elapsed() < TREE_REPAIR_COOLDOWN) {
                    return Err(error);
                }
                self.repair_tree().inspect_err(|_| failures.tree = Some(Instant::now()))?;
                read_verified()
            }
            leaves => leaves,
        }
    }

    fn repair_tree(&self) -> io::Result<()> {
        let spine = |leaves: &[u8]| {
            let mut builder = SpineBuilder::new(self.len());
            hash_tree::from_bytes(leaves).into_iter().for_each(|leaf| builder.push(leaf));
            builder.finish().filter(|spine| hash_tree::root(spine) == self.root)
        };
        let count = hash_tree::group_count(self.len());
        let piece = RepairPiece::Leaves(count * LEAF_LEN);
        let fetched =
            self.repair_context.fetch(&self.manifest.replica.material, piece, &|leaves| spine(leaves).is_some());
        let leaves = match fetched {
            Ok(leaves) => leaves,
            Err(_) => self.recompute_leaves()?,
        };
        let spine = spine(&leaves).ok_or_else(|| damaged("both the hash tree and the file are damaged"))?;
        disk::write(&self.folder.join(LEAVES), &leaves)?;
        if spine.len() > 1 {
            disk::write(&self.folder.join(SPINE), &hash_tree::to_bytes(&spine))?;
        }
        self.close();
        self.repair_context.repaired_groups().inc();
        tracing::warn!(material = %self.manifest.replica.material, "repaired the damaged hash tree of a replica");
        Ok(())
    }

    /// Recomputes the leaves from the file's current contents.
    fn recompute_leaves(&self) -> io::Result<Vec<u8>> {
        let file = File::open(self.folder.join(FILE))?;
        let mut bytes = Vec::new();
        let leaf = |index: u64| {
            let range = hash_tree::group_range(self.len(), index);
            bytes.resize((range.end - range.start) as usize, 0);
            file.read_exact_at(&mut bytes, range.start)?;
            Ok(hash_tree::leaf(self.len(), index, &bytes))
        };
        let leaves = (0..hash_tree::group_count(self.len())).map(leaf).collect::<io::Result<Vec<Leaf>>>();
        leaves.map(|leaves| hash_tree::to_bytes(&leaves))
    }
}
