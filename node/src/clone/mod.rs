//! Cloning: creates a replica by pulling it from the nodes that already have one.
//!
//! Ranges are fetched from all sources in parallel and verified before they are written. Durable ranges are never
//! fetched again, even after a crash. The coordinators decide placement and repeat the order until the replica exists.
//! Received ranges are readable during the clone, so coordinators can send readers here if no complete replica is
//! reachable.

mod leaves;
mod pull;
mod ranges;
mod sources;

use crate::{
    Node,
    blobs::{Arrived, Blob},
    disk::{NoSpace, Promise},
    incoming::{Expected, Incoming},
    reports::Failing,
    tasks::blocking,
    upload::Uploads,
};
use microtome_proto::{
    Generation, MaterialId,
    internal::{self, ReplicaReport},
};
use parking_lot::Mutex;
use ranges::Ranges;
use sources::Sources;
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

/// Maximum number of clones that transfer data concurrently. Others wait.
const PULLING_MAX: usize = 2;
/// Delay after a clone found no usable source. Doubles up to `RETRY_DELAY_MAX`.
const PAUSE_FIRST: Duration = Duration::from_secs(1);
const PAUSE_LONGEST: Duration = Duration::from_secs(15);

/// The clones in progress on this node.
#[derive(Debug)]
pub(crate) struct Clones {
    clones: Mutex<HashMap<MaterialId, Arc<Cloning>>>,
    /// Held while a clone is admitted or aborted, so that two clones never share a folder.
    changing: tokio::sync::Mutex<()>,
    slots: Semaphore,
}

/// One clone. It stays registered as long as its folder exists, even while it waits for the next order.
#[derive(Debug)]
struct Cloning {
    incoming: Incoming,
    promise: Promise,
    /// Bytes written.
    written: AtomicU64,
    /// Ranges written.
    arrived: Arc<Arrived>,
    /// A readable view of the received ranges.
    readable: Option<Arc<Blob>>,
    sources: Sources,
    over: CancellationToken,
    /// Held during the transfer.
    busy: tokio::sync::Mutex<()>,
    pause: Mutex<Option<(Instant, Duration)>>,
}

#[derive(Debug, thiserror::Error)]
enum CloneError {
    /// The clone was aborted or the node is stopping.
    #[error("the clone was cancelled")]
    Over,
    /// No source delivered the missing data.
    #[error("no source can deliver the missing data; last error: {0}")]
    Sources(String),
    #[error(transparent)]
    NoSpace(#[from] NoSpace),
    #[error("the disk failed: {0}")]
    Disk(#[from] io::Error),
}

impl Default for Clones {
    fn default() -> Self {
        Self { clones: Mutex::default(), changing: tokio::sync::Mutex::default(), slots: Semaphore::new(PULLING_MAX) }
    }
}

impl Clones {
    /// Progress of each clone, for the heartbeat.
    pub(crate) fn progress(&self) -> Vec<internal::Incoming> {
        let progress = |cloning: &Arc<Cloning>| internal::Incoming {
            material: cloning.expected().material.clone(),
            generation: cloning.expected().generation,
            offset: cloning.written.load(Ordering::Relaxed),
            check: None,
        };
        self.clones.lock().values().map(progress).collect()
    }

    /// Registers the clones interrupted by a restart. Each resumes with its next order. Blocks.
    pub(crate) fn take_up(node: &Node, left_behind: Vec<Incoming>) {
        for incoming in left_behind {
            let durable = Ranges::read(incoming.folder(), incoming.expected().size);
            let promise = node.space.promise_again(incoming.room_wanted());
            node.clones.insert(Cloning::new(node, incoming, promise, &durable));
        }
    }

    /// Executes a clone order. Returns when the replica is complete or cannot make progress. If the clone is already
    /// running, only updates its sources.
    pub(crate) async fn copy(node: &Arc<Node>, wanted: Expected, sources: &[String]) {
        if let Some(blob) = node.blobs.get(&wanted.material) {
            if Some(&blob.manifest().blake3) == wanted.blake3.as_ref() {
                return already_here(node, &blob, &wanted).await;
            }
            let (owner, id) = (Arc::clone(node), wanted.material.clone());
            let other = blob.manifest().blake3.clone();
            if let Err(error) = blocking(move || owner.blobs.rename_misnamed(&id, &other)).await {
                return tracing::warn!(material = %wanted.material, %error, "cannot move a replica of another material that has the same id");
            }
            node.differs.store(true, Ordering::Relaxed);
        }
        if node.is_failing(&wanted.material) {
            // The pending failure report could cancel the new clone.
            return;
        }
        let id = wanted.material.clone();
        let generation = wanted.generation;
        let cloning = match Self::admit(node, wanted).await {
            Ok(Some(cloning)) => cloning,
            Ok(None) => return,
            Err(error) => return refused(node.failing(&id), generation, &error),
        };
        cloning.sources.offer(sources.iter().filter(|url| **url != node.url));
        let Ok(_busy) = cloning.busy.try_lock() else { return };
        if cloning.is_pausing() {
            return;
        }
        match cloning.run(node).await {
            Ok(blob) => {
                node.clones.remove(&cloning);
                let held = blob.held();
                tracing::info!(material = %id, size = held.size, "clone completed");
                let (size, blake3) = (held.size, held.blake3);
                drop(node.report(id, ReplicaReport::Verified { generation, size, blake3 }));
            }
            Err(CloneError::Over) => {}
            Err(error @ CloneError::Sources(_)) => {
                cloning.pause();
                tracing::warn!(material = %id, %error, "clone stalled; will retry");
            }
            Err(error @ (CloneError::NoSpace(_) | CloneError::Disk(_))) => {
                if matches!(&error, CloneError::Disk(cause) if cause.kind() == io::ErrorKind::StorageFull) {
                    node.space.met_full();
                }
                let failing = node.failing(&id);
                node.clones.remove(&cloning);
                let discarded = Arc::clone(&cloning);
                let _ = blocking(move || discarded.incoming.discard()).await;
                node.empty_trash();
                refused(failing, generation, &error);
            }
        }
    }

    /// Aborts a clone if its generation is at most `generation`, and moves its data to the trash.
    pub(crate) async fn end(node: &Arc<Node>, id: &MaterialId, generation: Generation) -> io::Result<()> {
        let _changing = node.clones.changing.lock().await;
        let Some(cloning) = node.clones.get(id).filter(|cloning| cloning.expected().generation <= generation) else {
            return Ok(());
        };
        cloning.end().await;
        node.clones.remove(&cloning);
        blocking(move || cloning.incoming.discard()).await
    }

    /// Returns the clone for an order: the existing one, one that reuses the data of an older assignment, or a new one.
    /// Returns `None` if the order is stale.
    async fn admit(node: &Arc<Node>, wanted: Expected) -> Result<Option<Arc<Cloning>>, CloneError> {
        let _changing = node.clones.changing.lock().await;
        if let Some(present) = node.clones.get(&wanted.material) {
            let known = present.expected();
            if known.generation >= wanted.generation {
                return Ok((known.generation == wanted.generation).then_some(present));
            }
            present.end().await;
            node.clones.remove(&present);
            if (known.size, &known.blake3) == (wanted.size, &wanted.blake3) {
                let (incoming, durable) = blocking(move || {
                    let incoming = present.incoming.reassigned(wanted)?;
                    let durable = Ranges::read(incoming.folder(), incoming.expected().size);
                    Ok((incoming, durable))
                })
                .await?;
                let promise = node.space.promise_again(incoming.room_wanted());
                return Ok(Some(node.clones.insert(Cloning::new(node, incoming, promise, &durable))));
            }
            blocking(move || present.incoming.discard()).await?;
        }
        if node.uploads.is_newer(&wanted.material, wanted.generation) {
            return Ok(None);
        }
        if Uploads::end(node, &wanted.material, wanted.generation).await? {
            tracing::info!(material = %wanted.material, "replacing an upload with a clone");
        }
        let promise = node.space.promise(wanted.size)?;
        let layout = node.layout.clone();
        let incoming = blocking(move || Incoming::create(&layout, wanted)).await?;
        let none = Ranges::none(incoming.expected().size);
        Ok(Some(node.clones.insert(Cloning::new(node, incoming, promise, &none))))
    }

    /// Blocks admitting and aborting clones until the guard is dropped.
    pub(crate) async fn still(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.changing.lock().await
    }

    pub(crate) fn is_under_way(&self, id: &MaterialId) -> bool {
        self.clones.lock().contains_key(id)
    }

    /// Returns a readable view of a clone in progress.
    pub(crate) fn readable(&self, id: &MaterialId) -> Option<Arc<Blob>> {
        self.clones.lock().get(id)?.readable.clone()
    }

    fn get(&self, id: &MaterialId) -> Option<Arc<Cloning>> {
        self.clones.lock().get(id).cloned()
    }

    fn insert(&self, cloning: Cloning) -> Arc<Cloning> {
        let cloning = Arc::new(cloning);
        self.clones.lock().insert(cloning.expected().material.clone(), Arc::clone(&cloning));
        cloning
    }

    fn remove(&self, cloning: &Arc<Cloning>) {
        let mut clones = self.clones.lock();
        if clones.get(&cloning.expected().material).is_some_and(|other| Arc::ptr_eq(other, cloning)) {
            clones.remove(&cloning.expected().material);
        }
        cloning.promise.set_left(0);
        if let Some(blob) = &cloning.readable {
            blob.close();
        }
    }
}

impl Cloning {
    /// Creates a clone that already has the ranges in `durable`.
    fn new(node: &Node, incoming: Incoming, promise: Promise, durable: &Ranges) -> Self {
        let arrived = durable.arrived();
        let manifest = incoming.expected().blake3.clone().map(|hash| incoming.manifest(hash));
        let arriving = |manifest| node.blobs.arriving(manifest, incoming.folder(), Arc::clone(&arrived));
        Self {
            written: AtomicU64::new(durable.bytes()),
            readable: manifest.and_then(arriving),
            arrived,
            incoming,
            promise,
            sources: Sources::default(),
            over: CancellationToken::new(),
            busy: tokio::sync::Mutex::default(),
            pause: Mutex::default(),
        }
    }

    fn expected(&self) -> &Expected {
        self.incoming.expected()
    }

    /// Waits for a slot, then pulls.
    async fn run(self: &Arc<Self>, node: &Arc<Node>) -> Result<Arc<Blob>, CloneError> {
        let _slot = tokio::select! {
            () = self.over.cancelled() => return Err(CloneError::Over),
            () = node.stop.cancelled() => return Err(CloneError::Over),
            slot = node.clones.slots.acquire() => slot.map_err(io::Error::other)?,
        };
        pull::pull(node, self).await
    }

    /// Cancels the clone and waits for it to stop.
    async fn end(&self) {
        self.over.cancel();
        drop(self.busy.lock().await);
    }

    fn set_written(&self, bytes: u64) {
        self.written.store(bytes, Ordering::Relaxed);
        self.promise.set_left(self.expected().size - bytes.min(self.expected().size));
    }

    fn is_pausing(&self) -> bool {
        self.pause.lock().is_some_and(|(since, pause)| since.elapsed() < pause)
    }

    fn pause(&self) {
        let mut pause = self.pause.lock();
        let next = pause.map_or(PAUSE_FIRST, |(_, last)| (last * 2).min(PAUSE_LONGEST));
        *pause = Some((Instant::now(), next));
    }
}

/// Handles an order for a replica that already exists, from an earlier assignment or because its report was lost.
async fn already_here(node: &Arc<Node>, blob: &Arc<Blob>, wanted: &Expected) {
    let held = blob.held();
    if held.generation > wanted.generation {
        return;
    }
    if held.generation < wanted.generation {
        let (owner, id, generation) = (Arc::clone(node), held.material.clone(), wanted.generation);
        if let Err(error) = blocking(move || owner.blobs.adopt(&id, generation)).await {
            return refused(node.failing(&held.material), wanted.generation, &error.into());
        }
    }
    let report = ReplicaReport::Verified { generation: wanted.generation, size: held.size, blake3: held.blake3 };
    drop(node.report(held.material, report));
}

fn refused(failing: Failing, generation: Generation, error: &CloneError) {
    tracing::warn!(material = %failing.material(), %error, "clone failed");
    failing.failed(generation, error.to_string());
}
