//! Layout, lock and identity of the data folder.
//!
//! | name | contents |
//! |---|---|
//! | `LOCK` | held by the process that uses the folder |
//! | `coordinator.json` | coordinator id, cluster and the other members |
//! | `log/` | vote and log, which must not be lost |
//! | `log.redb`, `log.journal` | the same in protocols 6 and 7 |
//! | `state/` | the changes since the newest snapshot, which can be rebuilt from the log |
//! | `snapshots/` | the newest two snapshots |
//! | `replaced-…/` | log, state and snapshots from before this became the sole coordinator, or was refilled |
//! | `first-password` | the first user's password, on the coordinator that created the user |

use super::{StoreError, log::Log, log_segments::SegmentWriter};
use crate::old_data::redb_log;
use microtome_data_folders::{durable_fs, private_folders};
use microtome_proto::{ClusterId, CoordinatorId};
use parking_lot::{RwLock, RwLockUpgradableReadGuard};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
};

/// Format version of a folder that has `log/`.
const VERSION: u32 = 2;
/// Format version of a folder whose log is in redb or not yet created.
const FIRST_VERSION: u32 = 1;

/// Contents of `coordinator.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct FolderIdentity {
    version: u32,
    id: CoordinatorId,
    cluster_name: String,
    /// Set once this coordinator has learned the cluster id.
    #[serde(default)]
    cluster: Option<ClusterId>,
    /// The folder began with a snapshot, so it is not new even if it knows no cluster.
    #[serde(default)]
    is_restored: bool,
    /// The store was damaged, and the other coordinators have not yet replaced all of it.
    #[serde(default)]
    is_refilling: bool,
    /// The other members' URLs, for when the log is lost. The configuration lacks those that joined later.
    #[serde(default)]
    peers: BTreeMap<CoordinatorId, String>,
    /// Protocols 6 and 7 write none.
    #[serde(default)]
    checksum: Option<u32>,
}

impl FolderIdentity {
    fn new(id: CoordinatorId, cluster_name: &str) -> Self {
        Self {
            version: FIRST_VERSION,
            id,
            cluster_name: cluster_name.to_owned(),
            cluster: None,
            is_restored: false,
            is_refilling: false,
            peers: BTreeMap::new(),
            checksum: None,
        }
    }

    fn with_checksum(&self) -> Self {
        let Self { version, id, cluster_name, cluster, is_restored, is_refilling, peers, checksum: _ } = self;
        let fields = serde_json::json!([version, id, cluster_name, cluster, is_restored, is_refilling, peers]);
        Self { checksum: Some(crc32fast::hash(fields.to_string().as_bytes())), ..self.clone() }
    }
}

/// Exclusive lock on the folder. It is separate from [`DataFolder`] so that a single owner controls its release.
pub(crate) type Lock = File;

/// A coordinator's data folder.
#[derive(Debug)]
pub(crate) struct DataFolder {
    path: PathBuf,
    identity: RwLock<FolderIdentity>,
}

impl DataFolder {
    /// Opens or creates the folder for coordinator `id`, and locks it.
    pub(crate) fn open(path: &Path, id: CoordinatorId, cluster_name: &str) -> Result<(Self, Lock), StoreError> {
        private_folders::private_folder(path).map_err(|error| StoreError::io(path, error))?;
        let lock = lock(path)?;
        finish_replacement(path).map_err(|error| StoreError::io(path, error))?;
        restrict_permissions(path);
        let expected = FolderIdentity::new(id, cluster_name);
        let identity = match read_identity(&path.join(IDENTITY))? {
            None if [LOG, REDB_LOG, STATE].iter().any(|name| path.join(name).exists())
                || has_snapshots(&path.join(SNAPSHOTS)).unwrap_or(false) =>
            {
                return Err(StoreError::Damaged { path: path.join(IDENTITY), reason: "it is missing".to_owned() });
            }
            None => {
                write_identity(path, &expected)?;
                expected
            }
            Some(found) if found.id != id || found.cluster_name != cluster_name => {
                return Err(StoreError::WrongIdentity {
                    path: path.to_owned(),
                    found: found.id,
                    found_cluster: found.cluster_name,
                    expected: id,
                    expected_cluster: cluster_name.to_owned(),
                });
            }
            Some(found) => found,
        };
        Ok((Self { path: path.to_owned(), identity: RwLock::new(identity) }, lock))
    }

    /// Initialises an empty folder for coordinator `id`. `fill` writes the snapshots into the path it is given. The
    /// identity is written last, so an interrupted attempt leaves none.
    pub(crate) fn init(
        path: &Path,
        id: CoordinatorId,
        cluster_name: &str,
        fill: impl FnOnce(&Path) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let io = |error| StoreError::io(path, error);
        if !is_unused(path).map_err(io)? {
            return Err(StoreError::NotEmpty(path.to_owned()));
        }
        private_folders::private_folder(path).map_err(io)?;
        let _lock = lock(path)?;
        fill(&path.join(SNAPSHOTS))?;
        write_identity(path, &FolderIdentity { is_restored: true, ..FolderIdentity::new(id, cluster_name) })
    }

    /// Replaces the folder's contents with the snapshots that `fill` writes. Returns the subfolder that holds the old
    /// contents. The caller must hold the lock and reopen the folder afterwards.
    pub(crate) fn replace(&self, fill: impl FnOnce(&Path) -> Result<(), StoreError>) -> Result<PathBuf, StoreError> {
        let identity =
            FolderIdentity { cluster: None, is_restored: true, peers: BTreeMap::new(), ..self.identity.read().clone() };
        self.replace_with(identity, fill)
    }

    /// Moves a damaged store to a subfolder, so that the other coordinators can refill this one.
    pub(crate) fn begin_refill(&self, damage: &StoreError) -> Result<(), StoreError> {
        let identity = FolderIdentity { is_refilling: true, ..self.identity.read().clone() };
        let kept = self.replace_with(identity, |snapshots| {
            fs::create_dir(snapshots).map_err(|error| StoreError::io(snapshots, error))
        })?;
        if let StoreError::Damaged { path, reason } = damage {
            tracing::error!(path = %path.display(), reason, kept = %kept.display(), "the store is damaged, and the other coordinators will refill it: check the disk");
        }
        Ok(())
    }

    /// Like [`DataFolder::open`], but begins a refill if the identity is damaged.
    pub(crate) fn open_or_refill(
        path: &Path,
        id: CoordinatorId,
        cluster_name: &str,
    ) -> Result<(Self, Lock), StoreError> {
        let opened = Self::open(path, id, cluster_name);
        let Err(damage @ StoreError::Damaged { .. }) = &opened else { return opened };
        let lock = lock(path)?;
        let folder = Self { path: path.to_owned(), identity: RwLock::new(FolderIdentity::new(id, cluster_name)) };
        folder.begin_refill(damage)?;
        Ok((folder, lock))
    }

    /// Begins the refill of a folder that has no store to move aside.
    pub(crate) fn mark_refilling(&self) -> Result<(), StoreError> {
        self.update(|identity| identity.is_refilling = true)
    }

    pub(crate) fn is_refilling(&self) -> bool {
        self.identity.read().is_refilling
    }

    pub(crate) fn peers(&self) -> BTreeMap<CoordinatorId, String> {
        self.identity.read().peers.clone()
    }

    /// Stores the other members, and ends a refill.
    pub(crate) fn mark_up_to_date(&self, peers: BTreeMap<CoordinatorId, String>) -> Result<(), StoreError> {
        self.update(|identity| (identity.peers, identity.is_refilling) = (peers, false))
    }

    /// Whether an empty store would mean that data was lost.
    pub(crate) fn must_have_state(&self) -> bool {
        let identity = self.identity.read();
        (identity.cluster.is_some() || identity.is_restored) && !identity.is_refilling
    }

    fn replace_with(
        &self,
        identity: FolderIdentity,
        fill: impl FnOnce(&Path) -> Result<(), StoreError>,
    ) -> Result<PathBuf, StoreError> {
        let io = |error| StoreError::io(&self.path, error);
        let kept = |time| self.path.join(format!("{REPLACED}{time}"));
        let mut time = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        while kept(time).exists() {
            time += 1;
        }
        let (prepared, identity) = (self.path.join(PREPARED), FolderIdentity { version: FIRST_VERSION, ..identity });
        remove_folder(&prepared).and_then(|()| durable_fs::create_folder(&prepared)).map_err(io)?;
        fill(&prepared.join(SNAPSHOTS))?;
        write_identity(&prepared, &identity)?;
        durable_fs::rename(&prepared, &self.path.join(format!("{REPLACEMENT}{time}"))).map_err(io)?;
        finish_replacement(&self.path).map_err(io)?;
        *self.identity.write() = identity;
        Ok(kept(time))
    }

    /// Opens the log. Creates it in a new folder, and converts that of an earlier version.
    pub(crate) fn open_log(&self) -> Result<Log, StoreError> {
        let (database, journal) = (self.path.join(REDB_LOG), self.path.join(JOURNAL));
        let identity = self.identity.read().clone();
        if identity.version == FIRST_VERSION {
            if database.exists() || (identity.cluster.is_some() && !identity.is_refilling) {
                SegmentWriter::create(&self.log(), |log| redb_log::import(&database, &journal, log))?;
            } else if !self.log().exists() {
                SegmentWriter::create(&self.log(), |_| Ok(()))?;
            }
            self.update(|identity| identity.version = VERSION)?;
        }
        let log = Log::open(&self.log())?;
        for converted in [database, journal].iter().filter(|path| path.exists()) {
            durable_fs::remove(converted).map_err(|error| StoreError::io(converted, error))?;
        }
        Ok(log)
    }

    fn update(&self, change: impl FnOnce(&mut FolderIdentity)) -> Result<(), StoreError> {
        // Raft's messages read it, and must not wait for the disk.
        let identity = self.identity.upgradable_read();
        let mut updated = identity.clone();
        change(&mut updated);
        if updated != *identity {
            write_identity(&self.path, &updated)?;
            *RwLockUpgradableReadGuard::upgrade(identity) = updated;
        }
        Ok(())
    }

    /// The cluster that the folder belongs to, once that is known.
    pub(crate) fn cluster(&self) -> Option<ClusterId> {
        self.identity.read().cluster.clone()
    }

    /// Stores the cluster id permanently. Messages from other clusters are rejected from then on.
    pub(crate) fn set_cluster(&self, cluster: &ClusterId) -> Result<(), StoreError> {
        self.update(|identity| {
            identity.cluster.get_or_insert_with(|| cluster.clone());
        })
    }

    pub(crate) fn log(&self) -> PathBuf {
        self.path.join(LOG)
    }

    pub(crate) fn state(&self) -> PathBuf {
        self.path.join(STATE)
    }

    pub(crate) fn snapshots(&self) -> PathBuf {
        self.path.join(SNAPSHOTS)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn first_password(&self) -> PathBuf {
        self.path.join("first-password")
    }
}

const IDENTITY: &str = "coordinator.json";
const LOG: &str = "log";
const REDB_LOG: &str = "log.redb";
const JOURNAL: &str = "log.journal";
const LOCK: &str = "LOCK";
const SNAPSHOTS: &str = "snapshots";
const STATE: &str = "state";

/// Whether a folder is empty, ignoring `lost+found` and leftovers of an interrupted restore.
///
/// # Errors
/// Fails if the folder cannot be read.
pub fn is_unused(path: &Path) -> io::Result<bool> {
    let entries = match fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let is_left_over = match entry.file_name().to_str() {
            Some(LOCK | "lost+found") => true,
            Some(SNAPSHOTS) => !has_snapshots(&entry.path())?,
            _ => false,
        };
        if !is_left_over {
            return Ok(false);
        }
    }
    Ok(true)
}

fn has_snapshots(folder: &Path) -> io::Result<bool> {
    Ok(fs::read_dir(folder)?.any(|entry| entry.is_ok_and(|entry| entry.path().extension().is_some())))
}

/// Removes a folder and its contents, if it exists.
pub(super) fn remove_folder(path: &Path) -> io::Result<()> {
    fs::remove_dir_all(path).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

/// Staging folder for a replacement.
const PREPARED: &str = "replacement.new";
/// Name prefix of a complete replacement, followed by its creation time.
const REPLACEMENT: &str = "replacement-";
/// Name prefix of the folder that keeps the replaced data.
const REPLACED: &str = "replaced-";

/// Moves a complete replacement into place. Resumes an interrupted attempt.
fn finish_replacement(path: &Path) -> io::Result<()> {
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let name = entry.file_name();
        let Some(timestamp) = name.to_str().and_then(|name| name.strip_prefix(REPLACEMENT)) else { continue };
        let (new, old) = (entry.path(), path.join(format!("{REPLACED}{timestamp}")));
        durable_fs::create_folder(&old)?;
        let exists = |path: &Path| fs::exists(path);
        // Move the log first, since it must not be used without its snapshots. Files that have a replacement go last.
        if exists(&new.join(SNAPSHOTS))? {
            for name in [LOG, REDB_LOG, JOURNAL, STATE, SNAPSHOTS] {
                if exists(&path.join(name))? {
                    durable_fs::rename(&path.join(name), &old.join(name))?;
                }
            }
            durable_fs::rename(&new.join(SNAPSHOTS), &path.join(SNAPSHOTS))?;
        }
        if exists(&new.join(IDENTITY))? {
            if exists(&path.join(IDENTITY))? && !exists(&old.join(IDENTITY))? {
                fs::copy(path.join(IDENTITY), old.join(IDENTITY))?;
            }
            durable_fs::rename(&new.join(IDENTITY), &path.join(IDENTITY))?;
        }
        fs::remove_dir(&new)?;
        durable_fs::sync_folder(path)?;
    }
    Ok(())
}

/// Restricts the permissions of files created by older versions.
fn restrict_permissions(path: &Path) {
    let files = fs::read_dir(path).into_iter().flatten().flatten();
    for path in files.map(|entry| entry.path()) {
        if let Err(error) = private_folders::restrict(&path) {
            tracing::warn!(path = %path.display(), %error, "cannot restrict the file's permissions");
        }
    }
}

fn lock(folder: &Path) -> Result<Lock, StoreError> {
    let path = folder.join(LOCK);
    let file = File::options().create(true).truncate(false).write(true).open(&path);
    let file = file.map_err(|error| StoreError::io(&path, error))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(StoreError::Locked(folder.to_owned())),
        Err(TryLockError::Error(error)) => Err(StoreError::io(&path, error)),
    }
}

fn read_identity(path: &Path) -> Result<Option<FolderIdentity>, StoreError> {
    #[derive(Deserialize)]
    struct Versioned {
        version: u32,
    }
    let bytes = match fs::read(path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(StoreError::io(path, error)),
    };
    let damaged = |error: serde_json::Error| StoreError::Damaged { path: path.to_owned(), reason: error.to_string() };
    let found = serde_json::from_slice::<Versioned>(&bytes).map_err(damaged)?.version;
    if found > VERSION {
        return Err(StoreError::Newer { path: path.to_owned(), found });
    }
    let identity: FolderIdentity = serde_json::from_slice(&bytes).map_err(damaged)?;
    let is_intact = identity == identity.with_checksum() || (found, identity.checksum) == (FIRST_VERSION, None);
    if is_intact { Ok(Some(identity)) } else { Err(StoreError::damaged(path, "its checksum is wrong")) }
}

fn write_identity(folder: &Path, identity: &FolderIdentity) -> Result<(), StoreError> {
    let path = folder.join(IDENTITY);
    let bytes =
        serde_json::to_vec_pretty(&identity.with_checksum()).map_err(|error| StoreError::io(&path, error.into()))?;
    durable_fs::write(&path, &bytes).map_err(|error| StoreError::io(&path, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_has_one_owner_and_one_process() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("deep/coordinator-1");
        let (folder, lock) = DataFolder::open(&path, 1, "lab").unwrap();
        assert!(matches!(DataFolder::open(&path, 1, "lab"), Err(StoreError::Locked(_))));
        let cluster = ClusterId::from_random(7);
        folder.set_cluster(&cluster).unwrap();
        folder.set_cluster(&ClusterId::from_random(8)).unwrap();
        drop(lock);
        assert!(matches!(DataFolder::open(&path, 2, "lab"), Err(StoreError::WrongIdentity { found: 1, .. })));
        assert!(matches!(DataFolder::open(&path, 1, "other"), Err(StoreError::WrongIdentity { .. })));
        assert_eq!(DataFolder::open(&path, 1, "lab").unwrap().0.cluster(), Some(cluster));
    }

    #[test]
    fn an_unreadable_or_newer_identity_is_never_taken_for_an_empty_folder() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(IDENTITY), b"{").unwrap();
        assert!(matches!(DataFolder::open(folder.path(), 1, "lab"), Err(StoreError::Damaged { .. })));
        fs::write(folder.path().join(IDENTITY), br#"{"version":9}"#).unwrap();
        assert!(matches!(DataFolder::open(folder.path(), 1, "lab"), Err(StoreError::Newer { found: 9, .. })));
        fs::remove_file(folder.path().join(IDENTITY)).unwrap();
        fs::write(folder.path().join(LOG), b"").unwrap();
        assert!(matches!(DataFolder::open(folder.path(), 1, "lab"), Err(StoreError::Damaged { .. })));
    }

    #[test]
    fn version_1_is_readable() {
        let folder = tempfile::tempdir().unwrap();
        let text = br#"{"version":1,"id":3,"cluster_name":"lab","cluster":"c-0000000000007"}"#;
        fs::write(folder.path().join(IDENTITY), text).unwrap();
        assert_eq!(DataFolder::open(folder.path(), 3, "lab").unwrap().0.cluster(), Some(ClusterId::from_random(7)));
    }
}
