//! Computes the expected length of a TIFF file from its directories, to detect files that are still being written.

use std::{collections::HashSet, fs::File, io, os::unix::fs::FileExt as _, path::Path};

/// Maximum number of directories to read.
const DIRECTORIES_MAX: usize = 4096;
/// Maximum number of entries per directory. More suggest that the file is not a TIFF.
const ENTRIES_MAX: u64 = 4096;
/// Maximum size of an offset or length array, in bytes.
const LIST_LEN_MAX: u64 = 64 << 20;
/// Tags with the offsets and the byte counts of strips and tiles.
const OFFSETS: [u16; 2] = [273, 324];
const LENGTHS: [u16; 2] = [279, 325];

/// Returns the minimum file length implied by the directories and tiles, or `None` if the file is not a supported TIFF.
pub(super) fn find_end(path: &Path) -> io::Result<Option<u64>> {
    let file = File::open(path)?;
    let len = file.metadata()?.len();
    let mut head = [0; 16];
    if len < 16 || file.read_exact_at(&mut head, 0).is_err() {
        return Ok(None);
    }
    let (big_endian, is_big) = match &head[..4] {
        b"II*\0" => (false, false),
        b"MM\0*" => (true, false),
        b"II+\0" => (false, true),
        b"MM\0+" => (true, true),
        _ => return Ok(None),
    };
    // Classic TIFF files over 4 GiB use vendor-specific offset extensions.
    if !is_big && len > u64::from(u32::MAX) {
        return Ok(None);
    }
    let tiff = TiffProbe { file, len, big_endian, is_big };
    let first = if is_big { tiff.number(&head[8..16]) } else { tiff.number(&head[4..8]) };
    match tiff.end(first) {
        Ok(end) => Ok(end),
        // The directory has not been written yet.
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(Some(u64::MAX)),
        Err(error) => Err(error),
    }
}

struct TiffProbe {
    file: File,
    len: u64,
    big_endian: bool,
    is_big: bool,
}

/// The raw values of an entry, each `width` bytes long.
struct EntryValues {
    bytes: Vec<u8>,
    width: usize,
}

impl TiffProbe {
    fn end(&self, first: u64) -> io::Result<Option<u64>> {
        if first == 0 {
            return Ok(Some(u64::MAX));
        }
        let (count_len, entry_len, offset_len) = if self.is_big { (8, 20, 8) } else { (2, 12, 4) };
        let (mut end, mut next, mut visited) = (0, first, HashSet::new());
        while next != 0 {
            if !visited.insert(next) || visited.len() > DIRECTORIES_MAX {
                return Ok(None);
            }
            let entries = self.number(&self.read(next, count_len)?);
            if entries == 0 || entries > ENTRIES_MAX {
                return Ok(None);
            }
            let table = self.read(next + count_len, entries * entry_len + offset_len)?;
            let (table, after) = table.split_at((entries * entry_len) as usize);
            let (mut offsets, mut lengths) = (None, None);
            for entry in table.chunks_exact(entry_len as usize) {
                let tag = self.number(&entry[..2]) as u16;
                let Some(width) = width(self.number(&entry[2..4])) else { return Ok(None) };
                let (count, value) = entry[4..].split_at(offset_len as usize);
                let bytes = self.number(count).saturating_mul(width);
                let is_inline = bytes <= offset_len;
                let at = self.number(value);
                if !is_inline {
                    end = end.max(at.saturating_add(bytes));
                }
                let is_selected = OFFSETS.contains(&tag) || LENGTHS.contains(&tag);
                if !is_selected || bytes > LIST_LEN_MAX {
                    continue;
                }
                let bytes = if is_inline { value[..bytes as usize].to_vec() } else { self.read(at, bytes)? };
                let values = Some(EntryValues { bytes, width: width as usize });
                *(if OFFSETS.contains(&tag) { &mut offsets } else { &mut lengths }) = values;
            }
            if let (Some(offsets), Some(lengths)) = (offsets, lengths) {
                let pairs = self.numbers(&offsets).zip(self.numbers(&lengths));
                let stored = pairs.filter(|(offset, length)| *offset > 0 && *length > 0);
                end = stored.map(|(offset, length)| offset.saturating_add(length)).fold(end, u64::max);
            }
            end = end.max(next + count_len + entries * entry_len + offset_len);
            next = self.number(after);
        }
        Ok(Some(end))
    }

    fn read(&self, at: u64, len: u64) -> io::Result<Vec<u8>> {
        if at.checked_add(len).is_none_or(|end| end > self.len) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut bytes = vec![0; len as usize];
        self.file.read_exact_at(&mut bytes, at)?;
        Ok(bytes)
    }

    fn number(&self, bytes: &[u8]) -> u64 {
        let add = |number: u64, byte: &u8| number << 8 | u64::from(*byte);
        if self.big_endian { bytes.iter().fold(0, add) } else { bytes.iter().rev().fold(0, add) }
    }

    fn numbers<'a>(&'a self, values: &'a EntryValues) -> impl Iterator<Item = u64> + 'a {
        values.bytes.chunks_exact(values.width).map(|bytes| self.number(bytes))
    }
}

/// Returns the size in bytes of a TIFF field type.
fn width(kind: u64) -> Option<u64> {
    Some(match kind {
        1 | 2 | 6 | 7 => 1,
        3 | 8 => 2,
        4 | 9 | 11 | 13 => 4,
        5 | 10 | 12 | 16..=18 => 8,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_slide::synthetic;
    use std::fs;

    #[test]
    fn a_truncated_slide_is_detected() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.svs");
        synthetic::write(&path, &synthetic::Options { width: 700, height: 500, seed: 7 }, &mut |_| {}).unwrap();
        let whole = fs::read(&path).unwrap();
        let is_complete = |bytes: &[u8]| {
            fs::write(&path, bytes).unwrap();
            find_end(&path).unwrap().is_some_and(|end| end <= bytes.len() as u64)
        };
        assert!(is_complete(&whole));
        for missing in [1, 100, whole.len() / 2, whole.len() - 16] {
            assert!(!is_complete(&whole[..whole.len() - missing]), "{missing}");
        }
        fs::write(&path, "no TIFF, and long enough to be one").unwrap();
        assert_eq!(find_end(&path).unwrap(), None);
    }
}
