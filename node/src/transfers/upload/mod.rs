//! Resumable uploads, whose data comes in order from a client or from local parts that are concatenated.
//!
//! The coordinator reserves space here before it gives the URL to the client. The connection thread fills 2 MiB buffers
//! while earlier ones are written, hashed and [fed](feed) to a second node. After the last byte the folder becomes a durable
//! replica, and the hash is reported. The client gets its response once the coordinators confirm it.
//!
//! Invariants:
//! - Only the newest request may write to an upload.
//! - An offset is returned only for durable data.
//!
//! This module sees only the request body. The `http` module handles the protocol.

mod append;
mod body;
mod check_state;
mod checksum;
mod complete;
mod concat;
mod cut;
mod expire;
mod feed;
mod hard_linked;
mod idle_timer;
mod incomplete_last_group;
mod lease;
mod operator_check;
mod part_reader;
mod resume;
mod small_upload;
mod state;
mod write_pipeline;
mod writer;

pub(crate) use append::{AppendParams, Appended};
pub(crate) use body::{UploadBody, too_long};
pub(crate) use checksum::DeclaredChecksum;
pub(crate) use feed::Arriving;
pub(crate) use state::Upload;

use super::{Transfers, clone::Clones};
use crate::storage::{
    blobs::ReplicaSpec,
    disk::{self, NoSpace},
    incoming::{IncomingReplica, TransferSpec},
};
use microtome_proto::{
    Code, Generation, MaterialId, Problem,
    internal::{self, DEFERRED_ROOM, Reserve, SIZE_DEFERRED},
    limits::{CHECK_STATUSES_MAX, UPLOADS_MAX},
};
use parking_lot::RwLock;
use state::WriterState;
use std::{collections::HashMap, io, sync::Arc, time::Duration};

/// Bytes between checkpoints, which limits the loss in a crash. A body with a checksum is kept completely or not at
/// all.
const CHECKPOINT_BYTES: u64 = 64 << 20;
/// Interval at which an abort revokes the writer lease again.
const REVOKE_INTERVAL: Duration = Duration::from_secs(1);

/// The uploads in progress on this node.
#[derive(Debug, Default)]
pub(crate) struct Uploads {
    uploads: RwLock<HashMap<MaterialId, Arc<Upload>>>,
    /// Idle time after which an upload expires. `None` means never.
    expire_after: Option<Duration>,
    /// Serialises concatenations, because a disk finishes them faster one at a time.
    concatenating: tokio::sync::Mutex<()>,
    /// Wakes those who wait for an upload to be reserved.
    added: tokio::sync::Notify,
}

impl Uploads {
    pub(crate) fn new(expire_after: Option<Duration>) -> Self {
        Self { expire_after, ..Self::default() }
    }

    pub(crate) fn get(&self, id: &MaterialId) -> Option<Arc<Upload>> {
        self.uploads.read().get(id).cloned()
    }

    /// Whether the material has an upload with a newer generation.
    pub(crate) fn is_newer(&self, id: &MaterialId, generation: Generation) -> bool {
        self.get(id).is_some_and(|upload| upload.spec().replica.generation > generation)
    }

    fn all(&self) -> Vec<Arc<Upload>> {
        self.uploads.read().values().cloned().collect()
    }

    /// Progress of each upload, for the heartbeat.
    pub(crate) fn progress(&self) -> Vec<internal::Incoming> {
        let mut checks = 0;
        let progress = |upload: &Arc<Upload>| internal::Incoming {
            material: upload.spec().replica.material.clone(),
            generation: upload.spec().replica.generation,
            offset: upload.durable(),
            check: upload.check_status().filter(|_| {
                checks += 1;
                checks <= CHECK_STATUSES_MAX
            }),
        };
        self.uploads.read().values().map(progress).collect()
    }

    pub(super) fn on_detached_disks(&self) -> Vec<ReplicaSpec> {
        self.uploads
            .read()
            .values()
            .filter(|upload| upload.incoming.layout().is_detached())
            .map(|upload| upload.spec().replica.clone())
            .collect()
    }

    /// Returns why an upload is waiting for its check, if one is.
    pub(crate) fn check_error(&self) -> Option<String> {
        self.uploads.read().values().find_map(|upload| Some(upload.check_state.failed.lock().as_ref()?.reason.clone()))
    }

    /// Reserves space for an upload and creates its folder. Idempotent. An empty file completes immediately.
    ///
    /// # Errors
    /// - `no_space` only if this node has none of the data, because the coordinators may then move the upload.
    /// - `stale_generation` if a newer assignment exists.
    /// - `not_ready` while the inventory is being reported.
    /// - Disk errors.
    pub(crate) async fn reserve(transfers: &Arc<Transfers>, reserve: Reserve) -> Result<(), Problem> {
        // An upload can move to the node that was taking its second copy.
        let earlier = Generation(reserve.generation.0.saturating_sub(1));
        Clones::abort(transfers, &reserve.material, earlier).await.map_err(|error| disk::problem(&error))?;
        // Also makes a duplicate order create only one folder.
        let _changing = transfers.clones.lock_changes(&reserve.material).await;
        if transfers.clones.is_in_progress(&reserve.material) {
            let detail = format!("{} is being cloned to this node under a newer assignment", reserve.material);
            return Err(Problem::new(Code::StaleGeneration, detail));
        }
        if let Some(upload) = transfers.uploads.get(&reserve.material) {
            let spec = upload.spec();
            // A deferred size may have been declared since.
            let same_size = spec.size == reserve.size || reserve.size == SIZE_DEFERRED;
            if reserve.gives_back && spec.replica.generation == reserve.generation {
                return upload.release_if_empty(transfers).await;
            }
            if spec.replica.generation == reserve.generation && same_size {
                return Ok(());
            }
            if spec.replica.generation >= reserve.generation {
                return Err(Problem::new(
                    Code::StaleGeneration,
                    format!(
                        "the upload of {} is assigned under generation {}",
                        reserve.material, spec.replica.generation
                    ),
                ));
            }
        }
        // Check replicas after uploads: a completing upload is added to the replicas before it is removed from the
        // uploads.
        if let Some(blob) = transfers.store.blobs.get(&reserve.material) {
            return if blob.manifest().replica.generation == reserve.generation {
                Ok(())
            } else {
                Err(Problem::new(
                    Code::NotReady,
                    format!("this node has a replica of {} under another assignment", reserve.material),
                ))
            };
        }
        let reported = transfers.inventory_reported.try_read().ok().filter(|reported| **reported);
        let _reported = reported.ok_or_else(|| {
            Problem::new(Code::NotReady, "this node is still reporting its inventory: retry, or use another node")
        })?;
        if transfers.store.has_unreported_failure(&reserve.material) {
            let detail = format!(
                "an upload of {} failed on this node and has not been reported to the coordinators yet",
                reserve.material
            );
            return Err(Problem::new(Code::NotReady, detail));
        }
        Self::abort(transfers, &reserve.material, reserve.generation).await.map_err(|error| disk::problem(&error))?;
        if transfers.uploads.uploads.read().len() >= UPLOADS_MAX {
            let detail = format!("{UPLOADS_MAX} uploads are in progress on this node: finish or cancel some of them");
            return Err(Problem::new(Code::NoSpace, detail));
        }
        let is_deferred = reserve.size == SIZE_DEFERRED;
        let size = if is_deferred { DEFERRED_ROOM } else { reserve.size };
        let material = reserve.material.clone();
        let (created, reservation) = transfers.store.blobs.begin_transfer(TransferSpec::upload(reserve), size).await?;
        if is_deferred {
            reservation.set_left(0);
        }
        let upload = Arc::new(Upload::new(created, reservation, Duration::ZERO));
        transfers.uploads.uploads.write().insert(material, Arc::clone(&upload));
        transfers.uploads.added.notify_waiters();
        if upload.size() == 0 {
            upload.offset(transfers).await?;
        }
        Ok(())
    }

    /// Registers the uploads interrupted by a restart. A background task verifies their offsets, completes those that
    /// have all their data, and then runs the expiry and check retry loops.
    pub(crate) fn restore(transfers: &Arc<Transfers>, interrupted: Vec<IncomingReplica>) {
        for incoming in interrupted {
            let Ok(target) = transfers.store.blobs.disk_of(&incoming) else { continue };
            let reservation = target.space.restore_reservation(incoming.space_needed());
            let id = incoming.spec().replica.material.clone();
            let idle = incoming.idle_time();
            let upload = Upload::new(incoming, reservation, idle);
            upload.note_cut();
            transfers.uploads.uploads.write().insert(id, Arc::new(upload));
        }
        let all = transfers.uploads.all();
        let transfers = Arc::clone(transfers);
        transfers.store.tasks.clone().spawn(async move {
            for upload in all {
                if transfers.store.stop.is_cancelled() {
                    return;
                }
                let (restored, owner) = (Arc::clone(&upload), Arc::clone(&transfers));
                let restoring = transfers.store.tasks.spawn(async move {
                    if let Err(problem) = restored.offset(&owner).await {
                        tracing::warn!(material = %restored.spec().replica.material, %problem, "cannot restore an interrupted upload");
                    }
                });
                // A check can be slow, so do not let it delay the other uploads.
                tokio::select! {
                    _ = restoring => {}
                    () = upload.check_state.started() => {}
                }
            }
            tokio::join!(expire::run(&transfers), cut::run(&transfers), retry_checks(&transfers));
        });
    }

    /// Aborts an upload if its generation is at most `generation`, and moves its data to the trash. Returns whether it
    /// did.
    pub(crate) async fn abort(transfers: &Arc<Transfers>, id: &MaterialId, generation: Generation) -> io::Result<bool> {
        let Some(upload) = transfers.uploads.get(id).filter(|upload| upload.spec().replica.generation <= generation)
        else {
            return Ok(false);
        };
        let mut state = loop {
            // Repeat, because a new request may acquire the lease in between.
            upload.leases.revoke_current();
            if let Ok(state) = tokio::time::timeout(REVOKE_INTERVAL, upload.state.lock()).await {
                break state;
            }
            // Its writer may never return.
            if upload.incoming.layout().is_detached() {
                upload.unregister(transfers);
                return Ok(true);
            }
        };
        if matches!(*state, WriterState::Ended) {
            return Ok(false);
        }
        upload.discard(transfers, &mut state).await?;
        Ok(true)
    }
}

async fn retry_checks(transfers: &Arc<Transfers>) {
    if transfers.checks.is_some() {
        operator_check::retry_loop(transfers).await;
    }
}

fn no_space(error: &NoSpace) -> Problem {
    Problem::new(Code::NoSpace, error.to_string())
}
