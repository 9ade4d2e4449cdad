//! Uploads to a local node by hard-linking files into its data folder.

use crate::transfer::context::Context;
use microtome_proto::{MaterialId, NodeId, material::CreateMaterial};
use std::{
    fmt::Debug,
    io,
    path::{Path, PathBuf},
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// The data folder of a node on this machine. The node's crate implements it.
pub trait NodeFolder: Debug + Send + Sync {
    /// The node's id.
    fn node(&self) -> &NodeId;

    /// Links `source` into the folder of an upload that has not started. Calls `progress` with the number of bytes
    /// hashed. Blocks.
    ///
    /// # Errors
    /// Fails if the upload belongs to another node or has started, or if the file is on another file system, is not
    /// writable or changes during hashing.
    fn link(&self, upload: &MaterialId, source: &Path, progress: &dyn Fn(u64)) -> io::Result<()>;
}

/// A local node. Warns only once about falling back to copying.
pub(super) struct LocalNode {
    folder: Arc<dyn NodeFolder>,
    has_warned: AtomicBool,
}

/// A file that may be linked.
pub(super) struct Linkable<'a> {
    pub(super) node: &'a LocalNode,
    pub(super) path: &'a Path,
}

impl LocalNode {
    pub(super) fn new(folder: Arc<dyn NodeFolder>) -> Self {
        Self { folder, has_warned: AtomicBool::new(false) }
    }

    /// Targets the request at this node, unless it already names one.
    pub(super) fn prefer(&self, new: CreateMaterial) -> CreateMaterial {
        let node = new.node.unwrap_or_else(|| self.folder.node().to_string());
        CreateMaterial { node: Some(node), ..new }
    }
}

impl Linkable<'_> {
    /// Tries to hard-link the file. If that fails, it is uploaded normally. `progress` receives the bytes hashed.
    pub(super) async fn link(&self, context: &Context, upload: &MaterialId, progress: &(dyn Fn(u64) + Send + Sync)) {
        let hashed = Arc::new(AtomicU64::new(0));
        let (folder, upload, path) = (Arc::clone(&self.node.folder), upload.clone(), PathBuf::from(self.path));
        let counter = Arc::clone(&hashed);
        let linking = tokio::task::spawn_blocking(move || {
            folder.link(&upload, &path, &|bytes| counter.store(bytes, Ordering::Relaxed))
        });
        let mut linking = pin!(linking);
        let linked = loop {
            tokio::select! {
                linked = &mut linking => break linked.map_err(io::Error::other).and_then(|linked| linked),
                () = tokio::time::sleep(PROGRESS_INTERVAL) => progress(hashed.load(Ordering::Relaxed)),
            }
        };
        if let Err(error) = linked
            && !self.node.has_warned.swap(true, Ordering::Relaxed)
        {
            let path = self.path.display();
            context.note(&format!("{path} is copied instead of linked: {error}. This may also affect other files"));
        }
    }
}
