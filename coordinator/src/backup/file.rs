//! The backup file format.
//!
//! The layout is the same as a snapshot's: magic bytes, header length, JSON header, the records of the cluster state,
//! and a BLAKE3 hash of all preceding bytes. The file is streamed, so readers must verify the hash before using it.

use crate::{
    CoordinatorError,
    core::data::{
        encoding::stored_records::Table,
        records::{
            accounts::{Sessions, SessionsByExpiry, SessionsOfUser, Users},
            cluster::{Founding, Meta},
            nodes::Nodes,
        },
        state::reader::{MemoryState, TableReader as _},
    },
    store::{
        snapshot_format::{Record, read_json, read_record, write_hashed},
        state::State,
    },
};
use microtome_proto::{ClusterId, CoordinatorId, Timestamp, protocol};
use serde::{Deserialize, Serialize};
use std::{
    fs::File,
    io::{self, BufReader, Read, Seek as _, Write},
    path::{Path, PathBuf},
};

const MAGIC: &[u8; 8] = b"mtbackup";
/// File format version.
const VERSION: u32 = 1;
const HASH_LEN: u64 = 32;
const BUFFER_LEN: usize = 256 << 10;

/// Metadata of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// File format version.
    pub version: u32,
    /// The cluster.
    pub cluster: ClusterId,
    /// The cluster's name.
    pub name: String,
    /// Creation time.
    pub created_at: Timestamp,
    /// The coordinator that created the backup.
    pub coordinator: CoordinatorId,
    /// That coordinator's program version.
    pub program: String,
    /// The cluster's protocol version. Older programs cannot read the records.
    pub protocol: u32,
    /// Number of records.
    pub records: u64,
    /// That coordinator's configuration as TOML, without secrets.
    #[serde(default)]
    pub configuration: String,
    /// Keys of the secrets omitted from `configuration`.
    #[serde(default)]
    pub left_out: Vec<String>,
}

impl BackupHeader {
    /// Creates a header with the current time.
    pub(crate) fn new(
        cluster: ClusterId,
        name: String,
        coordinator: CoordinatorId,
        protocol: u32,
        configuration: String,
        left_out: Vec<String>,
    ) -> Self {
        let program = env!("CARGO_PKG_VERSION").to_owned();
        let created_at = Timestamp::now();
        Self {
            version: VERSION,
            cluster,
            name,
            created_at,
            coordinator,
            program,
            protocol,
            records: 0,
            configuration,
            left_out,
        }
    }
}

/// Writes a backup of the current state. Blocks.
pub(crate) fn write(state: &State, header: BackupHeader, to: &mut impl Write) -> io::Result<()> {
    let mut frozen = state.freeze()?;
    let header = BackupHeader { records: frozen.records(), ..header };
    write_hashed(to, MAGIC, &header, || frozen.next())?;
    to.flush()
}

/// Summary of a backup's contents.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct BackupSummary {
    /// Materials that were not deleted.
    pub materials: u64,
    /// Total size of the materials. The data itself is on the nodes.
    pub bytes: u64,
    /// Users, service accounts included.
    pub users: u64,
    /// Nodes, removed ones included.
    pub nodes: u64,
}

/// A backup whose hash has been verified.
#[derive(Debug)]
pub struct Backup {
    path: PathBuf,
    /// Metadata of the backup.
    pub header: BackupHeader,
    /// Summary of the contents.
    pub contents: BackupSummary,
    /// The records that a restore changes.
    pub(super) identity: MemoryState,
    /// Number of records restored unchanged. See [`is_kept`].
    pub(super) kept: u64,
}

/// Whether a record is restored unchanged. The cluster's identity is rewritten. Sessions are dropped, because one that
/// was revoked after the backup would become valid again.
pub(super) fn is_kept(key: &[u8]) -> bool {
    let left_out = [Meta::TAG, Founding::TAG, Sessions::TAG, SessionsOfUser::TAG, SessionsByExpiry::TAG];
    key.first().is_none_or(|tag| !left_out.contains(tag))
}

impl Backup {
    /// Opens a backup and verifies the entire file. Blocks.
    ///
    /// # Errors
    /// [`CoordinatorError::Backup`] if it is unreadable, damaged, or from a newer version.
    pub fn open(path: &Path) -> Result<Self, CoordinatorError> {
        let reject = |reason: String| CoordinatorError::Backup { path: path.to_owned(), reason };
        let unreadable = |error: io::Error| match error.kind() {
            io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData => reject(format!("it is damaged ({error})")),
            _ => reject(error.to_string()),
        };
        let mut file = File::open(path).map_err(unreadable)?;
        let mut reader = BufReader::with_capacity(BUFFER_LEN, &file);
        let json = read_json(&mut reader, MAGIC).map_err(unreadable)?;
        // Check the version first, since the rest may be in an unknown format.
        let found: Versions =
            serde_json::from_slice(&json).map_err(|error| reject(format!("it is damaged ({error})")))?;
        if found.version > VERSION || found.protocol > protocol::PROTOCOL {
            return Err(reject(format!(
                "it was created by the newer version {}: restore it with that version",
                found.program
            )));
        }
        drop(reader);
        check_hash(&mut file).map_err(unreadable)?;
        let header = serde_json::from_slice(&json).map_err(|error| reject(format!("it is damaged ({error})")))?;
        let (contents, identity) = (BackupSummary::default(), MemoryState::new());
        let mut backup = Self { path: path.to_owned(), header, contents, identity, kept: 0 };
        backup.count().map_err(unreadable)?;
        Ok(backup)
    }

    /// Path of the file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn count(&mut self) -> io::Result<()> {
        let (mut contents, mut identity) = (BackupSummary::default(), MemoryState::new());
        for record in self.records()? {
            let (key, record) = record?;
            self.kept += u64::from(is_kept(&key));
            match key.first() {
                Some(&Users::TAG) => contents.users += 1,
                Some(&Nodes::TAG) => contents.nodes += 1,
                Some(&Meta::TAG | &Founding::TAG) => drop(identity.insert(key, record)),
                _ => {}
            }
        }
        let meta = identity.get_record::<Meta>(&()).map_err(io::Error::other)?.unwrap_or_default();
        (contents.materials, contents.bytes) = (meta.materials, meta.bytes);
        (self.contents, self.identity) = (contents, identity);
        Ok(())
    }

    /// All records of the cluster state, in the order of their keys.
    pub(super) fn records(&self) -> io::Result<impl Iterator<Item = io::Result<Record>> + use<>> {
        let mut reader = BufReader::with_capacity(BUFFER_LEN, File::open(&self.path)?);
        read_json(&mut reader, MAGIC)?;
        Ok((0..self.header.records).map(move |_| read_record(&mut reader)))
    }
}

/// The header fields that determine whether this program can read the backup.
#[derive(Deserialize)]
struct Versions {
    version: u32,
    #[serde(default)]
    protocol: u32,
    #[serde(default)]
    program: String,
}

fn check_hash(file: &mut File) -> io::Result<()> {
    let truncated = || io::Error::new(io::ErrorKind::InvalidData, "the file is truncated");
    let hashed = file.metadata()?.len().checked_sub(HASH_LEN).ok_or_else(truncated)?;
    file.rewind()?;
    let mut hasher = blake3::Hasher::new();
    io::copy(&mut BufReader::with_capacity(BUFFER_LEN, file.take(hashed)), &mut hasher)?;
    let mut expected = [0; HASH_LEN as usize];
    file.seek(io::SeekFrom::Start(hashed))?;
    file.read_exact(&mut expected)?;
    if hasher.finalize() == expected {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::InvalidData, "hash mismatch: the file is truncated or was modified"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::data::{
        encoding::stored_records::{stored_key, stored_record},
        records::cluster::MetaRecord,
    };
    use std::fs;

    fn create_backup(dir: &Path, protocol: u32) -> PathBuf {
        let state = State::default();
        let key = stored_key::<Meta>(&());
        let meta = MetaRecord { materials: 3, bytes: 30, ..MetaRecord::default() };
        let record = stored_record::<Meta>(&key, &meta).unwrap();
        state.write(|writer| writer.apply(|_| Ok((vec![(key, Some(record))], Vec::new())))).unwrap();
        let (cluster, name) = (ClusterId::from_random(7), "lab".to_owned());
        let header = BackupHeader::new(cluster, name, 2, protocol, "[cluster]".to_owned(), Vec::new());
        let path = dir.join("backup");
        write(&state, header, &mut File::create(&path).unwrap()).unwrap();
        path
    }

    #[test]
    fn a_backup_round_trips() {
        let dir = tempfile::tempdir().unwrap();
        let backup = Backup::open(&create_backup(dir.path(), protocol::PROTOCOL)).unwrap();
        assert_eq!((backup.header.name.as_str(), backup.header.records), ("lab", 1));
        assert_eq!((backup.contents.materials, backup.contents.bytes), (3, 30));
        assert_eq!(backup.records().unwrap().count(), 1);
    }

    #[test]
    fn damaged_truncated_and_newer_backups_are_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let error_message = |path: &Path| Backup::open(path).unwrap_err().to_string();
        let path = create_backup(dir.path(), protocol::PROTOCOL + 1);
        assert!(error_message(&path).contains("newer"));
        let bytes = fs::read(create_backup(dir.path(), protocol::PROTOCOL)).unwrap();
        let mut changed = bytes.clone();
        changed[bytes.len() - 40] ^= 1;
        for (damaged, reason) in [(&changed[..], "hash"), (&bytes[..bytes.len() - 1], "hash"), (b"GIF89a..", "damaged")]
        {
            fs::write(&path, damaged).unwrap();
            assert!(error_message(&path).contains(reason), "{}", error_message(&path));
        }
    }
}
