//! The one receiver of copies: of the second copy of an upload while that arrives, and of repairs and moves, from other
//! nodes or from an archive.
//!
//! Ranges are fetched from all sources in parallel, and [hashed](hashes) before they are written. Nothing is published
//! before the root of those hashes is checked. Durable ranges are never fetched again, even after a crash. The coordinators
//! decide placement and repeat the order until the replica exists. If the hash is known from the start, received ranges
//! are readable, so coordinators can send readers here if no complete replica is reachable.

mod durable_ranges;
mod hashes;
mod leaves;
mod pull;
mod small_file;
mod source_stream;
mod sources;

use super::{Transfers, material_locks::MaterialLocks, upload::Uploads};
use crate::{
    pixels::overview,
    replicas::reports::FailureGuard,
    spawn_helpers::blocking,
    storage::{
        blobs::{Blob, ReceivedRanges, ReplicaSpec},
        disk::{NoSpace, SpaceReservation},
        incoming::{IncomingReplica, TransferSpec},
        new_transfer::NoPlace,
    },
};
use durable_ranges::DurableRanges;
use microtome_incoming_http::traces::SPANS;
use microtome_outgoing_http::retry_delay;
use microtome_proto::{
    Generation, MaterialId, Problem,
    internal::{self, ReplicaReport, Reserve},
    token::Transfer,
};
use parking_lot::Mutex;
use sources::CloneSources;
use std::{
    collections::HashMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tracing::{Instrument as _, info_span};

/// Maximum number of clones that transfer data concurrently. Others wait. The second copy of an upload never does.
const CONCURRENT_CLONES_MAX: usize = 2;
/// Delay after a clone found no usable source. Doubles up to `RETRY_DELAY_MAX`.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(15);

/// The clones in progress on this node.
#[derive(Debug)]
pub(crate) struct Clones {
    clones: Mutex<HashMap<MaterialId, Arc<CloneTask>>>,
    /// Held while a clone is admitted or aborted, so that two transfers never share a folder.
    changing: MaterialLocks,
    slots: Semaphore,
}

/// One clone. It stays registered as long as its folder exists, even while it waits for the next order.
#[derive(Debug)]
struct CloneTask {
    incoming: IncomingReplica,
    reservation: SpaceReservation,
    /// Bytes written.
    written: AtomicU64,
    /// Ranges written.
    arrived: Arc<ReceivedRanges>,
    /// A readable view of the received ranges.
    readable: Option<Arc<Blob>>,
    sources: CloneSources,
    cancel: CancellationToken,
    /// Held during the transfer.
    busy: tokio::sync::Mutex<()>,
    /// When the next attempt is due, and the number of failed ones.
    backoff: Mutex<Option<(Instant, u32)>>,
    /// Why the last attempt could not read the archive. Cleared when data arrives.
    restore_error: Mutex<Option<String>>,
}

#[derive(Debug, thiserror::Error)]
enum CloneError {
    /// The clone was aborted or the node is stopping.
    #[error("the clone was cancelled")]
    Cancelled,
    /// No source delivered the missing data.
    #[error("no source can deliver the missing data; last error: {0}")]
    Sources(String),
    #[error(transparent)]
    NoPlace(#[from] NoPlace),
    #[error("the disk failed: {0}")]
    Disk(#[from] io::Error),
}

impl Default for Clones {
    fn default() -> Self {
        Self {
            clones: Mutex::default(),
            changing: MaterialLocks::default(),
            slots: Semaphore::new(CONCURRENT_CLONES_MAX),
        }
    }
}

impl Clones {
    /// Progress of each clone, for the heartbeat.
    pub(crate) fn progress(&self) -> Vec<internal::Incoming> {
        let progress = |cloning: &Arc<CloneTask>| internal::Incoming {
            material: cloning.spec().replica.material.clone(),
            generation: cloning.spec().replica.generation,
            offset: cloning.written.load(Ordering::Relaxed),
            check: None,
        };
        self.clones.lock().values().map(progress).collect()
    }

    pub(super) fn on_detached_disks(&self) -> Vec<ReplicaSpec> {
        self.clones
            .lock()
            .values()
            .filter(|cloning| cloning.incoming.layout().is_detached())
            .map(|cloning| cloning.spec().replica.clone())
            .collect()
    }

    pub(crate) fn restore_errors(&self) -> Vec<(MaterialId, String)> {
        let clones = self.clones.lock();
        clones.iter().filter_map(|(id, cloning)| Some((id.clone(), cloning.restore_error.lock().clone()?))).collect()
    }

    /// Registers the clones interrupted by a restart. Each resumes with its next order. Blocks.
    pub(crate) fn restore(transfers: &Transfers, interrupted: Vec<IncomingReplica>) {
        for incoming in interrupted {
            let durable = DurableRanges::read(incoming.folder(), incoming.spec().size);
            let Ok(target) = transfers.store.blobs.disk_of(&incoming) else { continue };
            let reservation = target.space.restore_reservation(incoming.space_needed());
            transfers.clones.insert(CloneTask::new(transfers, incoming, reservation, &durable));
        }
    }

    /// Reserves the room for the second copy of an upload, and begins it in the background.
    pub(crate) async fn reserve_second_copy(transfers: &Arc<Transfers>, wanted: Reserve) -> Result<(), Problem> {
        let id = &wanted.material;
        if transfers.store.blobs.get(id).is_none() && !transfers.store.has_unreported_failure(id) {
            Self::admit(transfers, TransferSpec::clone_of(wanted.clone())).await?;
        }
        let owner = Arc::clone(transfers);
        transfers.store.tasks.spawn(Box::pin(async move { Self::follow(&owner, wanted).await }));
        Ok(())
    }

    /// Like [`Self::execute`], for the second copy of an upload.
    pub(crate) async fn follow(transfers: &Arc<Transfers>, wanted: Reserve) {
        let sources = Vec::from_iter(wanted.follows.clone());
        Self::execute(transfers, TransferSpec::clone_of(wanted), &sources).await;
    }

    /// Executes a clone order. Returns when the replica is complete or cannot make progress. If the clone is already
    /// running, only updates its sources.
    pub(crate) async fn execute(transfers: &Arc<Transfers>, spec: TransferSpec, sources: &[String]) {
        if let Some(blob) = transfers.store.blobs.get(&spec.replica.material) {
            // The coordinators compare a second copy with the first.
            if spec.is_second_copy() || Some(&blob.manifest().blake3) == spec.blake3.as_ref() {
                return adopt_existing(transfers, &blob, &spec).await;
            }
            let (owner, id) = (Arc::clone(transfers), spec.replica.material.clone());
            let other = blob.manifest().blake3.clone();
            if let Err(error) = blocking(move || owner.store.blobs.rename_misnamed(&id, &other)).await {
                return tracing::warn!(material = %spec.replica.material, %error, "cannot move a replica of another material that has the same id");
            }
            transfers.store.inventory_outdated.store(true, Ordering::Relaxed);
        }
        if transfers.store.has_unreported_failure(&spec.replica.material) {
            // The pending failure report could cancel the new clone.
            return;
        }
        let id = spec.replica.material.clone();
        let generation = spec.replica.generation;
        let cloning = match Self::admit(transfers, spec).await {
            Ok(Some(cloning)) => cloning,
            Ok(None) => return,
            Err(error) => return report_failure(transfers.store.failure_guard(&id), generation, &error.into()),
        };
        // A node that reads the file in a source is among them.
        let may_serve = |url: &&String| **url != transfers.store.url || !transfers.store.sources.roots.get().is_empty();
        cloning.sources.offer(transfers.archives.with_second_copies(sources).iter().filter(may_serve));
        let Ok(_busy) = cloning.busy.try_lock() else { return };
        if cloning.is_backing_off() {
            return;
        }
        let span = info_span!(target: SPANS, parent: None, "clone", material = %id);
        Self::run_and_report(transfers, &cloning, generation, sources).instrument(span).await;
    }

    async fn run_and_report(
        transfers: &Arc<Transfers>,
        cloning: &Arc<CloneTask>,
        generation: Generation,
        sources: &[String],
    ) {
        let id = cloning.spec().replica.material.clone();
        match cloning.run(transfers).await {
            Ok(blob) => {
                transfers.clones.remove(cloning);
                if let Some(described) = &cloning.spec().replica.description {
                    overview::prepare_if_new(&blob, described.description.created_at);
                }
                let entry = blob.inventory_entry();
                tracing::info!(size = entry.size, "clone completed");
                let (size, blake3) = (entry.size, entry.blake3);
                drop(transfers.store.report(id, ReplicaReport::Verified { generation, size, blake3 }));
            }
            Err(CloneError::Cancelled) => {}
            Err(ref error @ CloneError::Sources(ref cause)) => {
                let is_repeated = cloning.backoff.lock().is_some();
                // A sender may be waiting for a second copy, so the next order tries again.
                if !cloning.spec().is_second_copy() {
                    cloning.back_off();
                }
                // A coordinator whose clock was ahead gives a ticket that is not valid yet.
                transfers.store.tickets.forget(Transfer::Fetch, &id).await;
                let is_restore = sources.iter().any(|source| source.starts_with(internal::ARCHIVE_SOURCE_PREFIX));
                *cloning.restore_error.lock() = is_restore.then(|| cause.clone());
                // A material that was just deleted has no source either, but its order is not repeated.
                if is_repeated {
                    tracing::warn!(%error, "clone stalled; will retry");
                } else {
                    tracing::debug!(%error, "clone stalled; will retry");
                }
            }
            Err(error @ (CloneError::NoPlace(_) | CloneError::Disk(_))) => {
                if matches!(&error, CloneError::Disk(cause) if cause.kind() == io::ErrorKind::StorageFull) {
                    cloning.reservation.space().mark_full();
                }
                let guard = transfers.store.failure_guard(&id);
                transfers.clones.remove(cloning);
                let discarded = Arc::clone(cloning);
                let _ = blocking(move || discarded.incoming.discard()).await;
                transfers.store.empty_trash();
                report_failure(guard, generation, &error);
            }
        }
    }

    /// Aborts a clone if its generation is at most `generation`, and moves its data to the trash.
    pub(crate) async fn abort(transfers: &Arc<Transfers>, id: &MaterialId, generation: Generation) -> io::Result<()> {
        let _changing = transfers.clones.changing.lock(id).await;
        let Some(cloning) = transfers.clones.get(id).filter(|cloning| cloning.spec().replica.generation <= generation)
        else {
            return Ok(());
        };
        cloning.abort().await;
        transfers.clones.remove(&cloning);
        blocking(move || cloning.incoming.discard()).await
    }

    /// Returns the clone for an order: the existing one, one that reuses the data of an older assignment, or a new one.
    /// Returns `None` if the order is stale.
    async fn admit(transfers: &Arc<Transfers>, spec: TransferSpec) -> Result<Option<Arc<CloneTask>>, NoPlace> {
        let _changing = transfers.clones.changing.lock(&spec.replica.material).await;
        if let Some(existing) = transfers.clones.get(&spec.replica.material) {
            let existing_spec = existing.spec();
            if existing_spec.replica.generation >= spec.replica.generation {
                return Ok((existing_spec.replica.generation == spec.replica.generation).then_some(existing));
            }
            existing.abort().await;
            transfers.clones.remove(&existing);
            // A second copy has no hash, so its unverified ranges never pass for those of another clone.
            if (existing_spec.size, &existing_spec.blake3) == (spec.size, &spec.blake3) {
                let (incoming, durable) = blocking(move || {
                    let incoming = existing.incoming.reassigned(spec)?;
                    let durable = DurableRanges::read(incoming.folder(), incoming.spec().size);
                    Ok((incoming, durable))
                })
                .await?;
                let reservation =
                    transfers.store.blobs.disk_of(&incoming)?.space.restore_reservation(incoming.space_needed());
                return Ok(Some(transfers.clones.insert(CloneTask::new(transfers, incoming, reservation, &durable))));
            }
            blocking(move || existing.incoming.discard()).await?;
        }
        // A repeated order can come just after the clone has ended.
        if transfers.store.blobs.get(&spec.replica.material).is_some() {
            return Ok(None);
        }
        if transfers.uploads.is_newer(&spec.replica.material, spec.replica.generation) {
            return Ok(None);
        }
        if Uploads::abort(transfers, &spec.replica.material, spec.replica.generation).await? {
            tracing::info!(material = %spec.replica.material, "replacing an upload with a clone");
        }
        let size = spec.size;
        let (incoming, reservation) = transfers.store.blobs.begin_transfer(spec, size).await?;
        let none = DurableRanges::empty(incoming.spec().size);
        Ok(Some(transfers.clones.insert(CloneTask::new(transfers, incoming, reservation, &none))))
    }

    /// Blocks admitting and aborting the material's clone until the guard is dropped.
    pub(crate) async fn lock_changes(&self, id: &MaterialId) -> tokio::sync::OwnedMutexGuard<()> {
        self.changing.lock(id).await
    }

    pub(crate) fn is_in_progress(&self, id: &MaterialId) -> bool {
        self.clones.lock().contains_key(id)
    }

    /// Returns a readable view of a clone in progress.
    pub(crate) fn readable(&self, id: &MaterialId) -> Option<Arc<Blob>> {
        self.clones.lock().get(id)?.readable.clone()
    }

    fn get(&self, id: &MaterialId) -> Option<Arc<CloneTask>> {
        self.clones.lock().get(id).cloned()
    }

    fn insert(&self, cloning: CloneTask) -> Arc<CloneTask> {
        let cloning = Arc::new(cloning);
        self.clones.lock().insert(cloning.spec().replica.material.clone(), Arc::clone(&cloning));
        cloning
    }

    fn remove(&self, cloning: &Arc<CloneTask>) {
        let mut clones = self.clones.lock();
        if clones.get(&cloning.spec().replica.material).is_some_and(|other| Arc::ptr_eq(other, cloning)) {
            clones.remove(&cloning.spec().replica.material);
        }
        cloning.reservation.set_left(0);
        if let Some(blob) = &cloning.readable
            && !blob.latency.hangs()
        {
            blob.close();
        }
    }
}

impl CloneTask {
    /// Creates a clone that already has the ranges in `durable`.
    fn new(
        transfers: &Transfers,
        incoming: IncomingReplica,
        reservation: SpaceReservation,
        durable: &DurableRanges,
    ) -> Self {
        let arrived = durable.arrived();
        let manifest = incoming.spec().blake3.clone().map(|hash| incoming.manifest(hash));
        let arriving = |manifest| {
            transfers.store.blobs.disk_of(&incoming).ok()?.blobs.arriving(
                manifest,
                incoming.folder(),
                Arc::clone(&arrived),
            )
        };
        Self {
            written: AtomicU64::new(durable.bytes()),
            readable: manifest.and_then(arriving),
            arrived,
            incoming,
            reservation,
            sources: CloneSources::default(),
            cancel: CancellationToken::new(),
            busy: tokio::sync::Mutex::default(),
            backoff: Mutex::default(),
            restore_error: Mutex::default(),
        }
    }

    fn spec(&self) -> &TransferSpec {
        self.incoming.spec()
    }

    /// Waits for a slot if it needs one, then pulls.
    async fn run(self: &Arc<Self>, transfers: &Arc<Transfers>) -> Result<Arc<Blob>, CloneError> {
        let mut slot = None;
        if !self.spec().is_second_copy() {
            let acquired = self.unless_cancelled(transfers, transfers.clones.slots.acquire()).await?;
            slot = Some(acquired.map_err(io::Error::other)?);
        }
        self.incoming.layout().latency.holding(slot, Box::pin(pull::pull(transfers, self))).await
    }

    async fn unless_cancelled<T>(&self, transfers: &Transfers, work: impl Future<Output = T>) -> Result<T, CloneError> {
        tokio::select! {
            () = self.cancel.cancelled() => Err(CloneError::Cancelled),
            () = transfers.store.stop.cancelled() => Err(CloneError::Cancelled),
            done = work => Ok(done),
        }
    }

    /// Waits until the limit on the rate of repairs lets these bytes pass. It does not apply to uploads.
    async fn pace(&self, transfers: &Transfers, bytes: u64) {
        if !self.spec().is_second_copy() {
            transfers.store.clone_limit.pass(bytes).await;
        }
    }

    /// Cancels the clone and waits for it to stop.
    async fn abort(&self) {
        self.cancel.cancel();
        drop(self.incoming.layout().while_attached(self.busy.lock()).await);
    }

    fn set_written(&self, bytes: u64) {
        self.written.store(bytes, Ordering::Relaxed);
        *self.restore_error.lock() = None;
        self.reservation.set_left(self.spec().size - bytes.min(self.spec().size));
    }

    fn is_backing_off(&self) -> bool {
        self.backoff.lock().is_some_and(|(due_at, _)| Instant::now() < due_at)
    }

    fn back_off(&self) {
        let mut back_off = self.backoff.lock();
        let failures = back_off.map_or(0, |(_, failures)| failures);
        *back_off = Some((Instant::now() + retry_delay(RETRY_DELAY_MIN, RETRY_DELAY_MAX, failures), failures + 1));
    }
}

/// Handles an order for a replica that already exists, from an earlier assignment or because its report was lost.
async fn adopt_existing(transfers: &Arc<Transfers>, blob: &Arc<Blob>, spec: &TransferSpec) {
    let entry = blob.inventory_entry();
    if entry.generation > spec.replica.generation {
        return;
    }
    if entry.generation < spec.replica.generation {
        let (owner, id, generation) = (Arc::clone(transfers), entry.material.clone(), spec.replica.generation);
        if let Err(error) = blocking(move || owner.store.blobs.adopt(&id, generation)).await {
            return report_failure(
                transfers.store.failure_guard(&entry.material),
                spec.replica.generation,
                &error.into(),
            );
        }
    }
    let report =
        ReplicaReport::Verified { generation: spec.replica.generation, size: entry.size, blake3: entry.blake3 };
    drop(transfers.store.report(entry.material, report));
}

fn report_failure(guard: FailureGuard, generation: Generation, error: &CloneError) {
    tracing::warn!(material = %guard.material(), %error, "clone failed");
    let lacks_room = matches!(error, CloneError::NoPlace(NoPlace::Full(NoSpace::Full { .. })));
    guard.report(ReplicaReport::Failed { generation, reason: error.to_string(), lacks_room });
}
