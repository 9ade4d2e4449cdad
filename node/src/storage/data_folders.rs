//! Decides which data folders a node uses: those in its configuration, and those that were until they are drained. Everything here blocks.
//!
//! The first one that works is the *home*. It has what belongs to no replica, such as the folders of runs.

use super::{
    blobs::FILE,
    disk::{self, DataLayout, FolderLock, NEW_DISK},
    disk_set::{Blobs, Disk},
    identity::Identity,
    incoming::IncomingReplica,
    roll_call::{RollCall, SILENT},
};
use crate::error::NodeError;
use microtome_data_folders::{
    durable_fs,
    mount_check::{RequireMount, missing_mount},
};
use microtome_incoming_http::health::FolderCheck;
use parking_lot::Mutex;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
    time::Instant,
};

const EMPTY: &str = "has no node.json any more: it is unmounted, replaced or unreadable";

pub(crate) struct DataFolders {
    require_mount: Option<RequireMount>,
    /// Folders that are not in use. Each cause completes a sentence that begins with the folder.
    pub(crate) failed: Mutex<BTreeMap<PathBuf, String>>,
    pub(crate) drained: Mutex<BTreeMap<PathBuf, DrainedDisk>>,
    /// Why a replica could not be moved in the last round of a drain.
    pub(crate) drain_obstacle: Mutex<Option<String>>,
}

/// A disk that the node has released.
pub(crate) struct DrainedDisk {
    pub(crate) id: Option<String>,
    pub(crate) at: Instant,
}

pub(crate) struct OpenedFolders {
    pub(crate) identity: Identity,
    pub(crate) home: Arc<Disk>,
    pub(crate) interrupted: Vec<IncomingReplica>,
}

impl DataFolders {
    pub(crate) fn new(require_mount: Option<RequireMount>) -> Self {
        Self { require_mount, failed: Mutex::default(), drained: Mutex::default(), drain_obstacle: Mutex::default() }
    }

    /// Opens the folders at a start. One that works is enough.
    pub(crate) fn open(
        &self,
        listed: &RollCall,
        new_identity: bool,
        blobs: &Blobs,
    ) -> Result<OpenedFolders, NodeError> {
        let OpenedFolders { identity, home, mut interrupted } =
            self.open_home(&listed.answering, new_identity, blobs)?;
        interrupted.extend(self.attach_listed(listed, &identity, new_identity, blobs));
        let unlisted: Vec<_> = identity.folders().into_iter().filter(|folder| !listed.has(folder)).collect();
        let unlisted = RollCall::of(&unlisted, listed);
        for folder in &unlisted.silent {
            self.record_failure(folder, SILENT.to_owned());
        }
        for folder in &unlisted.answering {
            match self.attach(folder, &identity, false, blobs) {
                Ok(found) => interrupted.extend(found),
                Err(cause) => tracing::warn!(
                    "forgetting the data folder {}, which is not in data_dir and {cause}",
                    folder.display()
                ),
            }
        }
        let finish = || {
            identity.store_folders(drain_unlisted(listed, &identity, blobs))?;
            for disk in blobs.disks() {
                // Repeated while the node runs.
                let _ = identity.copy_to(&disk.layout.identity());
            }
            without_outdated(interrupted, blobs)
        };
        let interrupted = finish().map_err(in_folder(home.layout.root()))?;
        for disk in blobs.disks().iter().filter(|disk| !Arc::ptr_eq(disk, &home)) {
            if let Err(error) = take_over_home(&disk.layout, &home.layout) {
                self.give_up(disk, format!("has DICOM instances or logs that cannot be moved: {error}"), blobs);
            }
        }
        Ok(OpenedFolders { identity, home, interrupted })
    }

    fn open_home(&self, listed: &[PathBuf], new_identity: bool, blobs: &Blobs) -> Result<OpenedFolders, NodeError> {
        let is_new = !listed.iter().any(|folder| DataLayout::has_identity(folder));
        let mut first_error = None;
        for folder in listed.iter().filter(|folder| is_new || DataLayout::has_identity(folder)) {
            let open = |(layout, lock): (DataLayout, _)| {
                let identity = Identity::open(&layout.identity())?;
                if new_identity && identity.renew()? {
                    tracing::info!("assigned a new node identity to the data folder");
                }
                let check = folder_check(&layout, &identity);
                if listed.len() > 1 {
                    refuse_failed(&check)?;
                }
                let (home, interrupted) = blobs.attach(layout, lock, check)?;
                Ok(OpenedFolders { identity, home, interrupted })
            };
            match self.lock(folder).and_then(|locked| open(locked).map_err(in_folder(folder))) {
                // Without an identity, the folder that fails may be the one that has it.
                Err(error) if !is_new && !matches!(error, NodeError::FolderInUse(_)) => {
                    first_error = first_error.or(Some(error));
                }
                result => return result,
            }
        }
        Err(first_error.unwrap_or_else(|| NodeError::Config("no data folder is configured".to_owned())))
    }

    /// Follows a new configuration, and tries failed folders again. Returns the folders to record. It touches no disk that is in use.
    pub(crate) fn reload(&self, listed: &[PathBuf], identity: &Identity, blobs: &Blobs) -> BTreeSet<PathBuf> {
        let in_use = RollCall {
            answering: blobs.disks().iter().map(|disk| disk.layout.root().to_owned()).collect(),
            silent: Vec::new(),
        };
        let mut listed = RollCall::of(listed, &in_use);
        self.failed.lock().retain(|folder, _| listed.has(folder));
        let is_misspelt = |folder: &mut PathBuf| {
            !in_use.has(folder) && !identity.folders().contains(folder) && !folder.parent().is_some_and(Path::exists)
        };
        let misspelt: Vec<_> = listed.answering.extract_if(.., is_misspelt).collect();
        for folder in &misspelt {
            self.record_failure(
                folder,
                "has no parent folder, so the reload has changed nothing: correct data_dir, or create it".to_owned(),
            );
        }
        if !misspelt.is_empty() {
            return identity.folders();
        }
        // They were reported as lost when their disk failed.
        if let Err(error) =
            self.attach_listed(&listed, identity, false, blobs).iter().try_for_each(IncomingReplica::discard)
        {
            tracing::warn!(%error, "cannot delete an interrupted transfer");
        }
        drain_unlisted(&listed, identity, blobs)
    }

    fn attach_listed(
        &self,
        listed: &RollCall,
        identity: &Identity,
        adopts: bool,
        blobs: &Blobs,
    ) -> Vec<IncomingReplica> {
        for folder in &listed.silent {
            self.record_failure(folder, SILENT.to_owned());
        }
        let mut interrupted = Vec::new();
        for folder in
            listed.answering.iter().filter(|folder| blobs.disks().iter().all(|disk| disk.layout.root() != *folder))
        {
            match self.attach(folder, identity, adopts, blobs) {
                Ok(found) => {
                    self.failed.lock().remove(folder);
                    interrupted.extend(found);
                }
                Err(cause) => self.record_failure(folder, cause),
            }
        }
        interrupted
    }

    /// With `adopts`, the folder may have belonged to another node of the cluster.
    fn attach(
        &self,
        folder: &Path,
        identity: &Identity,
        adopts: bool,
        blobs: &Blobs,
    ) -> Result<Vec<IncomingReplica>, String> {
        let is_used = DataLayout::has_identity(folder);
        let new_disk = folder.join(NEW_DISK);
        if !is_used && identity.folders().contains(folder) && !new_disk.exists() {
            return Err(EMPTY.to_owned());
        }
        let unusable = |error: io::Error| format!("cannot be used: {error}");
        let (layout, lock) = self.lock(folder).map_err(|error| match error {
            NodeError::Folder { cause, .. } => unusable(cause),
            other => unusable(io::Error::other(other)),
        })?;
        if is_used
            && let found = Identity::open(&layout.identity()).map_err(unusable)?
            && found.instance() != identity.instance()
        {
            if found.cluster().is_some() && found.cluster() != identity.cluster() {
                return Err("belongs to another cluster".to_owned());
            }
            if !adopts {
                return Err(
                    "belongs to another node. To make one node of both, start once with --new-identity".to_owned()
                );
            }
        }
        let check = folder_check(&layout, identity);
        identity.copy_to(&layout.identity()).and_then(|()| refuse_failed(&check)).map_err(unusable)?;
        tracing::info!(folder = %folder.display(), "using a data folder");
        let (_, interrupted) = blobs.attach(layout, lock, check).map_err(unusable)?;
        // Beside node.json, it has no effect.
        let _ = fs::remove_file(new_disk);
        Ok(interrupted)
    }

    /// Rejects a folder whose disk is not mounted, because it would fill the system disk. A node that already ran on the system
    /// disk may continue there, unless a mount is required.
    fn lock(&self, folder: &Path) -> Result<(DataLayout, FolderLock), NodeError> {
        if let Some(required) = &self.require_mount {
            required.check(folder).map_err(NodeError::Config)?;
        } else if let Some(missing) = missing_mount(folder)
            && !DataLayout::has_identity(folder)
        {
            return Err(NodeError::NotMounted { folder: folder.to_owned(), missing });
        }
        let layout = DataLayout::create(folder).map_err(in_folder(folder))?;
        let lock = FolderLock::take(&layout.lock()).map_err(in_folder(folder))?;
        Ok((layout, lock.ok_or_else(|| NodeError::FolderInUse(folder.to_owned()))?))
    }

    /// Stops using a failed disk, until a reload or a start.
    pub(crate) fn give_up(&self, disk: &Arc<Disk>, cause: String, blobs: &Blobs) {
        self.record_failure(disk.layout.root(), cause);
        blobs.detach(disk);
    }

    /// Stops using a drained disk. It can then be given to any node.
    pub(crate) fn release(&self, disk: &Arc<Disk>, identity: &Identity, blobs: &Blobs) -> io::Result<()> {
        let root = disk.layout.root();
        disk::empty_trash(&disk.layout);
        identity.store_folders(identity.folders().into_iter().filter(|folder| folder != root).collect())?;
        self.drained.lock().insert(root.to_owned(), DrainedDisk { id: disk.id.clone(), at: Instant::now() });
        blobs.detach(disk);
        durable_fs::remove(&disk.layout.identity())?;
        tracing::info!(folder = %root.display(), "the data folder is drained and can be removed");
        Ok(())
    }

    fn record_failure(&self, folder: &Path, cause: String) {
        tracing::error!("the data folder {} {cause}. The node goes on without it", folder.display());
        self.failed.lock().insert(folder.to_owned(), cause);
    }
}

/// Copies what a disk needs to become the home.
pub(crate) fn mirror_home(home: &DataLayout, identity: &Identity, to: &DataLayout) -> io::Result<()> {
    identity.copy_to(&to.identity())?;
    match fs::read(home.last_change()) {
        Ok(mark) if fs::read(to.last_change()).ok().as_ref() != Some(&mark) => fs::write(to.last_change(), mark),
        _ => Ok(()),
    }
}

/// Returns the folders to record, so that a start knows which are missing and which are still to be drained.
fn drain_unlisted(listed: &RollCall, identity: &Identity, blobs: &Blobs) -> BTreeSet<PathBuf> {
    let mut known: BTreeSet<_> = identity.folders().into_iter().filter(|folder| listed.has(folder)).collect();
    for disk in blobs.disks() {
        let folder = disk.layout.root().to_owned();
        disk.is_draining.store(!listed.has(&folder), Ordering::Relaxed);
        known.insert(folder);
    }
    known
}

/// A disk that has been away may have transfers that another disk has begun again or finished.
fn without_outdated(mut interrupted: Vec<IncomingReplica>, blobs: &Blobs) -> io::Result<Vec<IncomingReplica>> {
    // A disk that was too slow for a transfer can have an empty folder of the same generation.
    interrupted.sort_by_cached_key(|incoming| {
        (Reverse(incoming.spec().replica.generation), !incoming.folder().join(FILE).exists())
    });
    let mut seen = BTreeSet::new();
    let (current, outdated): (Vec<_>, _) = interrupted.into_iter().partition(|incoming| {
        let material = &incoming.spec().replica.material;
        blobs.get(material).is_none() && seen.insert(material.clone())
    });
    outdated.iter().try_for_each(IncomingReplica::discard).map(|()| current)
}

/// Fetches what a disk has kept from its time as the home.
fn take_over_home(from: &DataLayout, home: &DataLayout) -> io::Result<()> {
    for cache in [from.runs(), from.packages()] {
        let _ = microtome_pipeline::remove_tree(&cache);
    }
    [DataLayout::dicom, DataLayout::unreported_accesses, DataLayout::logs, DataLayout::read_activity]
        .iter()
        .try_for_each(|path| move_tree(&path(from), &path(home)))
}

/// Merges a file or folder into one on another file system. It can be repeated after a crash.
fn move_tree(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        durable_fs::create_folder(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            move_tree(&from.join(&name), &to.join(name))?;
        }
        fs::remove_dir(from)?;
    } else if from.try_exists()? {
        let partial = to.with_extension("moving");
        fs::copy(from, &partial)?;
        let copy = File::open(&partial)?;
        copy.set_modified(from.metadata()?.modified()?).and_then(|()| copy.sync_all())?;
        disk::rename(&partial, to).and_then(|()| fs::remove_file(from))?;
    }
    Ok(())
}

fn folder_check(layout: &DataLayout, identity: &Identity) -> Arc<FolderCheck> {
    let parts = vec![layout.materials(), layout.incoming(), layout.journal(), layout.trash()];
    FolderCheck::new(layout.root(), (layout.identity(), "instance", identity.instance().into()), parts)
}

fn refuse_failed(check: &FolderCheck) -> io::Result<()> {
    check.failure().map_or(Ok(()), |fault| Err(io::Error::other(format!("it {fault}"))))
}

fn in_folder(folder: &Path) -> impl Fn(io::Error) -> NodeError {
    |cause| NodeError::Folder { folder: folder.to_owned(), cause }
}
