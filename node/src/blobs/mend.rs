//! Tracks and repairs the damaged groups of a replica.
//!
//! A group is restored from the page cache if it is still intact there, otherwise from another replica. Only data that
//! matches the group's leaf is written. Writing in place is safe, because a crash can only tear a group that was
//! already damaged. A damaged hash tree is fetched from another replica, or recomputed if the file is intact. A
//! [`RepairSource`] provides access to other replicas.
//!
//! Groups that cannot be repaired immediately are recorded on disk, so that the replica still counts as damaged after a
//! restart.

use super::{
    Blob, FILE, LEAVES, SPINE,
    proof::{Proof, damaged, is_damage},
    tree::{self, GROUP_LEN, LEAF_LEN, Leaf, SpineBuilder},
};
use crate::disk;
use microtome_proto::MaterialId;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    fmt, fs,
    fs::File,
    io,
    ops::Range,
    os::unix::fs::FileExt as _,
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::sync::Notify;

/// File that lists a replica's damaged groups. It exists only while there are any.
const DAMAGED: &str = "damaged.json";
/// Maximum number of damaged groups recorded per replica. Any others are found by a full scan.
pub(super) const NOTED_MAX: usize = 1024;
/// How long a read waits for a concurrent repair of the same replica.
const READER_WAITS_MAX: Duration = Duration::from_secs(2);
/// How long reads skip a repair after it has failed.
const HOPELESS_FOR: Duration = Duration::from_secs(5);
/// Cooldown after a failed hash tree repair. It also applies to the scrub, which would otherwise read the whole file
/// once per group.
const TREE_HOPELESS_FOR: Duration = Duration::from_secs(60);

/// Data to fetch from another replica.
#[derive(Debug, Clone)]
pub(crate) enum Piece {
    /// A byte range of the file.
    Bytes(Range<u64>),
    /// All leaves of the hash tree, with their total size in bytes.
    Leaves(u64),
}

/// Fetches data from other replicas.
pub(crate) trait Supply: Send + Sync {
    /// Fetches `piece` from the first replica whose data passes `is_valid`. Blocks.
    ///
    /// # Errors
    /// Returns the reason, worded to be appended to another message.
    fn fetch(
        &self,
        material: &MaterialId,
        piece: Piece,
        is_right: &(dyn Fn(&[u8]) -> bool + Sync),
    ) -> Result<Vec<u8>, String>;
}

/// Repair source, counters and wake-up signal shared by all replicas of a node.
#[derive(Clone, Default)]
pub(crate) struct Damage(Arc<Shared>);

#[derive(Default)]
struct Shared {
    reads: Counter,
    mended: Counter,
    supply: OnceLock<Box<dyn Supply>>,
    noticed: Notify,
}

impl fmt::Debug for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RepairContext").finish_non_exhaustive()
    }
}

impl Damage {
    pub(crate) fn supply(&self, supply: impl Supply + 'static) {
        let _ = self.0.supply.set(Box::new(supply));
    }

    /// Counter of reads that found damage.
    pub(crate) fn reads(&self) -> Counter {
        self.0.reads.clone()
    }

    /// Counter of repaired groups.
    pub(crate) fn mended(&self) -> Counter {
        self.0.mended.clone()
    }

    /// Waits until damage is recorded that could not be repaired immediately.
    pub(crate) async fn noticed(&self) {
        self.0.noticed.notified().await;
    }

    /// Wakes the background repair task.
    pub(super) fn notice(&self) {
        self.0.noticed.notify_one();
    }

    fn fetch(&self, material: &MaterialId, piece: Piece, is_right: &(dyn Fn(&[u8]) -> bool + Sync)) -> Fetched {
        match self.0.supply.get() {
            Some(supply) => supply.fetch(material, piece, is_right),
            None => Err("no other replica is reachable".to_owned()),
        }
    }
}

type Fetched = Result<Vec<u8>, String>;

/// Contents of `damaged.json`. An empty or invalid file means that unknown groups are damaged.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Stored {
    /// All damaged groups. Version 0.1.0 also wrote this form for a list truncated at `RECORDED_GROUPS_MAX`.
    All(BTreeSet<u64>),
    /// An incomplete list.
    Some { some: BTreeSet<u64> },
}

/// The known damaged groups of a replica.
#[derive(Debug, Default)]
pub(super) struct Noted {
    groups: Mutex<BTreeSet<u64>>,
    /// Other groups may be damaged too. The replica counts as damaged until a full scan succeeds.
    is_cut: AtomicBool,
    /// The list became incomplete again after the current scan started.
    is_cut_anew: AtomicBool,
    is_any: AtomicBool,
    /// The last write of the file failed, so it is out of date.
    is_unwritten: AtomicBool,
    /// Held during a repair, so that each group is fetched only once.
    mending: Mutex<Hopeless>,
}

/// The most recent failed repairs, for the cooldowns.
#[derive(Debug, Default)]
struct Hopeless {
    /// The groups whose repair failed, and when.
    groups: Option<(Range<u64>, Instant)>,
    /// When the repair of the hash tree failed.
    tree: Option<Instant>,
}

impl Noted {
    /// Loads the list from a replica's folder.
    pub(super) fn read(folder: &Path) -> Self {
        let stored = match fs::read(folder.join(DAMAGED)) {
            Ok(bytes) => serde_json::from_slice(&bytes).ok(),
            Err(error) => (error.kind() == io::ErrorKind::NotFound).then(|| Stored::All(BTreeSet::new())),
        };
        let (groups, is_cut) = match stored {
            Some(Stored::All(all)) => {
                let is_cut = all.len() >= NOTED_MAX;
                (all, is_cut)
            }
            Some(Stored::Some { some }) => (some, true),
            None => (BTreeSet::new(), true),
        };
        let is_any = AtomicBool::new(!groups.is_empty());
        Self { groups: Mutex::new(groups), is_cut: AtomicBool::new(is_cut), is_any, ..Self::default() }
    }

    fn cut(&self) {
        self.is_cut_anew.store(true, Ordering::Relaxed);
        self.is_cut.store(true, Ordering::Relaxed);
    }

    /// Applies `change` and persists the result. Returns whether the list changed.
    fn change(&self, folder: &Path, change: impl FnOnce(&mut BTreeSet<u64>) -> bool) -> bool {
        let mut groups = self.groups.lock();
        if !change(&mut groups) {
            return false;
        }
        self.is_any.store(!groups.is_empty(), Ordering::Relaxed);
        self.write_down(folder, &groups);
        true
    }

    /// Writes the list. If the disk is too full, falls back to an empty file, which still marks the replica as damaged.
    fn write_down(&self, folder: &Path, groups: &BTreeSet<u64>) {
        let path = folder.join(DAMAGED);
        let written = if self.is_cut.load(Ordering::Relaxed) || !groups.is_empty() {
            self.stored(groups).and_then(|json| disk::write(&path, &json)).or_else(|_| {
                self.cut();
                disk::write(&path, &[])
            })
        } else {
            match fs::remove_file(&path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => Ok(()),
            }
        };
        self.is_unwritten.store(written.is_err(), Ordering::Relaxed);
        if let Err(error) = written {
            tracing::warn!(path = %path.display(), %error, "cannot write the list of damaged groups; will retry");
        }
    }

    fn stored(&self, groups: &BTreeSet<u64>) -> io::Result<Vec<u8>> {
        let groups = groups.clone();
        let stored = match self.is_cut.load(Ordering::Relaxed) {
            true => Stored::Some { some: groups },
            false => Stored::All(groups),
        };
        serde_json::to_vec(&stored).map_err(io::Error::other)
    }
}

impl Blob {
    /// The groups that are known to be damaged.
    pub(crate) fn damaged_groups(&self) -> Vec<u64> {
        self.noted.groups.lock().iter().copied().collect()
    }

    /// Whether any group is known to be damaged, or the list is incomplete.
    pub(crate) fn is_damaged(&self) -> bool {
        self.noted.is_any.load(Ordering::Relaxed) || self.knows_a_part()
    }

    /// Whether the list of damaged groups is incomplete.
    pub(crate) fn knows_a_part(&self) -> bool {
        self.noted.is_cut.load(Ordering::Relaxed)
    }

    /// Marks the start of a full scan.
    pub(crate) fn survey_begins(&self) {
        self.noted.is_cut_anew.store(false, Ordering::Relaxed);
    }

    /// Marks the end of a successful full scan. All groups that are not in the list are intact.
    pub(crate) fn survey_ends(&self) {
        let groups = self.noted.groups.lock();
        self.noted.is_cut.store(self.noted.is_cut_anew.load(Ordering::Relaxed), Ordering::Relaxed);
        self.noted.write_down(&self.folder, &groups);
    }

    /// Retries a failed write of the damage list. Without it the replica would count as intact after a restart. Blocks.
    pub(crate) fn note_again(&self) {
        let groups = self.noted.groups.lock();
        if self.noted.is_unwritten.load(Ordering::Relaxed) {
            self.noted.write_down(&self.folder, &groups);
        }
    }

    /// Records that some of `groups` are damaged. The repair determines which. Blocks.
    pub(crate) fn note_damage(&self, groups: Range<u64>) {
        let is_more = self.noted.change(&self.folder, |noted| {
            let before = noted.len();
            let room = NOTED_MAX.saturating_sub(before);
            let mut more: Vec<_> = groups.filter(|group| !noted.contains(group)).take(room + 1).collect();
            if more.len() > room {
                more.truncate(room);
                self.noted.cut();
            }
            noted.extend(more);
            noted.len() > before
        });
        if is_more {
            self.damage.notice();
        }
    }

    /// Records everything after the first `len` bytes as damaged.
    pub(super) fn note_missing(&self, len: u64) {
        if len < self.len() {
            tracing::error!(material = %self.manifest.material, len, size = self.len(), "replica is truncated");
            self.note_damage(len / GROUP_LEN..self.group_count());
        }
    }

    /// Repairs the damaged groups among `groups`. With `rewrite`, also writes groups that are intact in the page cache,
    /// for callers that found them damaged on disk. Blocks.
    ///
    /// # Errors
    /// `InvalidData` if no intact data is available, or the I/O error if writing fails. Remaining damage is
    /// [recorded](Self::record_damage).
    pub(crate) fn mend(&self, groups: Range<u64>, rewrite: bool) -> io::Result<()> {
        let mut hopeless = self.noted.mending.lock();
        if !rewrite {
            hopeless.tree = None;
        }
        self.mend_alone(&mut hopeless, groups, rewrite)
    }

    /// Like [`repair`](Self::repair), but limits the wait for the lock and does not retry a repair that has just
    /// failed.
    pub(super) fn mend_to_read(&self, groups: Range<u64>) -> io::Result<()> {
        let Some(mut hopeless) = self.noted.mending.try_lock_for(READER_WAITS_MAX) else {
            return Err(damaged("the replica is being repaired"));
        };
        let is_hopeless = |(failed, when): &(Range<u64>, Instant)| {
            failed.start <= groups.start && groups.end <= failed.end && when.elapsed() < HOPELESS_FOR
        };
        if hopeless.groups.as_ref().is_some_and(is_hopeless) {
            return Err(damaged("a recent repair attempt failed"));
        }
        self.mend_alone(&mut hopeless, groups, false)
    }

    fn mend_alone(&self, hopeless: &mut Hopeless, groups: Range<u64>, rewrite: bool) -> io::Result<()> {
        let prepared = self.mended_leaves(hopeless, groups.clone()).and_then(|leaves| Ok((leaves, self.writable()?)));
        let (leaves, file) = prepared.inspect_err(|_| {
            self.note_damage(groups.clone());
            hopeless.groups = Some((groups.clone(), Instant::now()));
        })?;
        let mut result = Ok(());
        for (index, leaf) in groups.clone().zip(leaves) {
            match self.mend_group(&file, index, &leaf, rewrite) {
                Ok(()) => drop(self.noted.change(&self.folder, |noted| noted.remove(&index))),
                Err(error) => {
                    self.note_damage(index..index + 1);
                    result = Err(error);
                }
            }
        }
        hopeless.groups = result.is_err().then(|| (groups, Instant::now()));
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

    fn mend_group(&self, file: &File, index: u64, leaf: &Leaf, rewrite: bool) -> io::Result<()> {
        let range = tree::group_range(self.len(), index);
        let is_right = |bytes: &[u8]| tree::leaf(self.len(), index, bytes) == *leaf;
        let mut bytes = vec![0; (range.end - range.start) as usize];
        let is_read = file.read_exact_at(&mut bytes, range.start).is_ok();
        let was_right = is_read && is_right(&bytes);
        if was_right && !rewrite {
            return Ok(());
        }
        if !was_right {
            let Range { start, end } = range;
            bytes = self
                .damage
                .fetch(&self.manifest.material, Piece::Bytes(range), &is_right)
                .map_err(|reason| damaged(format!("bytes {start} to {end} are damaged, and {reason}")))?;
        }
        file.write_all_at(&bytes, index * GROUP_LEN)?;
        file.sync_data()?;
        self.damage.0.mended.inc();
        tracing::warn!(material = %self.manifest.material, group = index, "repaired a damaged group of a replica");
        Ok(())
    }

    /// Verifies and returns the leaves of `groups`, repairing the hash tree if necessary.
    fn mended_leaves(&self, hopeless: &mut Hopeless, groups: Range<u64>) -> io::Result<Vec<Leaf>> {
        let proven = || Proof::open(&self.folder, self.len(), &self.root)?.leaves(groups.clone());
        match proven() {
            Err(error) if is_damage(&error) => {
                if hopeless.tree.is_some_and(|failed| failed.elapsed() < TREE_HOPELESS_FOR) {
                    return Err(error);
                }
                self.mend_tree().inspect_err(|_| hopeless.tree = Some(Instant::now()))?;
                proven()
            }
            leaves => leaves,
        }
    }

    fn mend_tree(&self) -> io::Result<()> {
        let spine = |leaves: &[u8]| {
            let mut builder = SpineBuilder::new(self.len());
            tree::from_bytes(leaves).into_iter().for_each(|leaf| builder.push(leaf));
            builder.finish().filter(|spine| tree::root(spine) == self.root)
        };
        let count = tree::group_count(self.len());
        let piece = Piece::Leaves(count * LEAF_LEN);
        let fetched = self.damage.fetch(&self.manifest.material, piece, &|leaves| spine(leaves).is_some());
        let leaves = match fetched {
            Ok(leaves) => leaves,
            Err(_) => self.leaves_of_file()?,
        };
        let spine = spine(&leaves).ok_or_else(|| damaged("both the hash tree and the file are damaged"))?;
        disk::write(&self.folder.join(LEAVES), &leaves)?;
        if spine.len() > 1 {
            disk::write(&self.folder.join(SPINE), &tree::to_bytes(&spine))?;
        }
        self.close();
        self.damage.0.mended.inc();
        tracing::warn!(material = %self.manifest.material, "repaired the damaged hash tree of a replica");
        Ok(())
    }

    /// Recomputes the leaves from the file's current contents.
    fn leaves_of_file(&self) -> io::Result<Vec<u8>> {
        let file = File::open(self.folder.join(FILE))?;
        let mut bytes = Vec::new();
        let leaf = |index: u64| {
            let range = tree::group_range(self.len(), index);
            bytes.resize((range.end - range.start) as usize, 0);
            file.read_exact_at(&mut bytes, range.start)?;
            Ok(tree::leaf(self.len(), index, &bytes))
        };
        let leaves = (0..tree::group_count(self.len())).map(leaf).collect::<io::Result<Vec<Leaf>>>();
        leaves.map(|leaves| tree::to_bytes(&leaves))
    }
}
