//! Creates and deletes replicas. A material has at most one upload or clone at a time.

pub(crate) mod clone;
pub(crate) mod delete;
pub(crate) mod material_locks;
pub(crate) mod upload;
pub(crate) mod upload_check;

use crate::{archive::Archives, replicas::store::ReplicaStore, storage::blobs::Blob};
use clone::Clones;
use microtome_incoming_http::Auth;
use microtome_proto::MaterialId;
use std::sync::{Arc, atomic::AtomicBool};
use upload::Uploads;
use upload_check::UploadChecker;

pub(crate) struct Transfers {
    pub(crate) store: Arc<ReplicaStore>,
    pub(crate) archives: Arc<Archives>,
    /// Verifies and issues tokens.
    pub(crate) auth: Auth,
    /// Uploads in progress.
    pub(crate) uploads: Uploads,
    /// Clones in progress.
    pub(crate) clones: Clones,
    /// The operator's upload checks, if configured.
    pub(crate) checks: Option<UploadChecker>,
    /// True once the inventory has been reported. The agent holds the write lock while reporting, and admitting an
    /// upload takes the read lock, so that a new upload is not mistaken for a lost one.
    pub(crate) inventory_reported: tokio::sync::RwLock<bool>,
    /// Whether the cluster was restored and has not been reviewed.
    pub(crate) awaits_review: AtomicBool,
}

impl Transfers {
    /// Returns a replica that users may read: a complete one, or a clone in progress. Counts as a read for idle expiry.
    pub(crate) fn readable(&self, id: &MaterialId) -> Option<Arc<Blob>> {
        let blob = self.store.whole(id).or_else(|| self.clones.readable(id));
        blob.filter(|blob| !blob.manifest().replica.is_partial()).inspect(|blob| blob.record_read())
    }
}
