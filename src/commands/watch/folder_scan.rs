//! Scans a watched folder and identifies versions of its files.

use crate::{commands::ignore_rules::IgnoreList, terminal::note};
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

/// Number of samples in a fingerprint.
const SAMPLES: u64 = 16;
/// Length of a sample, in bytes.
const SAMPLE_LEN: u64 = 4096;
/// Leading bytes excluded from the fingerprint. Writers update a TIFF header's directory offset last.
const HEADER_LEN: u64 = 16;

/// Identifies one version of a file. Renaming the file does not change it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct FileVersion {
    pub(super) inode: u64,
    pub(super) size: u64,
    /// Nanoseconds since 1970.
    pub(super) modified: i64,
}

impl FileVersion {
    pub(super) fn of(metadata: &Metadata) -> Self {
        let modified = metadata.mtime().saturating_mul(1_000_000_000).saturating_add(metadata.mtime_nsec());
        Self { inode: metadata.ino(), size: metadata.size(), modified }
    }
}

/// Returns the non-empty regular files that are not ignored, sorted by relative path. Unreadable folders are left for
/// the next scan.
pub(super) fn find_files(folder: &Path, ignored: &IgnoreList) -> Vec<(PathBuf, FileVersion)> {
    let mut found = Vec::new();
    let mut folders = vec![PathBuf::new()];
    while let Some(relative) = folders.pop() {
        let entries = match fs::read_dir(folder.join(&relative)) {
            Ok(entries) => entries,
            Err(error) => {
                note(&format!("{}: {error}", folder.join(&relative).display()));
                continue;
            }
        };
        for entry in entries.flatten() {
            let path = relative.join(entry.file_name());
            if ignored.contains(&path) {
                continue;
            }
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => folders.push(path),
                Ok(metadata) if metadata.is_file() && metadata.len() > 0 => {
                    found.push((path, FileVersion::of(&metadata)));
                }
                // A link, a device, an empty file, or a file deleted during the scan.
                _ => {}
            }
        }
    }
    found.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    found
}

/// Hashes samples of the first `size` bytes, excluding the header, to recognise the file after it has grown. Returns
/// `None` if all sampled bytes are equal.
pub(super) fn fingerprint(path: &Path, size: u64) -> io::Result<Option<String>> {
    let Some(len) = size.checked_sub(HEADER_LEN).filter(|len| *len > 0) else { return Ok(None) };
    let file = File::open(path)?;
    let (mut hasher, mut first, mut differs) = (blake3::Hasher::new(), None, false);
    let mut sample = vec![0; SAMPLE_LEN.min(len) as usize];
    let last = len - sample.len() as u64;
    for i in 0..SAMPLES {
        file.read_exact_at(&mut sample, HEADER_LEN + last * i / (SAMPLES - 1))?;
        let first = *first.get_or_insert(sample[0]);
        differs |= sample.iter().any(|byte| *byte != first);
        hasher.update(&sample);
    }
    Ok(differs.then(|| hasher.finalize().to_hex().to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fingerprint_distinguishes_a_grown_file_from_a_replaced_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.svs");
        let bytes: Vec<u8> = (0..300_000_u32).flat_map(u32::to_le_bytes).collect();
        let of_cut = |bytes: &[u8]| {
            fs::write(&path, bytes).unwrap();
            fingerprint(&path, 500_000).unwrap()
        };
        let cut = of_cut(&bytes[..500_000]);
        assert!(cut.is_some());
        let mut grown = bytes;
        grown[..8].copy_from_slice(b"II*\0past");
        assert_eq!(of_cut(&grown), cut);
        grown[499_999] ^= 1;
        assert_ne!(of_cut(&grown), cut);
        assert_eq!(of_cut(&vec![0; 600_000]), None);
        assert_eq!(fingerprint(&path, 16).unwrap(), None);
        assert!(fingerprint(&path, 17).unwrap().is_none());
    }
}
