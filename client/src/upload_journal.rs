//! Journal of unfinished uploads, which lets a later `put` of the same file resume.
//!
//! It is a small JSON file that is replaced atomically. It is only a hint: the node knows the offset.

use crate::{
    ClientError, local_fs,
    upload_source::{FileSource, FileState},
};
use microtome_proto::{MaterialId, Timestamp};
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

const VERSION: u32 = 1;
/// The default file mode, reduced by the umask.
const MODE: u32 = 0o666;
/// Maximum number of entries. The oldest are dropped.
const ENTRIES_MAX: usize = 1000;

/// Identifies an upload by the file's current state and the target cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileKey {
    /// Absolute path of the file.
    path: PathBuf,
    /// Its length in bytes.
    size: u64,
    /// Modification time, in nanoseconds since 1970.
    modified_ns: i64,
    /// Status change time (ctime), which programs cannot reset. Absent in entries written by 0.6.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    changed_ns: Option<i64>,
    /// The address that identifies the cluster.
    server: String,
}

#[derive(Debug, Serialize, Deserialize)]
struct UnfinishedUpload {
    #[serde(flatten)]
    file: FileKey,
    material: MaterialId,
    begun_at: Timestamp,
}

#[derive(Serialize, Deserialize)]
struct JournalFile {
    version: u32,
    uploads: Vec<UnfinishedUpload>,
}

/// The file with the unfinished uploads.
#[derive(Debug)]
pub struct Journal {
    path: PathBuf,
}

/// Returns the user's state folder: `$XDG_STATE_HOME/microtome` or `~/.local/state/microtome`. Returns `None` if there
/// is no home folder.
pub fn state_folder() -> Option<PathBuf> {
    local_fs::user_folder("XDG_STATE_HOME", ".local/state")
}

impl FileKey {
    /// Creates the key for uploading the file at `path` to `server`.
    ///
    /// # Errors
    /// Fails if the file is not accessible.
    pub fn new(path: &Path, server: &str) -> Result<Self, ClientError> {
        Self::of(&FileSource::open(path)?, server)
    }

    /// Creates the key for uploading an open file to `server`.
    ///
    /// # Errors
    /// Fails if the file is not accessible, or has changed since it was opened.
    pub fn of(source: &FileSource, server: &str) -> Result<Self, ClientError> {
        let path = source.path();
        let absolute_path = local_fs::absolute(path).map_err(|error| ClientError::io("read", path, error))?;
        let metadata = source.metadata()?;
        let opened = source.state();
        if FileState::of(path, &metadata) != opened {
            return Err(ClientError::SourceChanged { name: path.display().to_string(), expected: opened.size });
        }
        Ok(Self {
            path: absolute_path,
            size: opened.size,
            modified_ns: opened.modified_ns,
            changed_ns: Some(local_fs::changed_ns(&metadata)),
            server: server.to_owned(),
        })
    }

    /// Creates the key for uploading the remote file at `address` to `server`. `version` must change with the content,
    /// like an ETag.
    pub fn of_address(address: &str, size: u64, version: &str, server: &str) -> Self {
        let mut digest = [0; 8];
        digest.copy_from_slice(&blake3::hash(version.as_bytes()).as_bytes()[..8]);
        Self {
            path: PathBuf::from(address),
            size,
            modified_ns: i64::from_le_bytes(digest),
            changed_ns: None,
            server: server.to_owned(),
        }
    }

    /// Returns a hash of all fields.
    pub fn digest(&self) -> [u8; 16] {
        let mut hasher = blake3::Hasher::new();
        for part in [self.path.as_os_str().as_encoded_bytes(), self.server.as_bytes()] {
            hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
        }
        hasher.update(&self.size.to_le_bytes()).update(&self.modified_ns.to_le_bytes());
        hasher.update(&self.changed_ns.unwrap_or_default().to_le_bytes());
        let mut digest = [0; 16];
        digest.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
        digest
    }

    /// Whether both keys have the same path and cluster.
    fn is_same_file(&self, other: &Self) -> bool {
        (&self.path, &self.server) == (&other.path, &other.server)
    }

    /// Whether both keys also have the same size and timestamps.
    fn is_same_state(&self, other: &Self) -> bool {
        let both_known = self.changed_ns.is_some() && other.changed_ns.is_some();
        self.is_same_file(other)
            && (self.size, self.modified_ns) == (other.size, other.modified_ns)
            && (!both_known || self.changed_ns == other.changed_ns)
    }
}

impl Journal {
    /// Uses a file in [`state_folder`]. Returns `None` if there is no home folder.
    pub fn of_user() -> Option<Self> {
        Some(Self::at(state_folder()?.join("uploads.json")))
    }

    /// Uses the file at `path`.
    pub fn at(path: PathBuf) -> Self {
        Self { path }
    }

    /// Returns the material of an unfinished upload of the same, unchanged file to the same cluster.
    ///
    /// # Errors
    /// Fails if the journal cannot be read.
    pub fn find(&self, file: &FileKey) -> Result<Option<MaterialId>, ClientError> {
        Ok(self.read()?.into_iter().find(|upload| upload.file.is_same_state(file)).map(|upload| upload.material))
    }

    /// Returns the materials of unfinished uploads of earlier versions of the file to the same cluster.
    ///
    /// # Errors
    /// Fails if the journal cannot be read.
    pub fn find_outdated(&self, file: &FileKey) -> Result<Vec<MaterialId>, ClientError> {
        let all = self.read()?.into_iter();
        let outdated = all.filter(|upload| upload.file.is_same_file(file) && !upload.file.is_same_state(file));
        Ok(outdated.map(|upload| upload.material).collect())
    }

    /// Records that the upload of `file` as `material` has started.
    ///
    /// # Errors
    /// Fails if the journal cannot be read or written.
    pub fn remember(&self, file: &FileKey, material: &MaterialId) -> Result<(), ClientError> {
        self.change(|uploads| {
            uploads.retain(|upload| !upload.file.is_same_file(file));
            let begun_at = Timestamp::now();
            uploads.push(UnfinishedUpload { file: file.clone(), material: material.clone(), begun_at });
        })
    }

    /// Removes the entries for `file` after its upload has finished or was deleted.
    ///
    /// # Errors
    /// Fails if the journal cannot be read or written.
    pub fn forget(&self, file: &FileKey) -> Result<(), ClientError> {
        self.change(|uploads| uploads.retain(|upload| !upload.file.is_same_file(file)))
    }

    fn read(&self) -> Result<Vec<UnfinishedUpload>, ClientError> {
        let bytes = match fs::read(&self.path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(self.failed(error)),
        };
        let unreadable = |reason: String| self.failed(io::Error::other(format!("{reason}; delete it to continue")));
        let document: JournalFile = serde_json::from_slice(&bytes).map_err(|error| unreadable(error.to_string()))?;
        if document.version != VERSION {
            return Err(unreadable(format!("its version is {}, not {VERSION}", document.version)));
        }
        Ok(document.uploads)
    }

    /// Modifies the journal under a file lock, because other processes may use it concurrently.
    fn change(&self, change: impl FnOnce(&mut Vec<UnfinishedUpload>)) -> Result<(), ClientError> {
        let folder = self.path.parent().unwrap_or(Path::new("."));
        fs::create_dir_all(folder).map_err(|error| self.failed(error))?;
        let lock = File::create(self.path.with_extension("lock")).map_err(|error| self.failed(error))?;
        lock.lock().map_err(|error| self.failed(error))?;
        let mut uploads = self.read()?;
        change(&mut uploads);
        let surplus = uploads.len().saturating_sub(ENTRIES_MAX);
        uploads.drain(..surplus);
        let json = serde_json::to_vec_pretty(&JournalFile { version: VERSION, uploads }).map_err(io::Error::from);
        json.and_then(|json| replace(&self.path, folder, &json, MODE)).map_err(|error| self.failed(error))
    }

    fn failed(&self, error: io::Error) -> ClientError {
        ClientError::io("store the list of unfinished uploads in", &self.path, error)
    }
}

/// Replaces a file atomically: writes and syncs a temporary file, renames it, then syncs the folder.
pub(crate) fn replace(path: &Path, folder: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let temporary = path.with_extension("json.new");
    // A temporary file left by a crash may have looser permissions.
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = local_fs::write_with_mode(mode).create_new(true).open(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    local_fs::sync_folder(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn material(text: &str) -> MaterialId {
        text.parse().unwrap()
    }

    #[test]
    fn an_unfinished_upload_is_found_until_its_file_changes_or_it_is_done() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("slide.svs");
        fs::write(&path, b"one").unwrap();
        let journal = Journal::at(folder.path().join("state/uploads.json"));
        let file = FileKey::new(&path, "http://a:1").unwrap();
        assert_eq!(journal.find(&file).unwrap(), None);
        journal.remember(&file, &material("m-1")).unwrap();
        assert_eq!(journal.find(&file).unwrap(), Some(material("m-1")));
        journal.remember(&file, &material("m-2")).unwrap();
        assert_eq!(journal.find(&file).unwrap(), Some(material("m-2")));

        let elsewhere = FileKey::new(&path, "http://b:1").unwrap();
        assert_eq!(journal.find(&elsewhere).unwrap(), None);
        fs::write(&path, b"longer").unwrap();
        let changed = FileKey::new(&path, "http://a:1").unwrap();
        assert_eq!(journal.find(&changed).unwrap(), None);
        assert_eq!(journal.find_outdated(&changed).unwrap(), [material("m-2")]);
        assert!(
            journal.find_outdated(&file).unwrap().is_empty() && journal.find_outdated(&elsewhere).unwrap().is_empty()
        );

        journal.forget(&file).unwrap();
        assert_eq!(journal.find(&file).unwrap(), None);
    }

    #[test]
    fn an_older_journal_is_read_and_a_newer_one_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("uploads.json");
        let written = r#"{"version":1,"uploads":[{"path":"/s.svs","size":3,"modified_ns":7,"server":"http://a:1",
            "material":"m-1","begun_at":"2026-11-22T00:00:00.000Z"}]}"#;
        fs::write(&path, written).unwrap();
        let journal = Journal::at(path.clone());
        assert_eq!(journal.read().unwrap()[0].material, material("m-1"));
        let file = FileKey {
            path: "/s.svs".into(),
            size: 3,
            modified_ns: 7,
            changed_ns: Some(9),
            server: "http://a:1".to_owned(),
        };
        assert_eq!(journal.find(&file).unwrap(), Some(material("m-1")));
        fs::write(&path, r#"{"version":2,"uploads":[]}"#).unwrap();
        assert!(journal.read().unwrap_err().to_string().contains("version"));
    }
}
