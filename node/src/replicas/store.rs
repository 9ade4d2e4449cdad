//! The node's replicas, and its connection to the coordinators that assign them.

use super::material_locator::Locator;
use crate::{
    sources::Sources,
    storage::{
        blobs::Blob,
        data_folders::DataFolders,
        disk::{self, DataLayout, DiskSpace},
        disk_set::{Blobs, Disk},
        identity::Identity,
    },
};
use microtome_client::{BandwidthLimit, Client, ClientError};
use microtome_incoming_http::CallCombiner;
use microtome_proto::{MaterialId, NodeId, Problem, internal::ReplicaReport};
use parking_lot::Mutex;
use std::{
    collections::HashSet,
    sync::{Arc, atomic::AtomicBool},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

pub(crate) struct ReplicaStore {
    pub(crate) identity: Identity,
    /// Base URL for clients and other nodes.
    pub(crate) url: String,
    /// Paths in the [home](crate::storage::data_folders).
    pub(crate) layout: DataLayout,
    /// Its free space.
    pub(crate) space: Arc<DiskSpace>,
    /// Complete replicas.
    pub(crate) blobs: Blobs,
    pub(crate) folders: DataFolders,
    pub(crate) sources: Arc<Sources>,
    pub(crate) clone_limit: BandwidthLimit,
    pub(crate) archive_limit: Arc<BandwidthLimit>,
    /// Set when the disk differs from the cluster state, so that the inventory is reported again.
    pub(crate) inventory_outdated: AtomicBool,
    /// Whether the cluster refused changes at the last heartbeat.
    pub(crate) is_standby: AtomicBool,
    /// Failed replicas that have not been reported yet.
    pub(crate) unreported_failures: Mutex<HashSet<MaterialId>>,
    pub(crate) report_combiner: CallCombiner<(MaterialId, ReplicaReport), Result<(), ClientError>>,
    /// Locates materials on other nodes.
    pub(crate) locator: Locator,
    /// API client that authenticates with a server token.
    pub(crate) client: Client,
    pub(crate) tickets: super::tickets::Tickets,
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

    /// Returns the complete replica, or else the file in a source once that is [open](Self::open).
    pub(crate) fn whole(&self, id: &MaterialId) -> Option<Arc<Blob>> {
        self.blobs.get(id).or_else(|| self.sources.get(id))
    }

    /// Like [`Self::whole`], but first opens a file in a source.
    pub(crate) async fn open(&self, id: &MaterialId) -> Result<Option<Arc<Blob>>, Problem> {
        if let Some(replica) = self.blobs.get(id) {
            return Ok(Some(replica));
        }
        self.sources.open(id).await?;
        Ok(self.whole(id))
    }

    /// Whether the local replica is an upload part. Users cannot read parts.
    pub(crate) fn is_upload_part(&self, id: &MaterialId) -> bool {
        self.blobs.get(id).is_some_and(|blob| blob.manifest().replica.is_partial())
    }

    /// Empties the trash in the background.
    pub(crate) fn empty_trash(&self) {
        for disk in self.blobs.disks().into_iter().filter(|disk| !disk.layout.latency.hangs()) {
            drop(self.tasks.spawn_blocking(move || disk::empty_trash(&disk.layout)));
        }
    }

    pub(crate) fn is_home(&self, disk: &Disk) -> bool {
        disk.layout.root() == self.layout.root()
    }
}
