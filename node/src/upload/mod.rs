//! Resumable uploads, whose data comes in order from a client or from local parts that are concatenated.
//!
//! The coordinator reserves space here before it gives the URL to the client. The connection thread fills 2 MiB buffers
//! while earlier ones are written and hashed. After the last byte the folder becomes a durable replica, the hash is
//! reported, and only then does the client get its response.
//!
//! Invariants:
//! - Only the newest request may write to an upload.
//! - An offset is returned only for durable data.
//!
//! This module sees only the request body. The `http` module handles the protocol.

mod check;
mod checksum;
mod complete;
mod expire;
mod fill;
mod join;
mod linked;
mod receive;
mod resume;
mod state;
mod tail;
mod turns;
mod writer;

pub(crate) use checksum::Announced;
pub(crate) use fill::{buffers, too_long};
pub(crate) use state::{Said, Upload};

use crate::{
    Node,
    disk::{self, NoSpace},
    incoming::{Expected, Incoming},
    tasks::blocking,
};
use microtome_proto::{
    Code, Generation, MaterialId, Problem,
    internal::{self, Reserve, SIZE_DEFERRED},
    limits::{CHECKS_TOLD_MAX, UPLOADS_MAX},
};
use parking_lot::RwLock;
use state::State;
use std::{collections::HashMap, io, sync::Arc, time::Duration};

/// Bytes between checkpoints, which limits the loss in a crash. A body with a checksum is kept completely or not at
/// all.
const CHECKPOINT_BYTES: u64 = 64 << 20;
/// Interval at which an abort revokes the writer lease again.
const END_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The uploads in progress on this node.
#[derive(Debug, Default)]
pub(crate) struct Uploads {
    uploads: RwLock<HashMap<MaterialId, Arc<Upload>>>,
    /// Idle time after which an upload expires. `None` means never.
    expire_after: Option<Duration>,
    /// Serialises admission, so that a duplicate order creates only one folder.
    admitting: tokio::sync::Mutex<()>,
    /// Serialises concatenations, because a disk finishes them faster one at a time.
    joining: tokio::sync::Mutex<()>,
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
        self.get(id).is_some_and(|upload| upload.expected().generation > generation)
    }

    fn all(&self) -> Vec<Arc<Upload>> {
        self.uploads.read().values().cloned().collect()
    }

    /// Progress of each upload, for the heartbeat.
    pub(crate) fn progress(&self) -> Vec<internal::Incoming> {
        let mut checks = 0;
        let progress = |upload: &Arc<Upload>| internal::Incoming {
            material: upload.expected().material.clone(),
            generation: upload.expected().generation,
            offset: upload.durable(),
            check: upload.check_told().filter(|_| {
                checks += 1;
                checks <= CHECKS_TOLD_MAX
            }),
        };
        self.uploads.read().values().map(progress).collect()
    }

    /// Reserves space for an upload and creates its folder durably. Idempotent. An empty file completes immediately.
    ///
    /// # Errors
    /// - `no_space` only if this node has none of the data, because the coordinators may then move the upload.
    /// - `stale_generation` if a newer assignment exists.
    /// - `not_ready` while the inventory is being reported.
    /// - Disk errors.
    pub(crate) async fn reserve(node: &Arc<Node>, reserve: Reserve) -> Result<(), Problem> {
        let _admitting = node.uploads.admitting.lock().await;
        let _still = node.clones.still().await;
        if node.clones.is_under_way(&reserve.material) {
            let detail = format!("{} is being cloned to this node under a newer assignment", reserve.material);
            return Err(Problem::new(Code::StaleGeneration, detail));
        }
        if let Some(upload) = node.uploads.get(&reserve.material) {
            let expected = upload.expected();
            // A deferred size may have been declared since.
            let same_size = expected.size == reserve.size || reserve.size == SIZE_DEFERRED;
            if reserve.gives_back && expected.generation == reserve.generation {
                return upload.give_back(node).await;
            }
            if expected.generation == reserve.generation && same_size {
                return Ok(());
            }
            if expected.generation >= reserve.generation {
                return Err(Problem::new(
                    Code::StaleGeneration,
                    format!("the upload of {} is assigned under generation {}", reserve.material, expected.generation),
                ));
            }
        }
        // Check replicas after uploads: a completing upload is added to the replicas before it is removed from the
        // uploads.
        if let Some(blob) = node.blobs.get(&reserve.material) {
            return match blob.manifest().generation == reserve.generation {
                true => Ok(()),
                false => Err(Problem::new(
                    Code::NotReady,
                    format!("this node has a replica of {} under another assignment", reserve.material),
                )),
            };
        }
        let told = node.has_told.try_read().ok().filter(|told| **told);
        let _told = told.ok_or_else(|| {
            Problem::new(
                Code::NotReady,
                "this node is still reporting its inventory: retry, or use another node",
            )
        })?;
        if node.is_failing(&reserve.material) {
            let detail =
                format!("an upload of {} failed on this node and has not been reported to the coordinators yet", reserve.material);
            return Err(Problem::new(Code::NotReady, detail));
        }
        Self::end(node, &reserve.material, reserve.generation).await.map_err(|error| disk::problem(&error))?;
        if node.uploads.uploads.read().len() >= UPLOADS_MAX {
            let detail = format!("{UPLOADS_MAX} uploads are in progress on this node: finish or cancel some of them");
            return Err(Problem::new(Code::NoSpace, detail));
        }
        // Without a size, require enough space for one checkpoint.
        let is_deferred = reserve.size == SIZE_DEFERRED;
        let size = if is_deferred { CHECKPOINT_BYTES } else { reserve.size };
        let promise = node.space.promise(size).map_err(|error| no_space(&error))?;
        if is_deferred {
            promise.set_left(0);
        }
        let layout = node.layout.clone();
        let material = reserve.material.clone();
        let made = blocking(move || Incoming::create(&layout, Expected::upload(reserve))).await;
        let made = made.map_err(|error| disk::problem(&error))?;
        let upload = Arc::new(Upload::new(made, promise, Duration::ZERO));
        node.uploads.uploads.write().insert(material, Arc::clone(&upload));
        if upload.size() == 0 {
            upload.offset(node).await?;
        }
        Ok(())
    }

    /// Registers the uploads interrupted by a restart. A background task verifies their offsets, completes those that
    /// have all their data, and then runs the expiry and check retry loops.
    pub(crate) fn take_up(node: &Arc<Node>, left_behind: Vec<Incoming>) {
        for incoming in left_behind {
            let promise = node.space.promise_again(incoming.room_wanted());
            let id = incoming.expected().material.clone();
            let idle = incoming.untouched_for();
            node.uploads.uploads.write().insert(id, Arc::new(Upload::new(incoming, promise, idle)));
        }
        let all = node.uploads.all();
        let node = Arc::clone(node);
        node.tasks.clone().spawn(async move {
            for upload in all {
                if node.stop.is_cancelled() {
                    return;
                }
                let (taken, owner) = (Arc::clone(&upload), Arc::clone(&node));
                let taking = node.tasks.spawn(async move {
                    if let Err(problem) = taken.offset(&owner).await {
                        tracing::warn!(material = %taken.expected().material, %problem, "cannot restore an interrupted upload");
                    }
                });
                // A check can be slow, so do not let it delay the other uploads.
                tokio::select! {
                    _ = taking => {}
                    () = upload.checking.begun() => {}
                }
            }
            tokio::join!(expire::run(&node), check_again(&node));
        });
    }

    /// Aborts an upload if its generation is at most `generation`, and moves its data to the trash. Returns whether it
    /// did.
    pub(crate) async fn end(node: &Arc<Node>, id: &MaterialId, generation: Generation) -> io::Result<bool> {
        let Some(upload) = node.uploads.get(id).filter(|upload| upload.expected().generation <= generation) else {
            return Ok(false);
        };
        let mut state = loop {
            // Repeat, because a new request may acquire the lease in between.
            upload.turns.end_present();
            if let Ok(state) = tokio::time::timeout(END_AGAIN_AFTER, upload.state.lock()).await {
                break state;
            }
        };
        if matches!(*state, State::Ended) {
            return Ok(false);
        }
        upload.clear(node, &mut state).await?;
        Ok(true)
    }
}

async fn check_again(node: &Arc<Node>) {
    if node.checks.is_some() {
        check::again(node).await;
    }
}

fn no_space(error: &NoSpace) -> Problem {
    Problem::new(Code::NoSpace, error.to_string())
}
