//! The snapshot folder, which holds the two newest snapshots.

use super::{
    StoreError, gradual_removal,
    snapshot_format::{self, Record, Snapshot, SnapshotHeader, VERSION},
};
use microtome_data_folders::durable_fs;
use parking_lot::Mutex;
use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
    time::Instant,
};

/// If the newest snapshot is damaged, the previous one and the log can still rebuild the state.
const KEPT: usize = 2;
const EXTENSION: &str = "snapshot";
/// Name prefix of incomplete files.
const UNFINISHED: &str = ".new-";
/// The file with the number of the last erasure after which the data folder was rewritten.
const ERASURE_MARK: &str = "erased";
/// Bytes written between two syncs. The log's syncs wait for these, so a single one at the end would hold up writes.
const SYNC_LEN: usize = 2 << 20;
/// After a snapshot, one that is not urgent waits this many times as long as that took.
const REST_FACTOR: u32 = 30;
/// Smaller snapshots cost too little to be put off.
const RESTING_LEN_MIN: u64 = 8 << 20;

/// The folder of snapshots.
#[derive(Debug)]
pub(crate) struct Snapshots {
    folder: PathBuf,
    newest: Mutex<Option<Snapshot>>,
    /// The index of an entry that a snapshot must cover, however little has changed.
    wanted: AtomicU64,
    rests_until: Mutex<Option<Instant>>,
}

impl Snapshots {
    /// Opens the folder and verifies the newest snapshot. If it is damaged, renames it and uses the previous one.
    pub(crate) fn open(folder: &Path) -> Result<Self, StoreError> {
        let wrap = |error| StoreError::io(folder, error);
        durable_fs::create_folder(folder).map_err(wrap)?;
        // A previous process may have crashed before syncing a rename. The snapshot must be durable before the log is
        // purged.
        durable_fs::sync_folder(folder).map_err(wrap)?;
        remove_unfinished(folder).map_err(wrap)?;
        let mut newest = None;
        for path in files(folder).map_err(wrap)? {
            match Snapshot::check(File::open(&path).map_err(wrap)?) {
                Ok(snapshot) => {
                    newest = Some(snapshot);
                    break;
                }
                Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                    return Err(StoreError::Newer { path, found: VERSION + 1 });
                }
                Err(error) => {
                    tracing::warn!(%error, path = %path.display(), "a snapshot is damaged; trying the previous one");
                    fs::rename(&path, path.with_extension("damaged")).map_err(wrap)?;
                }
            }
        }
        Ok(Self {
            folder: folder.to_owned(),
            newest: Mutex::new(newest),
            wanted: AtomicU64::new(0),
            rests_until: Mutex::default(),
        })
    }

    /// The newest snapshot.
    pub(crate) fn newest(&self) -> Option<Snapshot> {
        self.newest.lock().as_ref().map(Snapshot::share)
    }

    /// Durably writes a snapshot of the records from `next`.
    pub(crate) fn write(
        &self,
        header: &SnapshotHeader,
        next: impl FnMut() -> io::Result<Option<Vec<Record>>>,
    ) -> io::Result<Snapshot> {
        let started = Instant::now();
        let mut file = self.receive()?;
        snapshot_format::write(&mut file, header, next)?;
        let snapshot = self.persist(file.finish()?)?;
        if snapshot.len() >= RESTING_LEN_MIN {
            *self.rests_until.lock() = Some(Instant::now() + started.elapsed() * REST_FACTOR);
        }
        Ok(snapshot)
    }

    /// Whether another snapshot now would take too much time from a burst of writes.
    pub(crate) fn is_resting(&self) -> bool {
        self.rests_until.lock().is_some_and(|until| Instant::now() < until)
    }

    /// Creates a temporary file for an incoming snapshot.
    pub(crate) fn receive(&self) -> io::Result<IncomingSnapshot> {
        let (file, path) = tempfile::Builder::new().prefix(UNFINISHED).tempfile_in(&self.folder)?.into_parts();
        Ok(IncomingSnapshot { file, path, unsynced: 0 })
    }

    /// Durably moves a snapshot into the folder and deletes old ones. Does nothing if it is already there.
    pub(crate) fn persist(&self, snapshot: Snapshot) -> io::Result<Snapshot> {
        let is_here = snapshot.received.is_some()
            || self.newest.lock().as_ref().is_some_and(|newest| newest.is_same_file(&snapshot));
        let mut snapshot = if is_here { snapshot } else { self.copy(&snapshot)? };
        if let Some(received) = snapshot.received.take() {
            let path = received.keep().map_err(|error| error.error)?;
            durable_fs::rename(&path, &self.folder.join(file_name(&snapshot)))?;
            let mut newest = self.newest.lock();
            if newest.as_ref().is_none_or(|newest| newest.header().index <= snapshot.header().index) {
                *newest = Some(snapshot.share());
            }
            drop(newest);
            for path in files(&self.folder)?.into_iter().skip(KEPT) {
                gradual_removal::remove(&path)?;
            }
        }
        Ok(snapshot)
    }

    pub(crate) fn want(&self, index: u64) {
        self.wanted.store(index, Ordering::Relaxed);
    }

    pub(crate) fn is_wanted(&self) -> bool {
        self.newest.lock().as_ref().map_or(0, |newest| newest.header().index) < self.wanted.load(Ordering::Relaxed)
    }

    /// Deletes all that is older than the newest snapshot. A copy of that takes over as the reserve. Blocks.
    pub(crate) fn delete_earlier(&self) -> io::Result<()> {
        let Some(newest) = self.newest() else { return Ok(()) };
        let reserve = self.folder.join(file_name(&newest)).with_extension(format!("copy.{EXTENSION}"));
        if let Some(copy) = self.copy(&newest)?.received {
            durable_fs::rename(&copy.keep().map_err(|error| error.error)?, &reserve)?;
        }
        for entry in fs::read_dir(&self.folder)? {
            let path = entry?.path();
            match path.extension() {
                Some(extension) if extension == EXTENSION && path < reserve => drop(gradual_removal::remove(&path)?),
                Some(extension) if extension == "damaged" => fs::remove_file(path)?,
                _ => {}
            }
        }
        durable_fs::sync_folder(&self.folder)
    }

    /// Returns 0 if there was none.
    pub(crate) fn last_erasure(&self) -> u64 {
        fs::read_to_string(self.folder.join(ERASURE_MARK)).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    pub(crate) fn mark_erasure(&self, number: u64) -> io::Result<()> {
        durable_fs::write(&self.folder.join(ERASURE_MARK), number.to_string().as_bytes())
    }

    /// Ignores snapshots that end before `index`. The log entries that follow them have been purged.
    pub(crate) fn forget_before(&self, index: u64) {
        let mut newest = self.newest.lock();
        if newest.as_ref().is_some_and(|snapshot| snapshot.header().index < index) {
            tracing::warn!(index, "the newest intact snapshot is older than the log");
            *newest = None;
        }
    }

    /// Copies a snapshot from another folder.
    fn copy(&self, snapshot: &Snapshot) -> io::Result<Snapshot> {
        let mut receiving = self.receive()?;
        io::copy(&mut snapshot.reader(), &mut receiving)?;
        receiving.finish()
    }

    /// Creates a hard link to one of the snapshots in another folder. See [`take_links`].
    pub(super) fn link(&self, snapshot: &Snapshot, folder: &Path) -> io::Result<()> {
        fs::hard_link(self.folder.join(file_name(snapshot)), folder.join(file_name(snapshot)))
    }
}

#[derive(Debug)]
pub(crate) struct IncomingSnapshot {
    file: File,
    path: tempfile::TempPath,
    unsynced: usize,
}

impl Write for IncomingSnapshot {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unsynced >= SYNC_LEN {
            self.file.sync_data()?;
            self.unsynced = 0;
        }
        self.file.write(bytes).inspect(|len| self.unsynced += len)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl IncomingSnapshot {
    /// Syncs and verifies the complete file.
    pub(crate) fn finish(self) -> io::Result<Snapshot> {
        self.file.sync_all()?;
        let mut snapshot = Snapshot::check(self.file)?;
        snapshot.received = Some(self.path);
        Ok(snapshot)
    }
}

fn file_name(snapshot: &Snapshot) -> String {
    format!("{:020}.{EXTENSION}", snapshot.header().index)
}

/// Removes the snapshots in `links`. If `folder` has lost its own, they replace them.
pub(crate) fn take_links(links: &Path, folder: &Path) -> io::Result<()> {
    durable_fs::create_folder(folder)?;
    let is_lost = files(folder)?.is_empty();
    for link in files(links).unwrap_or_default() {
        match link.file_name().filter(|_| is_lost) {
            Some(name) => durable_fs::rename(&link, &folder.join(name))?,
            None => fs::remove_file(link)?,
        }
    }
    Ok(())
}

/// Removes leftovers of interrupted writes.
fn remove_unfinished(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(UNFINISHED) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// The snapshots in `folder`, the newest first.
fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == EXTENSION) {
            paths.push(path);
        }
    }
    paths.sort_by(|a, b| b.cmp(a));
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::data::state::reader::StateReader as _;
    use std::{io::Read as _, os::unix::fs::FileExt as _};

    fn write(snapshots: &Snapshots, index: u64, records: u64) -> Snapshot {
        let mut left = Some((0..records).map(|n| (n.to_be_bytes().to_vec(), vec![7; 100])).collect());
        snapshots.write(&SnapshotHeader::new(index, records, format!("at {index}")), || Ok(left.take())).unwrap()
    }

    #[test]
    fn a_snapshot_is_read_as_it_was_written_and_two_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let snapshots = Snapshots::open(folder.path()).unwrap();
        assert!(snapshots.newest().is_none());
        for index in [9, 10, 11] {
            write(&snapshots, index, index);
        }
        fs::write(folder.path().join(".new-half"), b"half").unwrap();
        let snapshots = Snapshots::open(folder.path()).unwrap();
        let newest = snapshots.newest().unwrap();
        assert_eq!((newest.header().index, newest.header().stamp.as_str()), (11, "at 11"));
        let records: Vec<_> = newest.index().scan(b"", None).map(Result::unwrap).collect();
        assert_eq!((records.len(), &records[10]), (11, &(10u64.to_be_bytes().to_vec(), vec![7; 100])));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    }

    #[test]
    fn an_open_snapshot_is_locked_against_gradual_removal() {
        let folder = tempfile::tempdir().unwrap();
        let snapshot = write(&Snapshots::open(folder.path()).unwrap(), 1, 1);
        assert!(File::open(folder.path().join(file_name(&snapshot))).unwrap().try_lock().is_err());
    }

    #[test]
    fn a_damaged_snapshot_falls_back_to_the_previous_one() {
        let folder = tempfile::tempdir().unwrap();
        let snapshots = Snapshots::open(folder.path()).unwrap();
        write(&snapshots, 1, 50);
        let len = write(&snapshots, 2, 50).len();
        let path = folder.path().join(format!("{:020}.snapshot", 2));
        File::options().write(true).open(&path).unwrap().write_all_at(b"x", len / 2).unwrap();
        assert_eq!(Snapshots::open(folder.path()).unwrap().newest().unwrap().header().index, 1);
        let path = folder.path().join(format!("{:020}.snapshot", 1));
        File::options().write(true).open(&path).unwrap().set_len(len / 2).unwrap();
        assert!(Snapshots::open(folder.path()).unwrap().newest().is_none());
    }

    #[test]
    fn after_an_erasure_a_copy_of_the_newest_snapshot_is_the_reserve() {
        let folder = tempfile::tempdir().unwrap();
        let snapshots = Snapshots::open(folder.path()).unwrap();
        write(&snapshots, 1, 50);
        write(&snapshots, 2, 60);
        snapshots.delete_earlier().unwrap();
        assert_eq!(files(folder.path()).unwrap().len(), 2);
        fs::write(folder.path().join(format!("{:020}.snapshot", 2)), b"damaged").unwrap();
        assert_eq!(Snapshots::open(folder.path()).unwrap().newest().unwrap().header().records, 60);
    }

    #[test]
    fn a_received_snapshot_is_verified_and_deleted_unless_persisted() {
        let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let sent = write(&Snapshots::open(from.path()).unwrap(), 5, 1000);
        let mut bytes = Vec::new();
        sent.reader().read_to_end(&mut bytes).unwrap();
        let snapshots = Snapshots::open(to.path()).unwrap();
        let receive = |bytes: &[u8]| {
            let mut receiving = snapshots.receive().unwrap();
            bytes.chunks(1000).for_each(|chunk| receiving.write_all(chunk).unwrap());
            receiving.finish()
        };
        assert!(receive(&bytes[..bytes.len() - 1]).is_err());
        drop(receive(&bytes).unwrap());
        assert_eq!(fs::read_dir(to.path()).unwrap().count(), 0);
        snapshots.persist(receive(&bytes).unwrap()).unwrap();
        assert_eq!(Snapshots::open(to.path()).unwrap().newest().unwrap().header().records, 1000);
    }
}
