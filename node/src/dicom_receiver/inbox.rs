//! The instances that have been acknowledged and are not part of a slide yet.
//!
//! | in `dicom/` | contents |
//! |---|---|
//! | `partial/` | instances in transfer; emptied at startup |
//! | `series/<hash>/` | `destination.json` and the instances |
//! | `receipts/<hash>` | where an instance went, because a request for commitment names no series |

use super::config::DicomConfig;
use crate::replicas::store::ReplicaStore;
use microtome_data_folders::durable_fs;
use microtome_proto::internal::DicomBacklog;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

const DESTINATION: &str = "destination.json";
const RECEIPT_LIFE: Duration = Duration::from_secs(30 * 86_400);
const FAULT_LIFE: Duration = Duration::from_secs(86_400);
const FAULTS_MAX: usize = 1000;
const FAULTS_SHOWN: usize = 5;

pub(crate) struct Inbox {
    pub(crate) config: DicomConfig,
    pub(super) store: Arc<ReplicaStore>,
    /// By folder.
    pub(super) waiting: Mutex<BTreeMap<PathBuf, WaitingSeries>>,
    /// The series UID of each instance in transfer, by its partial file.
    pub(super) arriving: Mutex<BTreeMap<PathBuf, String>>,
    /// By an instance's UID or a sender's title.
    faults: Mutex<BTreeMap<String, (Instant, String)>>,
    /// Held while a file enters or leaves the folder of a series.
    moving: Mutex<()>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Destination {
    pub(super) sender: String,
    pub(super) series: String,
    pub(super) space: String,
    /// A number and `.zip` follow.
    pub(super) key_prefix: String,
    /// That which version 0.7.0 has used.
    #[serde(default)]
    pub(super) earlier_key_prefix: Option<String>,
    pub(super) name: String,
}

#[derive(Debug, Clone)]
pub(super) struct WaitingSeries {
    pub(super) destination: Destination,
    pub(super) changed_at: Instant,
    pub(super) due_at: Instant,
    /// Why it could not be stored.
    pub(super) fault: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Receipt {
    pub(super) destination: Destination,
    pub(super) file: String,
}

impl Inbox {
    /// Also finds what was received before DICOM was turned off. Blocks.
    pub(crate) fn open(store: &Arc<ReplicaStore>, config: DicomConfig) -> io::Result<Arc<Self>> {
        let inbox = Self {
            config,
            store: Arc::clone(store),
            waiting: Mutex::default(),
            arriving: Mutex::default(),
            faults: Mutex::default(),
            moving: Mutex::default(),
        };
        if !inbox.config.senders.is_empty() || inbox.folder("").exists() {
            ["", "partial", "series", "receipts"]
                .into_iter()
                .try_for_each(|name| durable_fs::create_folder(&inbox.folder(name)))?;
            paths_in(&inbox.folder("partial"))?.into_iter().try_for_each(fs::remove_file)?;
            for folder in paths_in(&inbox.folder("series"))? {
                match fs::read(folder.join(DESTINATION)).and_then(|json| Ok(serde_json::from_slice(&json)?)) {
                    Ok(destination) => inbox.mark_changed(destination),
                    Err(_) if instances_in(&folder).is_ok_and(|files| files.is_empty()) => fs::remove_dir_all(folder)?,
                    Err(error) => {
                        inbox.record_fault("", format!("Upload {} with 'microtome put': {error}", folder.display()));
                    }
                }
            }
        }
        Ok(Arc::new(inbox))
    }

    fn folder(&self, name: &str) -> PathBuf {
        self.store.layout.dicom().join(name)
    }

    pub(super) fn partial_file(&self, name: &str) -> PathBuf {
        self.folder("partial").join(name)
    }

    pub(super) fn folder_of(&self, to: &Destination) -> PathBuf {
        self.folder("series").join(hash(&to.space, &to.key_prefix))
    }

    /// Moves a synced instance to its series, durably. Blocks.
    pub(super) fn add(&self, partial: &Path, uid: &str, receipt: Receipt) -> io::Result<()> {
        let (_moving, folder) = (self.moving.lock(), self.folder_of(&receipt.destination));
        // Not synced: without it a commitment fails, and the sender keeps its file.
        fs::write(self.folder("receipts").join(hash(&receipt.destination.space, uid)), serde_json::to_vec(&receipt)?)?;
        if !folder.join(DESTINATION).exists() {
            durable_fs::create_folder(&folder)?;
            durable_fs::write(&folder.join(DESTINATION), &serde_json::to_vec(&receipt.destination)?)?;
        }
        if !folder.join(&receipt.file).exists() {
            fs::rename(partial, folder.join(&receipt.file))?;
        }
        self.mark_changed(receipt.destination);
        self.clear_fault(uid);
        durable_fs::sync_folder(&folder)
    }

    fn mark_changed(&self, destination: Destination) {
        let (folder, now) = (self.folder_of(&destination), Instant::now());
        self.waiting.lock().insert(
            folder,
            WaitingSeries { destination, changed_at: now, due_at: now + self.config.settled, fault: None },
        );
    }

    /// Deletes instances that a slide has now, and their folder unless others have arrived. Blocks.
    pub(super) fn remove(&self, folder: &Path, files: &[PathBuf]) -> io::Result<()> {
        files.iter().try_for_each(fs::remove_file)?;
        let _moving = self.moving.lock();
        if instances_in(folder)?.is_empty() {
            self.waiting.lock().remove(folder);
            // The next start removes it otherwise.
            let _ = fs::remove_dir_all(folder);
        }
        Ok(())
    }

    /// Blocks.
    pub(super) fn receipt(&self, space: &str, uid: &str) -> Option<Receipt> {
        serde_json::from_slice(&fs::read(self.folder("receipts").join(hash(space, uid))).ok()?).ok()
    }

    /// Blocks.
    pub(super) fn remove_old_receipts(&self) -> io::Result<()> {
        for receipt in paths_in(&self.folder("receipts"))? {
            if receipt.metadata()?.modified()?.elapsed().is_ok_and(|age| age > RECEIPT_LIFE) {
                fs::remove_file(receipt)?;
            }
        }
        Ok(())
    }

    pub(super) fn remove_receipt(&self, space: &str, uid: &str) {
        let receipt = self.folder("receipts").join(hash(space, uid));
        tokio::task::spawn_blocking(move || fs::remove_file(receipt));
    }

    pub(super) fn record_fault(&self, subject: &str, fault: String) {
        tracing::warn!(fault, "a DICOM transfer is incomplete");
        let mut faults = self.faults.lock();
        if faults.len() < FAULTS_MAX {
            faults.insert(subject.to_owned(), (Instant::now(), fault));
        }
    }

    pub(super) fn clear_fault(&self, subject: &str) {
        self.faults.lock().remove(subject);
    }

    /// Returns `None` if DICOM is off and nothing is left.
    pub(crate) fn backlog(&self) -> Option<DicomBacklog> {
        let (waiting, mut refused) = (self.waiting.lock(), self.faults.lock());
        refused.retain(|_, (at, _)| at.elapsed() < FAULT_LIFE);
        let faults =
            waiting.values().filter_map(|series| series.fault.as_ref()).chain(refused.values().map(|(_, fault)| fault));
        let backlog = DicomBacklog {
            waiting: waiting.len(),
            fault_count: faults.clone().count(),
            faults: faults.take(FAULTS_SHOWN).cloned().collect(),
        };
        (!self.config.senders.is_empty() || backlog != DicomBacklog::default()).then_some(backlog)
    }
}

pub(super) fn instances_in(folder: &Path) -> io::Result<Vec<PathBuf>> {
    Ok(paths_in(folder)?
        .into_iter()
        .filter(|path| path.extension().is_some_and(|extension| extension == "dcm"))
        .collect())
}

/// An administrator may have moved a folder away.
fn paths_in(folder: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}

pub(super) fn hash(first: &str, second: &str) -> String {
    blake3::hash(format!("{first}\0{second}").as_bytes()).to_hex()[..32].to_owned()
}
