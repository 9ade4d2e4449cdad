//! Per-user cache of uploaded files, so that they are not sent or hashed again.
//!
//! Each line has a digest of a file's state and destination, and the BLAKE3 of its content. The cache is only an
//! optimisation: without it, local files are hashed and compared, and remote files are fetched again.

use crate::{FileKey, state_folder, transfer::context::Context};
use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::Duration,
};

/// Cache files that have not been written for this long are deleted.
const RETENTION: Duration = Duration::from_secs(180 * 86_400);
/// Placeholder for a hash that the user's token is not allowed to read.
const UNKNOWN: &str = "-";

/// Files previously uploaded from one source.
#[derive(Debug, Default)]
pub(super) struct SentFiles {
    /// Content hashes by [`FileKey`] digest. `None` if the hash could not be read.
    hashes: Mutex<HashMap<[u8; 16], Option<blake3::Hash>>>,
    file: Option<File>,
}

impl SentFiles {
    /// Opens the user's cache for a source, which is a folder path or a URL.
    pub(super) fn of_user(context: &Context, source: &str) -> Self {
        let Some(folder) = state_folder().map(|state| state.join("sent")) else { return Self::default() };
        let name = blake3::hash(source.as_bytes()).to_hex();
        Self::open(&folder, &name[..32]).unwrap_or_else(|error| {
            context.note(&format!("{}: {error}. Files that are already stored will be hashed again", folder.display()));
            Self::default()
        })
    }

    fn open(folder: &Path, name: &str) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        remove_old(folder);
        let path = folder.join(name);
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            text => text?,
        };
        let hashes: HashMap<_, _> = text.lines().filter_map(parse).collect();
        // Compact the file once most of its lines are superseded.
        if text.lines().count() > 2 * hashes.len() {
            let temporary = PathBuf::from(format!("{}.new", path.display()));
            fs::write(&temporary, hashes.iter().map(|(digest, hash)| line(digest, hash.as_ref())).collect::<String>())?;
            fs::rename(&temporary, &path)?;
        }
        let mut file = File::options().create(true).append(true).open(&path)?;
        if !text.is_empty() && !text.ends_with('\n') {
            file.write_all(b"\n")?;
        }
        Ok(Self { hashes: Mutex::new(hashes), file: Some(file) })
    }

    /// Returns the hash if this version of the file was uploaded. The inner value is `None` if the hash is unknown.
    pub(super) fn get(&self, file: &FileKey) -> Option<Option<blake3::Hash>> {
        self.hashes.lock().unwrap_or_else(PoisonError::into_inner).get(&file.digest()).copied()
    }

    /// Records that the file is stored.
    pub(super) fn add(&self, file: &FileKey, hash: Option<blake3::Hash>) {
        let digest = file.digest();
        let mut hashes = self.hashes.lock().unwrap_or_else(PoisonError::into_inner);
        if hashes.insert(digest, hash) != Some(hash)
            && let Some(mut file) = self.file.as_ref()
        {
            // A missing line only costs time.
            let _ = file.write_all(line(&digest, hash.as_ref()).as_bytes());
        }
    }
}

/// Returns the path of another file in the cache.
pub(super) fn cache_file(subject: &str) -> Option<PathBuf> {
    Some(state_folder()?.join("sent").join(&blake3::hash(subject.as_bytes()).to_hex()[..32]))
}

fn line(digest: &[u8; 16], hash: Option<&blake3::Hash>) -> String {
    let hash = hash.map_or_else(|| UNKNOWN.to_owned(), |hash| hash.to_hex().to_string());
    format!("{:032x} {hash}\n", u128::from_be_bytes(*digest))
}

fn parse(line: &str) -> Option<([u8; 16], Option<blake3::Hash>)> {
    let (digest, hash) = line.split_once(' ')?;
    let digest = u128::from_str_radix(digest, 16).ok()?.to_be_bytes();
    let hash = if hash == UNKNOWN { None } else { Some(blake3::Hash::from_hex(hash).ok()?) };
    Some((digest, hash))
}

fn remove_old(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let modified = entry.metadata().and_then(|metadata| metadata.modified());
        if modified.is_ok_and(|modified| modified.elapsed().is_ok_and(|age| age > RETENTION)) {
            let _ = fs::remove_file(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_stays_cached_until_it_changes_even_after_a_torn_write() {
        let folder = tempfile::tempdir().unwrap();
        let file = |version: &str| FileKey::of_address("https://a/b.pdf", 7, version, "http://c:1 lab");
        let hash = blake3::hash(b"content");
        let sent = SentFiles::open(folder.path(), "a").unwrap();
        sent.add(&file("1"), Some(hash));
        sent.add(&file("2"), None);
        fs::write(folder.path().join("a"), fs::read_to_string(folder.path().join("a")).unwrap() + "00ff").unwrap();
        let sent = SentFiles::open(folder.path(), "a").unwrap();
        assert_eq!(
            (sent.get(&file("1")), sent.get(&file("2")), sent.get(&file("3"))),
            (Some(Some(hash)), Some(None), None)
        );
        sent.add(&file("3"), Some(hash));
        assert_eq!(SentFiles::open(folder.path(), "a").unwrap().get(&file("3")), Some(Some(hash)));
    }
}
