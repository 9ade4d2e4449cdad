//! Paths in a node's data folder.

use super::{
    group_sync::GroupSync,
    latency::{Access, DiskLatency},
};
use microtome_data_folders::{durable_fs::sync_folder, private_folders::private_folder};
use microtome_proto::MaterialId;
use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio_util::sync::CancellationToken;

/// The layout of a data folder:
///
/// | Path | Contents |
/// |---|---|
/// | `LOCK` | locked by the running node |
/// | `node.json` | node identity |
/// | `disk-id` | a random id of this disk |
/// | `new-disk` | the operator's word that this empty folder replaces a disk; the node deletes it |
/// | `last-change.json` | the newest change of the cluster state that the node has heard of |
/// | `materials/<id>/` | a replica: `file`, `leaves`, `manifest.json`, and possibly `spine` and `damaged.json` |
/// | `incoming/<id>/` | an upload or clone in progress: `file`, `leaves`, `incoming.json` |
/// | | uploads add `tail.json`, small ones start with `reserved.json`, imports add `linked`, clones add `leaves.gathered` and `ranges.json` |
/// | `moving/` | a replica that is coming from another disk of the node |
/// | `journal/` | small replicas whose folders are not durable yet |
/// | `dicom/` | received instances that are not part of a slide yet |
/// | `runs/` | working folders of runs |
/// | `packages/` | unpacked pipelines and container images |
/// | `logs/` | output of run programs |
/// | `sources/` | hashes and cached blocks of the files in sources; they can be made again |
/// | `trash/` | data being deleted |
/// | `scrub.json` | scrub progress |
/// | `wrong-bytes.json` | when this disk has damaged a replica |
/// | `readers.json` | read activity; exists only while the node is stopped |
/// | `set-aside/` | quarantine for invalid or unrepairable data; the node never deletes it |
#[derive(Debug, Clone)]
pub(crate) struct DataLayout {
    root: PathBuf,
    incoming_sync: Arc<GroupSync>,
    materials_sync: Arc<GroupSync>,
    detached: CancellationToken,
    pub(crate) latency: Arc<DiskLatency>,
}

/// The file with the node's identity.
const IDENTITY: &str = "node.json";
/// The file that tells a new disk from a mount point without its disk.
pub const NEW_DISK: &str = "new-disk";

impl DataLayout {
    /// Whether a node has run on this data folder.
    pub(crate) fn has_identity(root: &Path) -> bool {
        root.join(IDENTITY).exists()
    }

    /// Creates any missing folders. Only the owner can access the data folder.
    pub(crate) fn create(root: &Path) -> io::Result<Self> {
        let in_folder =
            |folder: &Path, error: &io::Error| io::Error::new(error.kind(), format!("{}: {error}", folder.display()));
        private_folder(root).map_err(|error| in_folder(root, &error))?;
        let layout = Self::existing(root)?;
        // The folder and its ancestors may be new. An ancestor that cannot be opened was not created here, and neither
        // were those above it.
        for parent in layout.root.ancestors().skip(1) {
            if sync_folder(parent).is_err() {
                break;
            }
        }
        for folder in [layout.materials(), layout.incoming(), layout.journal(), layout.trash(), layout.quarantine()] {
            fs::create_dir_all(&folder).map_err(|error| in_folder(&folder, &error))?;
        }
        sync_folder(&layout.root)?;
        Ok(layout)
    }

    /// Opens an existing data folder.
    pub(crate) fn existing(root: &Path) -> io::Result<Self> {
        Ok(Self {
            root: root.canonicalize()?,
            incoming_sync: Arc::default(),
            materials_sync: Arc::default(),
            detached: CancellationToken::new(),
            latency: Arc::default(),
        })
    }

    /// Viewings and downloads that wait for a coordinator. Created when it is first needed.
    pub(crate) fn unreported_accesses(&self) -> PathBuf {
        self.root.join("accesses")
    }

    /// Makes the entries of `incoming/` durable. Blocks.
    pub(crate) fn sync_incoming(&self) -> io::Result<()> {
        let _timed = self.latency.time(Access::Write);
        self.incoming_sync.sync(&self.incoming())
    }

    /// Makes the entries of `materials/` durable. Blocks.
    pub(crate) fn sync_materials(&self) -> io::Result<()> {
        let _timed = self.latency.time(Access::Write);
        self.materials_sync.sync(&self.materials())
    }

    /// The data folder itself.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// The node's identity.
    pub(crate) fn identity(&self) -> PathBuf {
        self.root.join(IDENTITY)
    }

    pub(crate) fn disk_id(&self) -> PathBuf {
        self.root.join("disk-id")
    }

    /// The lock file.
    pub(crate) fn lock(&self) -> PathBuf {
        self.root.join("LOCK")
    }

    /// Folder of all complete replicas.
    pub(crate) fn materials(&self) -> PathBuf {
        self.root.join("materials")
    }

    /// Folder of one complete replica.
    pub(crate) fn material(&self, id: &MaterialId) -> PathBuf {
        self.materials().join(id.as_str())
    }

    /// Folder of all uploads and clones in progress.
    pub(crate) fn incoming(&self) -> PathBuf {
        self.root.join("incoming")
    }

    /// Folder of one upload or clone in progress.
    pub(crate) fn incoming_of(&self, id: &MaterialId) -> PathBuf {
        self.incoming().join(id.as_str())
    }

    /// Folder of the journal's files.
    pub(crate) fn journal(&self) -> PathBuf {
        self.root.join("journal")
    }

    /// The inbox for DICOM.
    pub(crate) fn dicom(&self) -> PathBuf {
        self.root.join("dicom")
    }

    /// Working folders of runs. Emptied at startup.
    pub(crate) fn runs(&self) -> PathBuf {
        self.root.join("runs")
    }

    /// Unpacked pipelines. They can be rebuilt from their packages.
    pub(crate) fn packages(&self) -> PathBuf {
        self.root.join("packages")
    }

    /// Output of run programs.
    pub(crate) fn logs(&self) -> PathBuf {
        self.root.join("logs")
    }

    pub(crate) fn sources(&self) -> PathBuf {
        self.root.join("sources")
    }

    pub(crate) fn trash(&self) -> PathBuf {
        self.root.join("trash")
    }

    pub(crate) fn moving(&self) -> PathBuf {
        self.root.join("moving")
    }

    pub(crate) fn last_change(&self) -> PathBuf {
        self.root.join("last-change.json")
    }

    /// Whether the node no longer uses the folder, because it has failed or was drained.
    pub(crate) fn is_detached(&self) -> bool {
        self.detached.is_cancelled()
    }

    pub(crate) fn mark_detached(&self) {
        self.detached.cancel();
    }

    /// Waits for work on this disk, but only until the node gives the disk up.
    pub(crate) async fn while_attached<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.detached.run_until_cancelled(work).await
    }

    pub(crate) fn detached_error(&self) -> io::Error {
        io::Error::other(format!("{} is no longer in use", self.root.display()))
    }

    /// Fails if further work would only queue up behind a read or write that does not end.
    pub(crate) fn refuse_if_hanging(&self) -> io::Result<()> {
        if self.latency.hangs() {
            return Err(io::Error::new(io::ErrorKind::ResourceBusy, format!("{} hangs", self.root.display())));
        }
        Ok(())
    }

    /// The scrub's progress file.
    pub(crate) fn scrub(&self) -> PathBuf {
        self.root.join("scrub.json")
    }

    /// Read activity saved at shutdown.
    pub(crate) fn read_activity(&self) -> PathBuf {
        self.root.join("readers.json")
    }

    /// Folder for invalid or unrepairable data.
    pub(crate) fn quarantine(&self) -> PathBuf {
        self.root.join("set-aside")
    }
}
