//! The node's replicas, the transfers that create them, and its connection to the coordinators that assign them.

use crate::{
    access_log::AccessLog,
    archive::Archives,
    blobs::{Blob, Blobs},
    clone::Clones,
    disk,
    disk::{DataLayout, DiskSpace},
    grant_cache::GrantCache,
    identity::Identity,
    material_locator::Locator,
    replica_reports::ReportCombiner,
    upload::Uploads,
    upload_check::UploadChecker,
};
use microtome_client::Client;
use microtome_proto::{MaterialId, NodeId};
use microtome_server::Auth;
use parking_lot::Mutex;
use std::{
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32},
    },
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

pub(crate) struct ReplicaStore {
    pub(crate) identity: Identity,
    /// Base URL for clients and other nodes.
    pub(crate) url: String,
    /// Paths in the data folder.
    pub(crate) layout: DataLayout,
    /// Free space accounting.
    pub(crate) space: Arc<DiskSpace>,
    /// Complete replicas.
    pub(crate) blobs: Blobs,
    /// Set when the disk differs from the cluster state, so that the inventory is reported again.
    pub(crate) inventory_outdated: AtomicBool,
    /// Whether the cluster was restored and has not been reviewed.
    pub(crate) awaits_review: AtomicBool,
    /// Uploads in progress.
    pub(crate) uploads: Uploads,
    /// True once the inventory has been reported. The agent holds the write lock while reporting, and admitting an
    /// upload takes the read lock, so that a new upload is not mistaken for a lost one.
    pub(crate) inventory_reported: tokio::sync::RwLock<bool>,
    /// Failed replicas that have not been reported yet.
    pub(crate) unreported_failures: Mutex<HashSet<MaterialId>>,
    pub(crate) report_combiner: ReportCombiner,
    /// The operator's upload checks, if configured.
    pub(crate) checks: Option<UploadChecker>,
    /// Protocol version of the coordinator that the node registered with.
    pub(crate) coordinator_protocol: AtomicU32,
    /// Clones in progress.
    pub(crate) clones: Clones,
    pub(crate) archives: Arc<Archives>,
    /// Viewings and downloads.
    pub(crate) accesses: AccessLog,
    /// Locates materials on other nodes.
    pub(crate) locator: Locator,
    pub(crate) grants: GrantCache,
    /// API client that authenticates with a server token.
    pub(crate) client: Client,
    /// Verifies and issues tokens.
    pub(crate) auth: Auth,
    /// Cancelled when the node stops.
    pub(crate) stop: CancellationToken,
    /// Background tasks that must finish before the process exits.
    pub(crate) tasks: TaskTracker,
}

impl ReplicaStore {
    /// The node's id; `None` before it was first registered.
    pub(crate) fn id(&self) -> Option<NodeId> {
        self.identity.node()
    }

    /// Returns a replica that users may read: a complete one, or a clone in progress. Counts as a read for idle expiry.
    pub(crate) fn readable(&self, id: &MaterialId) -> Option<Arc<Blob>> {
        let blob = self.blobs.get(id).or_else(|| self.clones.readable(id));
        blob.filter(|blob| !blob.manifest().replica.is_partial()).inspect(|blob| blob.record_read())
    }

    /// Whether the local replica is an upload part. Users cannot read parts.
    pub(crate) fn is_upload_part(&self, id: &MaterialId) -> bool {
        self.blobs.get(id).is_some_and(|blob| blob.manifest().replica.is_partial())
    }

    /// Empties the trash in the background.
    pub(crate) fn empty_trash(&self) {
        let layout = self.layout.clone();
        drop(self.tasks.spawn_blocking(move || disk::empty_trash(&layout)));
    }
}
