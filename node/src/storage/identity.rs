//! The node's identity, stored as `node.json` in each of its data folders.
//!
//! Wiping all of them therefore means a new node id. A data folder belongs to one cluster for life.

use microtome_proto::{
    ClusterId, NodeId,
    account::Confidential,
    internal::{NodeIdentity, Registered, node_credentials::NodeCredential},
};
use parking_lot::{RwLock, RwLockUpgradableReadGuard};
use rand::Rng as _;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

const VERSION: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct IdentityFile {
    version: u32,
    instance: String,
    #[serde(default)]
    node: Option<NodeId>,
    #[serde(default)]
    cluster: Option<ClusterId>,
    /// Sorted base URLs of all coordinators. Lets a node that is configured with only one of them find the others after
    /// a restart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    coordinators: Vec<String>,
    /// True if `--new-identity` generated the instance id and no other node has claimed it since. Prevents a flag left
    /// in a service's command line from creating a new node on every start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_renewed: bool,
    /// The data folders, if there are several.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    folders: BTreeSet<PathBuf>,
    /// Random. The cluster knows the node by it. Only a folder that has been used with authentication has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<Confidential>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    credential: Option<StoredCredential>,
}

/// Lets a node check tokens and speak TLS after a restart, while no coordinator answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredCredential {
    pub(crate) issued: NodeCredential,
    pub(crate) certificate_key: Confidential,
    /// The ids of the secrets and the admission key that the node has had. Only a new one may name another authority.
    pub(crate) known_ids: BTreeSet<String>,
}

/// A random instance id, generated once per data folder, and the node id that the cluster assigned to it.
#[derive(Debug)]
pub(crate) struct Identity {
    path: PathBuf,
    stored: RwLock<IdentityFile>,
    process_id: String,
    is_contested: AtomicBool,
}

impl Identity {
    /// Reads the identity at `path`, or generates and stores a new one.
    ///
    /// # Errors
    /// Fails if the file cannot be read, parsed or written. An invalid file is never overwritten, because the node
    /// would lose its id.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let stored = match std::fs::read(path) {
            Ok(bytes) => {
                read(&bytes).map_err(|reason| io::Error::other(format!("cannot parse {}: {reason}", path.display())))?
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let stored = IdentityFile {
                    version: VERSION,
                    instance: random_id(),
                    node: None,
                    cluster: None,
                    coordinators: Vec::new(),
                    folders: BTreeSet::new(),
                    key: None,
                    credential: None,
                    is_renewed: false,
                };
                store(path, &stored)?;
                stored
            }
            Err(error) => return Err(io::Error::new(error.kind(), format!("{}: {error}", path.display()))),
        };
        Ok(Self {
            path: path.to_owned(),
            stored: RwLock::new(stored),
            process_id: random_id(),
            is_contested: AtomicBool::new(false),
        })
    }

    /// Gives the data folder a new identity and keeps its files. Used for a copy of a running node's folder, or after
    /// the node was removed. Returns `false` if it was already renewed. Blocks.
    pub(crate) fn renew(&self) -> io::Result<bool> {
        let is_new = !self.stored.read().is_renewed;
        if is_new {
            self.change(|stored| IdentityFile {
                instance: random_id(),
                node: None,
                is_renewed: true,
                // The original of a copied folder has the old one.
                key: stored.key.as_ref().map(|_| Confidential(random_id())),
                ..stored
            })?;
        }
        Ok(is_new)
    }

    /// Random id of this process. See [`NodeIdentity::start`].
    pub(crate) fn process_id(&self) -> &str {
        &self.process_id
    }

    /// Returns the response to a coordinator's address check.
    pub(crate) fn to_response(&self) -> NodeIdentity {
        let stored = self.stored.read();
        NodeIdentity {
            instance: stored.instance.clone(),
            start: self.process_id.clone(),
            node: stored.node.clone(),
            ..NodeIdentity::default()
        }
    }

    /// Whether another process is registered with this identity. Reports are held back while that is the case.
    pub(crate) fn is_contested(&self) -> bool {
        self.is_contested.load(Ordering::Relaxed)
    }

    /// Records that the coordinators rejected this process because another one has its identity. Blocks.
    pub(crate) fn set_contested(&self) -> io::Result<()> {
        self.is_contested.store(true, Ordering::Relaxed);
        self.allow_renewal()
    }

    /// Lets the next [`renew`](Self::renew) take effect, after the coordinators rejected this identity. Blocks.
    pub(crate) fn allow_renewal(&self) -> io::Result<()> {
        self.change(|stored| IdentityFile { is_renewed: false, ..stored })
    }

    pub(crate) fn key(&self) -> Option<Confidential> {
        self.stored.read().key.clone()
    }

    /// Creates the node's key if it has none. Blocks.
    pub(crate) fn protect(&self) -> io::Result<()> {
        self.change(|mut stored| {
            stored.key.get_or_insert_with(|| Confidential(random_id()));
            stored
        })
    }

    pub(crate) fn credential(&self) -> Option<StoredCredential> {
        self.stored.read().credential.clone()
    }

    /// Blocks.
    pub(crate) fn store_credential(&self, credential: StoredCredential) -> io::Result<()> {
        self.change(|stored| IdentityFile { credential: Some(credential), ..stored })
    }

    /// Random id of the data folder.
    pub(crate) fn instance(&self) -> String {
        self.stored.read().instance.clone()
    }

    /// The node's id, once the cluster has given it one.
    pub(crate) fn node(&self) -> Option<NodeId> {
        self.stored.read().node.clone()
    }

    pub(crate) fn cluster(&self) -> Option<ClusterId> {
        self.stored.read().cluster.clone()
    }

    /// Stores the node id, cluster id and coordinators from a registration. Blocks.
    pub(crate) fn store_registration(&self, response: &Registered) -> io::Result<()> {
        self.is_contested.store(false, Ordering::Relaxed);
        let (node, cluster) = (Some(response.node.clone()), Some(response.cluster.clone()));
        self.change(|stored| IdentityFile { node, cluster, coordinators: sorted(&response.coordinators), ..stored })
    }

    /// The last known list of coordinators.
    pub(crate) fn coordinators(&self) -> Vec<String> {
        self.stored.read().coordinators.clone()
    }

    /// Whether `coordinators` differs from the stored list.
    pub(crate) fn coordinators_differ(&self, coordinators: &[String]) -> bool {
        self.stored.read().coordinators != sorted(coordinators)
    }

    /// Stores the list of coordinators. Blocks.
    pub(crate) fn store_coordinators(&self, coordinators: &[String]) -> io::Result<()> {
        self.change(|stored| IdentityFile { coordinators: sorted(coordinators), ..stored })
    }

    /// The data folders that the node has used and not given up, if there are several. A copy of one has none.
    pub(crate) fn folders(&self) -> BTreeSet<PathBuf> {
        let folders = self.stored.read().folders.clone();
        if self.path.parent().is_some_and(|own| folders.contains(own)) { folders } else { BTreeSet::new() }
    }

    /// Blocks.
    pub(crate) fn store_folders(&self, folders: BTreeSet<PathBuf>) -> io::Result<()> {
        let folders = if folders.len() > 1 { folders } else { BTreeSet::new() };
        self.change(|stored| IdentityFile { folders, ..stored })
    }

    /// Whether the file of another data folder is up to date. Blocks.
    pub(crate) fn is_copied_to(&self, path: &Path) -> bool {
        std::fs::read(path).is_ok_and(|bytes| read(&bytes).as_ref() == Ok(&*self.stored.read()))
    }

    /// Brings the file of another data folder up to date. Blocks.
    pub(crate) fn copy_to(&self, path: &Path) -> io::Result<()> {
        let stored = self.stored.read().clone();
        if self.is_copied_to(path) { Ok(()) } else { store(path, &stored) }
    }

    fn change(&self, change: impl FnOnce(IdentityFile) -> IdentityFile) -> io::Result<()> {
        // Readers do not wait for the disk.
        let stored = self.stored.upgradable_read();
        let new = change(stored.clone());
        if new != *stored {
            store(&self.path, &new)?;
            *RwLockUpgradableReadGuard::upgrade(stored) = new;
        }
        Ok(())
    }
}

/// Returns the id that a disk keeps in this file, and gives it one if it has none. A full disk may stay without. Blocks.
pub(super) fn disk_id(path: &Path) -> Option<String> {
    match std::fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let id = random_id();
            microtome_data_folders::durable_fs::write_private(path, id.as_bytes()).ok().map(|()| id)
        }
        stored => stored.ok(),
    }
}

fn random_id() -> String {
    format!("{:032x}", rand::rng().random::<u128>())
}

/// Sorts the URLs, so that a leader change does not cause a write.
fn sorted(coordinators: &[String]) -> Vec<String> {
    let mut all = coordinators.to_vec();
    all.sort();
    all
}

/// Whether a data folder holds a credential. Blocks.
pub(crate) fn has_credential(folder: &Path) -> bool {
    std::fs::read(folder.join("node.json"))
        .is_ok_and(|bytes| read(&bytes).is_ok_and(|stored| stored.credential.is_some()))
}

/// Reads the node id from the identity file at `path`.
pub(crate) fn read_node_id(path: &Path) -> io::Result<NodeId> {
    let stored =
        std::fs::read(path).map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
    let stored = read(&stored).map_err(|reason| io::Error::other(format!("{}: {reason}", path.display())))?;
    stored.node.ok_or_else(|| io::Error::other(format!("{}: the node has not joined a cluster yet", path.display())))
}

fn read(bytes: &[u8]) -> Result<IdentityFile, String> {
    let stored: IdentityFile = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    if stored.version != VERSION {
        return Err(format!("unsupported version {} (expected {VERSION})", stored.version));
    }
    Ok(stored)
}

fn store(path: &Path, stored: &IdentityFile) -> io::Result<()> {
    microtome_data_folders::durable_fs::write_private(
        path,
        &serde_json::to_vec_pretty(stored).map_err(io::Error::other)?,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_identity_survives_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.json");
        let first = Identity::open(&path).unwrap();
        let response = Registered {
            node: NodeId::from_counter(3),
            cluster: ClusterId::from_random(9),
            heartbeat_ms: 1000,
            coordinators: vec!["http://b:1".to_owned(), "http://a:1".to_owned()],
            protocol: 1,
            warning: None,
        };
        first.store_registration(&response).unwrap();
        let second = Identity::open(&path).unwrap();
        assert_eq!(second.instance(), first.instance());
        assert_eq!(second.instance().len(), 32);
        assert_eq!((second.node(), second.cluster()), (Some(response.node), Some(response.cluster)));
        assert_eq!(second.coordinators(), ["http://a:1", "http://b:1"]);
        assert!(!second.coordinators_differ(&response.coordinators));
        second.store_coordinators(&["http://c:1".to_owned()]).unwrap();
        assert_eq!(Identity::open(&path).unwrap().coordinators(), ["http://c:1"]);
    }

    #[test]
    fn the_identity_is_renewed_only_once_until_another_node_claims_it() {
        let dir = tempfile::tempdir().unwrap();
        let identity = Identity::open(&dir.path().join("node.json")).unwrap();
        let first = identity.instance();
        assert!(identity.renew().unwrap());
        let second = identity.instance();
        assert_ne!(second, first);
        assert!(!identity.renew().unwrap(), "a restart with the flag keeps the identity");
        assert_eq!(identity.instance(), second);
        identity.set_contested().unwrap();
        assert!(identity.is_contested() && identity.renew().unwrap());
        assert_ne!(identity.instance(), second);
    }

    #[test]
    fn an_invalid_identity_file_is_not_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.json");
        std::fs::write(&path, b"{\"version\":9}").unwrap();
        assert!(Identity::open(&path).unwrap_err().to_string().contains("node.json"));
        assert_eq!(std::fs::read(&path).unwrap(), b"{\"version\":9}");
    }
}
