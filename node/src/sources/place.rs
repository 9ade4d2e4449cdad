//! The folder or bucket of one source. Whatever waits for it has a time limit, and takes few threads.

use super::{
    bucket::Bucket,
    folder::{Folder, LinkBounds},
    rules::Rules,
};
use crate::{
    spawn_helpers::blocking,
    storage::{
        disk::{RightOfWay, is_rotational, latency::DiskLatency},
        outside::OutsideLocation,
    },
};
use bytes::Bytes;
use microtome_client::transfer::folder_reading::{FileVersion, FolderEntry};
use microtome_proto::{MaterialId, internal::sources::SourcePlace};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{runtime::Handle, sync::Semaphore};

/// Longer than a disk needs to spin up.
const TIMEOUT: Duration = Duration::from_secs(30);
/// A share that hangs keeps this many threads for ever.
const THREADS: usize = 32;
const DOUBTS_MAX: usize = 16;
const FAILURES_MAX: usize = 1_000;
/// Of a message that may quote a server.
const REASON_CHARS_MAX: usize = 400;

pub(crate) enum Storage {
    Folder(Arc<Folder>),
    Bucket(Box<Bucket>),
}

pub(crate) struct Place {
    pub(crate) storage: Storage,
    pub(crate) latency: Arc<DiskLatency>,
    /// The materials whose files were not as listed, until the leader has heard of them.
    pub(crate) doubts: Mutex<BTreeSet<MaterialId>>,
    /// Why reads have failed, until the leader has heard of them.
    pub(crate) failures: Mutex<BTreeMap<MaterialId, String>>,
    pub(crate) rules: Rules,
    pub(crate) runtime: Handle,
    /// Part of the key of cached blocks. It changes when one of them may be wrong.
    pub(super) epoch: AtomicU64,
    right_of_way: OnceLock<Arc<RightOfWay>>,
    threads: Arc<Semaphore>,
}

pub(crate) fn reason(error: &impl std::fmt::Display) -> String {
    error.to_string().replace(char::is_control, " ").chars().take(REASON_CHARS_MAX).collect()
}

pub(crate) fn changed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "it has changed since it was listed")
}

/// Whether a scan would explain the error.
pub(crate) fn is_change(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, IsADirectory, NotADirectory, NotFound, StaleNetworkFileHandle, UnexpectedEof};
    matches!(
        error.kind(),
        InvalidData | IsADirectory | NotADirectory | NotFound | StaleNetworkFileHandle | UnexpectedEof
    )
}

async fn in_time<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(TIMEOUT, work)
        .await
        .map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "it does not answer"))?
}

impl Place {
    /// Links are followed if `links` is given.
    pub(crate) fn new(
        root: &OutsideLocation,
        place: &SourcePlace,
        rules: Rules,
        links: Option<LinkBounds>,
    ) -> Arc<Self> {
        let storage = match root {
            OutsideLocation::Folder(root) => {
                Storage::Folder(Folder { root: root.clone(), within: place.folder.clone().into(), links }.into())
            }
            OutsideLocation::S3(bucket) => Storage::Bucket(Bucket::new(bucket, &place.folder).into()),
        };
        Arc::new(Self {
            storage,
            latency: Arc::default(),
            doubts: Mutex::default(),
            failures: Mutex::default(),
            rules,
            runtime: Handle::current(),
            epoch: AtomicU64::new(rand::random()),
            right_of_way: OnceLock::new(),
            threads: Arc::new(Semaphore::new(THREADS)),
        })
    }

    pub(crate) fn address(&self) -> String {
        match &self.storage {
            Storage::Folder(folder) => folder.path().display().to_string(),
            Storage::Bucket(bucket) => bucket.address(),
        }
    }

    pub(crate) const fn is_bucket(&self) -> bool {
        matches!(self.storage, Storage::Bucket(_))
    }

    pub(crate) fn right_of_way(&self) -> &Arc<RightOfWay> {
        self.right_of_way.get_or_init(|| Arc::new(RightOfWay::new(false)))
    }

    /// Notes a failed read. The returned error has no path, which may name a patient.
    pub(crate) fn fail(&self, material: &MaterialId, error: &io::Error) -> io::Error {
        tracing::warn!(%material, %error, source = self.address(), "cannot read a file in a source");
        if !is_change(error) {
            let cause = reason(error);
            let mut failures = self.failures.lock();
            // A source that hangs or is overloaded says nothing about this file.
            let is_about_the_file = !matches!(error.kind(), io::ErrorKind::Interrupted | io::ErrorKind::WouldBlock);
            if is_about_the_file && !self.latency.hangs() && failures.len() < FAILURES_MAX {
                failures.insert(material.clone(), cause.clone());
            }
            return io::Error::new(io::ErrorKind::NotFound, format!("its file in the source cannot be read: {cause}"));
        }
        self.epoch.fetch_add(1, Ordering::Relaxed);
        let mut doubts = self.doubts.lock();
        if doubts.len() < DOUBTS_MAX {
            doubts.insert(material.clone());
        }
        io::Error::new(io::ErrorKind::NotFound, "its file in the source has moved or changed, and is being looked for")
    }

    /// Inodes differ between the mounts of one share, and a bucket's times between its answers.
    pub(crate) fn is_same(&self, one: &FileVersion, other: &FileVersion) -> bool {
        one.size == other.size
            && if self.is_bucket() {
                one.inode == other.inode
            } else {
                (one.modified, one.changed) == (other.modified, other.changed)
            }
    }

    async fn on_thread<T: Send + 'static>(
        &self,
        folder: &Arc<Folder>,
        path: &Path,
        work: impl FnOnce(&Folder, &Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let folder = Arc::clone(folder);
        let path = path.to_owned();
        in_time(async {
            let thread = Arc::clone(&self.threads).acquire_owned().await;
            blocking(move || {
                let _thread = thread;
                work(&folder, &path)
            })
            .await
        })
        .await
    }

    /// Fails if the file is not the `listed` one, where that is given.
    pub(super) async fn read(&self, path: &Path, range: Range<u64>, listed: Option<&FileVersion>) -> io::Result<Bytes> {
        let folder = match &self.storage {
            Storage::Bucket(bucket) => return in_time(Box::pin(bucket.read(path, range, listed))).await,
            Storage::Folder(folder) => folder,
        };
        let reading = self.on_thread(folder, path, move |folder, path| {
            let mut bytes = vec![0; (range.end - range.start) as usize];
            let version = folder.read(path, &mut bytes, range.start)?;
            Ok((bytes, version))
        });
        let (bytes, found) = reading.await?;
        if listed.is_some_and(|listed| !self.is_same(&found, listed)) { Err(changed()) } else { Ok(bytes.into()) }
    }

    /// Whether a file lies on a disk of this machine. Blocks.
    pub(crate) fn is_local(&self, path: &Path) -> io::Result<bool> {
        let Storage::Folder(folder) = &self.storage else { return Ok(false) };
        self.runtime.block_on(self.on_thread(folder, path, Folder::is_local))
    }

    /// Blocks, without a limit for a folder.
    pub(crate) fn version(&self, path: &Path) -> io::Result<FileVersion> {
        match &self.storage {
            Storage::Folder(folder) => folder.version(path),
            Storage::Bucket(bucket) => self.runtime.block_on(in_time(bucket.version(path))),
        }
    }

    /// Lists all below a folder, with paths that begin there. Blocks without a limit.
    pub(crate) fn list(&self, within: &Path) -> io::Result<Vec<FolderEntry>> {
        self.rules.check()?;
        match &self.storage {
            Storage::Folder(folder) => folder.list(within, &self.rules),
            Storage::Bucket(bucket) => self.runtime.block_on(bucket.list(within, &self.rules)),
        }
    }

    /// Returns whether it has one of these files. Blocks, without a limit for a folder.
    pub(crate) fn probe(&self, landmarks: &[PathBuf], data_folders: &[PathBuf]) -> io::Result<bool> {
        let is_familiar = || landmarks.iter().any(|path| self.version(path).is_ok());
        let is_empty = match &self.storage {
            Storage::Folder(folder) => {
                let is_empty = folder.is_empty(data_folders)?;
                let seeks = folder.is_local(Path::new(""))? && is_rotational(&folder.path());
                self.right_of_way.get_or_init(|| Arc::new(RightOfWay::new(seeks)));
                is_empty
            }
            Storage::Bucket(bucket) => {
                bucket.connect()?;
                // A listing costs ten times as much.
                if landmarks.first().is_some_and(|path| self.runtime.block_on(self.read(path, 0..1, None)).is_ok()) {
                    return Ok(true);
                }
                self.runtime.block_on(in_time(bucket.is_empty()))?
            }
        };
        if is_empty && !landmarks.is_empty() {
            return Err(io::Error::other("it is empty, as if it were not mounted"));
        }
        Ok(if landmarks.is_empty() { !is_empty } else { is_familiar() })
    }
}
