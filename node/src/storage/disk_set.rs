//! The replicas on all disks of a node. The cluster sees one node, which has at most one replica of a material.
//!
//! Each disk has its own journal and locks, so one that hangs holds up no other. Two disks have the same material only during a
//! move, or when a failed disk returns. The higher generation counts then, and the other copy stays until it is verified.

use super::{
    blobs::{Blob, DiskBlobs, OpenFiles, ReadTracker, RemoveOutcome, RepairContext},
    disk::{DataLayout, DiskSpace, Drive, FolderLock, NoSpace, SpaceReservation},
    identity::disk_id,
    incoming::IncomingReplica,
    new_transfer::PATIENCE,
};
use microtome_incoming_http::health::{FolderCheck, Probe};
use microtome_proto::{
    Generation, MaterialId, internal::InventoryEntry, placement::room_less_load, recovery::VersionedDescription,
};
use parking_lot::{Mutex, RwLock};
use std::{
    cmp::Reverse,
    collections::HashSet,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// A data folder in use.
pub(crate) struct Disk {
    pub(crate) id: Option<String>,
    pub(crate) drive: Drive,
    pub(crate) layout: DataLayout,
    pub(crate) space: Arc<DiskSpace>,
    pub(crate) blobs: DiskBlobs,
    pub(crate) check: Arc<FolderCheck>,
    /// What the last check has found.
    pub(crate) fault: Mutex<Option<String>>,
    /// Whether the last check has found that the folder is no longer there.
    pub(crate) has_vanished: AtomicBool,
    pub(crate) space_probe: Probe<()>,
    /// The materials whose folders are being created.
    pub(super) beginning: Mutex<HashSet<MaterialId>>,
    pub(super) is_draining: AtomicBool,
    /// Exclusive while a replica changes over to another disk.
    handover: RwLock<()>,
    lock: Mutex<Option<FolderLock>>,
}

impl Disk {
    pub(crate) fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::Relaxed)
    }

    /// Lets another process have the folder.
    pub(crate) fn unlock(&self) {
        self.lock.lock().take();
    }

    /// Blocks.
    pub(super) fn reserve(&self, size: u64) -> Result<SpaceReservation, NoSpace> {
        let room = self.space.try_reserve(size)?;
        // Its drain may have begun, and found no reservation.
        if self.is_draining() { Err(NoSpace::NoDisk) } else { Ok(room) }
    }

    fn rating(&self, size: u64) -> f64 {
        if self.layout.latency.is_sick() || self.layout.latency.longest_wait() >= PATIENCE {
            return f64::MIN;
        }
        let usage = self.space.last_usage();
        let taken = self.space.reserve() as f64 + self.space.reserved_for_transfers() as f64 + size as f64;
        room_less_load((usage.free as f64 - taken) / usage.total.max(1) as f64, self.space.reservations() as f64)
    }
}

/// All complete replicas on this node. The methods that change one are those of [`DiskBlobs`].
pub(crate) struct Blobs {
    disks: RwLock<Vec<Arc<Disk>>>,
    /// Makes equally good disks take turns.
    turn: AtomicUsize,
    pub(crate) may_have_duplicates: Notify,
    reserve: Option<u64>,
    pub(crate) open_files: Arc<OpenFiles>,
    repair_context: RepairContext,
}

impl Blobs {
    /// Keeps at most `open_max` replicas open, and `reserve` bytes of each disk free.
    pub(crate) fn new(open_max: usize, reserve: Option<u64>, repair_context: RepairContext) -> Self {
        Self {
            disks: RwLock::default(),
            turn: AtomicUsize::new(0),
            may_have_duplicates: Notify::new(),
            reserve,
            open_files: Arc::new(OpenFiles::new(open_max)),
            repair_context,
        }
    }

    /// Starts to use a folder. Returns its interrupted transfers too. Blocks.
    pub(super) fn attach(
        &self,
        layout: DataLayout,
        lock: FolderLock,
        check: Arc<FolderCheck>,
    ) -> io::Result<(Arc<Disk>, Vec<IncomingReplica>)> {
        let others: Vec<_> = self.disks().iter().map(|disk| Arc::clone(&disk.space)).collect();
        let space = DiskSpace::new(layout.root().to_owned(), self.reserve, &others)?;
        let blobs = DiskBlobs::open(layout.clone(), Arc::clone(&self.open_files), self.repair_context.clone())?;
        blobs.discard_copy();
        let interrupted = IncomingReplica::load_interrupted(&layout, &blobs)?;
        let disk = Arc::new(Disk {
            id: disk_id(&layout.disk_id()),
            drive: Drive::below(layout.root()),
            layout,
            space,
            blobs,
            check,
            fault: Mutex::default(),
            has_vanished: AtomicBool::new(false),
            space_probe: Probe::new(0),
            beginning: Mutex::default(),
            is_draining: AtomicBool::new(false),
            handover: RwLock::default(),
            lock: Mutex::new(Some(lock)),
        });
        self.disks.write().push(Arc::clone(&disk));
        self.may_have_duplicates.notify_one();
        // Errors before a disk was given up may have marked intact replicas.
        self.repair_context.notify_damage();
        Ok((disk, interrupted))
    }

    /// Returns the material's replica on each disk that has one, beginning with the one that counts.
    pub(crate) fn copies(&self, id: &MaterialId) -> Vec<(Arc<Disk>, Arc<Blob>)> {
        let disks = self.disks.read();
        let mut copies: Vec<_> =
            disks.iter().filter_map(|disk| Some((Arc::clone(disk), disk.blobs.get(id)?))).collect();
        copies.sort_by_key(|(_, blob)| Reverse(blob.manifest().replica.generation));
        copies
    }

    /// Keeps the first copy of a material that proves intact, and deletes those on other disks. Blocks.
    pub(crate) fn remove_duplicates(&self, id: &MaterialId, stop: &CancellationToken) -> io::Result<()> {
        let copies = self.copies(id);
        let Some((kept_on, kept)) = copies.iter().find(|(_, blob)| blob.verify(stop).is_ok()) else {
            return Err(io::Error::other("none of its copies could be verified"));
        };
        for (disk, blob) in copies.iter().filter(|(disk, _)| !Arc::ptr_eq(disk, kept_on)) {
            // No move from either disk is half done.
            let _no_move = disk.handover.read();
            if let Some(_no_move) = kept_on.handover.try_read()
                && self.holds(kept)
                && disk.blobs.holds(blob)
            {
                disk.blobs.remove(id, blob.manifest().replica.generation, Some(&kept.manifest().blake3))?;
            }
        }
        Ok(())
    }

    /// Forgets a disk's replicas, and leaves their files alone.
    pub(super) fn detach(&self, disk: &Arc<Disk>) {
        self.disks.write().retain(|other| !Arc::ptr_eq(other, disk));
        disk.layout.mark_detached();
        disk.unlock();
        disk.blobs.matching(|_| true).iter().for_each(|blob| blob.close());
    }

    pub(crate) fn disks(&self) -> Vec<Arc<Disk>> {
        self.disks.read().clone()
    }

    pub(crate) fn disk_of(&self, incoming: &IncomingReplica) -> io::Result<Arc<Disk>> {
        let layout = incoming.layout();
        let disk =
            self.disks.read().iter().find(|disk| disk.layout.root() == layout.root() && !layout.is_detached()).cloned();
        disk.ok_or_else(|| layout.detached_error())
    }

    /// Returns the disks that take new data, the best first.
    pub(super) fn ranked(&self, size: u64) -> Vec<Arc<Disk>> {
        let mut disks: Vec<_> =
            self.disks().into_iter().filter(|disk| !disk.is_draining()).map(|disk| (0.0, disk)).collect();
        if let count @ 2.. = disks.len() {
            disks.rotate_left(self.turn.fetch_add(1, Ordering::Relaxed) % count);
            disks.iter_mut().for_each(|(rating, disk)| *rating = disk.rating(size));
            disks.sort_by(|a, b| b.0.total_cmp(&a.0));
        }
        disks.into_iter().map(|(_, disk)| disk).collect()
    }

    /// Reserves room on the best disk that has it. Blocks.
    fn reserve(&self, size: u64) -> Result<(Arc<Disk>, SpaceReservation), NoSpace> {
        let mut refusal = None;
        for disk in
            self.ranked(size).into_iter().filter(|disk| !disk.layout.latency.hangs() && disk.check.is_same_folder())
        {
            match disk.reserve(size) {
                Ok(room) => return Ok((disk, room)),
                Err(error) => refusal = refusal.or(Some(error)),
            }
        }
        Err(refusal.unwrap_or(NoSpace::NoDisk))
    }

    /// Moves a replica to the best other disk, unless it is deleted or replaced meanwhile. One move at a time. Blocks.
    pub(crate) fn move_off(
        &self,
        from: &Disk,
        blob: &Arc<Blob>,
        pace: impl Fn(u64) -> io::Result<()>,
    ) -> io::Result<()> {
        if self.copies(&blob.manifest().replica.material).len() > 1 {
            return Err(io::Error::other("another disk has a copy, and neither is verified yet"));
        }
        let (to, room) = self.reserve(blob.len()).map_err(io::Error::other)?;
        let moved = to.blobs.copy_from(blob, &room, pace).and_then(|()| {
            let (_handover, replica) = (from.handover.write(), &blob.manifest().replica);
            if from.blobs.holds(blob) && !std::ptr::eq(from, &raw const *to) && !to.layout.is_detached() {
                to.blobs.publish_copy(blob)?;
                // Waits for lookups that have passed the new disk, and must still find the old replica.
                drop(self.disks.write());
                from.blobs.remove(&replica.material, replica.generation, None)?;
            }
            Ok(())
        });
        if !to.layout.is_detached() {
            to.blobs.discard_copy();
        }
        if from.blobs.holds(blob) { moved } else { Ok(()) }
    }

    pub(crate) fn find(&self, id: &MaterialId) -> Option<(Arc<Disk>, Arc<Blob>)> {
        let disks = self.disks.read();
        let found = disks.iter().filter_map(|disk| Some((disk, disk.blobs.get(id)?)));
        found
            .min_by_key(|(_, blob)| Reverse(blob.manifest().replica.generation))
            .map(|(disk, blob)| (Arc::clone(disk), blob))
    }

    pub(crate) fn get(&self, id: &MaterialId) -> Option<Arc<Blob>> {
        self.find(id).map(|(_, blob)| blob)
    }

    /// Whether `blob` is still the current replica of its material.
    pub(crate) fn holds(&self, blob: &Arc<Blob>) -> bool {
        self.disks.read().iter().any(|disk| disk.blobs.holds(blob))
    }

    /// Sorted by material id.
    fn matching(&self, filter: impl Fn(&Blob) -> bool) -> Vec<Arc<Blob>> {
        fn key(blob: &Blob) -> (&MaterialId, Reverse<Generation>) {
            (&blob.manifest().replica.material, Reverse(blob.manifest().replica.generation))
        }
        let mut all: Vec<_> = self.disks.read().iter().flat_map(|disk| disk.blobs.matching(&filter)).collect();
        all.sort_unstable_by(|a, b| key(a).cmp(&key(b)));
        all.dedup_by(|a, b| key(a).0 == key(b).0);
        all
    }

    /// Lists all replicas, sorted by material id.
    pub(crate) fn inventory(&self) -> Vec<InventoryEntry> {
        self.matching(|_| true).iter().map(|blob| blob.inventory_entry()).collect()
    }

    /// Returns the sorted material ids of all replicas.
    pub(crate) fn ids(&self) -> Vec<MaterialId> {
        self.matching(|_| true).iter().map(|blob| blob.manifest().replica.material.clone()).collect()
    }

    /// Lists replicas with known damage.
    pub(crate) fn damaged(&self) -> Vec<Arc<Blob>> {
        self.matching(Blob::is_damaged)
    }

    /// Lists upload parts.
    pub(crate) fn parts(&self) -> Vec<Arc<Blob>> {
        self.matching(|blob| blob.manifest().replica.is_partial())
    }

    /// Returns the number of replicas and their total size in bytes.
    pub(crate) fn totals(&self) -> (u64, u64) {
        self.disks().iter().map(|disk| disk.blobs.totals()).fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1))
    }

    /// Runs `change` on the replica's disk, where it stays meanwhile. Returns `None` if there is no replica.
    fn change<T>(&self, id: &MaterialId, change: impl FnOnce(&DiskBlobs) -> io::Result<T>) -> io::Result<Option<T>> {
        while let Some((disk, blob)) = self.find(id) {
            disk.layout.refuse_if_hanging()?;
            let _no_move = disk.handover.read();
            if disk.blobs.holds(&blob) {
                return change(&disk.blobs).map(Some);
            }
        }
        Ok(None)
    }

    pub(crate) fn adopt(&self, id: &MaterialId, generation: Generation) -> io::Result<Arc<Blob>> {
        Ok(self.change(id, |disk| disk.adopt(id, generation))?.ok_or(io::ErrorKind::NotFound)?)
    }

    pub(crate) fn set_description(&self, id: &MaterialId, description: VersionedDescription) -> io::Result<()> {
        self.change(id, |disk| disk.set_description(id, description)).map(drop)
    }

    pub(crate) fn remove(
        &self,
        id: &MaterialId,
        generation: Generation,
        blake3: Option<&str>,
    ) -> io::Result<RemoveOutcome> {
        let mut outcome = RemoveOutcome::Absent;
        while outcome != RemoveOutcome::Newer
            && let Some(next) = self.change(id, |disk| disk.remove(id, generation, blake3))?
        {
            outcome = next;
        }
        Ok(outcome)
    }

    pub(crate) fn quarantine(&self, blob: &Arc<Blob>, reason: &str) -> io::Result<bool> {
        Ok(self.change(&blob.manifest().replica.material, |disk| disk.quarantine(blob, reason))? == Some(true))
    }

    pub(crate) fn rename_misnamed(&self, id: &MaterialId, blake3: &str) -> io::Result<Option<MaterialId>> {
        Ok(self.change(id, |disk| disk.rename_misnamed(id, blake3))?.flatten())
    }

    /// Closes replicas opened more than `age` ago, so that later reads verify them again.
    pub(crate) fn close_opened_before(&self, age: Duration) {
        self.open_files.close_opened_before(age);
    }

    pub(crate) fn reads(&self) -> &ReadTracker {
        &self.open_files.reads
    }

    pub(crate) fn repair_context(&self) -> &RepairContext {
        &self.repair_context
    }
}
