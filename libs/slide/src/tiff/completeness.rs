//! Tells a whole TIFF from one that is still being written.

use super::{Directory, Tiff, header, tags};
use crate::{ReadAt, SlideError, error::Result};
use std::io;

/// Number of offsets read at a time.
const CHUNK_LEN: u64 = 16_384;
/// Directories can share a table, so the file's length does not limit the work.
const TILES_MAX: u64 = 1 << 28;
/// So many zeros at the end suggest that a program has set the size first, and is still filling the file.
const BLANK_END_LEN: usize = 4096;
/// No compressed tile begins with so many zeros.
const BLANK_START_LEN: u64 = 16;
const UNCOMPRESSED: u64 = 1;

/// Returns whether a file has all the directories, values, strips and tiles that it refers to. Returns `None` if it is
/// not a TIFF, or its structure does not tell.
///
/// # Errors
/// Any I/O error from reading the file.
pub fn is_tiff_complete(source: &dyn ReadAt) -> io::Result<Option<bool>> {
    match check(source) {
        Ok(is_complete) => Ok(is_complete),
        Err(SlideError::Io(error)) => Err(error),
        Err(SlideError::Damaged(reason)) if reason.ends_with(super::directory::OUTSIDE) => Ok(Some(false)),
        Err(_) => Ok(None),
    }
}

fn check(source: &dyn ReadAt) -> Result<Option<bool>> {
    // Writers fill in the offset of the first directory last.
    if header::read(source)?.1 == 0 {
        return Ok(Some(false));
    }
    if is_blank(source, source.len().saturating_sub(BLANK_END_LEN as u64), BLANK_END_LEN as u64)?
        && is_unfilled(source)?
    {
        return Ok(Some(false));
    }
    let (tiff, mut tiles) = (Tiff::open(source)?, 0);
    for directory in &tiff.directories {
        if !has_data(&tiff, directory, &mut tiles)? {
            return Ok(Some(false));
        }
        for child in tiff.children(directory)? {
            if !has_data(&tiff, &child, &mut tiles)? {
                return Ok(Some(false));
            }
        }
    }
    // NDPI keeps the upper halves of its offsets elsewhere.
    Ok((tiff.layout.width == header::OffsetWidth::Big || source.len() <= u32::MAX.into()).then_some(true))
}

fn is_blank(source: &dyn ReadAt, at: u64, len: u64) -> io::Result<bool> {
    if at.saturating_add(len) > source.len() {
        return Ok(false);
    }
    let mut bytes = vec![0; len as usize];
    source.read_exact_at(&mut bytes, at)?;
    Ok(bytes.iter().all(|byte| *byte == 0))
}

/// Whether a directory, or the last compressed tile of one, lies in the zeros. Padding and black pixels do not count.
fn is_unfilled(source: &dyn ReadAt) -> Result<bool> {
    let tiff = match Tiff::open(source) {
        Err(SlideError::Damaged(_)) => return Ok(true),
        opened => opened?,
    };
    for directory in &tiff.directories {
        if directory.fields().is_empty() {
            return Ok(true);
        }
        if tiff.uint(directory, tags::COMPRESSION)?.unwrap_or(UNCOMPRESSED) == UNCOMPRESSED {
            continue;
        }
        let Some(offsets) = tiff.table(directory, tags::TILE_OFFSETS)? else { continue };
        let last = offsets.count.saturating_sub(1)..offsets.count;
        if let [at] = offsets.get_all(source, &last)?[..]
            && is_blank(source, at, BLANK_START_LEN)?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

fn has_data(tiff: &Tiff<'_>, directory: &Directory, tiles: &mut u64) -> Result<bool> {
    let mut values = directory.fields().iter().filter(|field| field.count > 0 && field.value_len().is_some());
    // NDPI's short texts count as out of line, whatever their offset is.
    if values.any(|field| (field.kind != super::ASCII || field.count > 4) && tiff.check_inside(field).is_err()) {
        return Ok(false);
    }
    for (offsets, lengths) in
        [(tags::STRIP_OFFSETS, tags::STRIP_BYTE_COUNTS), (tags::TILE_OFFSETS, tags::TILE_BYTE_COUNTS)]
    {
        // NDPI's single 64-bit values are in two halves, which a table cannot read.
        if directory.field(offsets).is_some_and(|field| field.count == 1) {
            if tiff
                .uint(directory, offsets)?
                .zip(tiff.uint(directory, lengths)?)
                .is_some_and(|(at, len)| is_cut(tiff, at, len))
            {
                return Ok(false);
            }
            continue;
        }
        let Some((offsets, lengths)) = tiff.table(directory, offsets)?.zip(tiff.table(directory, lengths)?) else {
            continue;
        };
        let count = offsets.count.min(lengths.count);
        *tiles += count;
        if *tiles > TILES_MAX {
            return Err(SlideError::Unsupported(format!("a TIFF with more than {TILES_MAX} tiles")));
        }
        for start in (0..count).step_by(CHUNK_LEN as usize) {
            let indices = start..count.min(start + CHUNK_LEN);
            let mut pairs =
                offsets.get_all(tiff.source, &indices)?.into_iter().zip(lengths.get_all(tiff.source, &indices)?);
            if pairs.any(|(at, len)| is_cut(tiff, at, len)) {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

/// A tile without an offset or a length was left out on purpose.
fn is_cut(tiff: &Tiff<'_>, at: u64, len: u64) -> bool {
    at > 0 && len > 0 && at.saturating_add(len) > tiff.file_len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::synthetic;

    #[test]
    fn a_truncated_slide_is_detected() {
        let file = tempfile::NamedTempFile::new().unwrap();
        synthetic::write(file.path(), &synthetic::Options { width: 700, height: 500, seed: 7 }, &mut |_| {}).unwrap();
        let whole = std::fs::read(file.path()).unwrap();
        let is_complete = |bytes: &[u8]| is_tiff_complete(&bytes.to_vec()).unwrap();
        assert_eq!(is_complete(&whole), Some(true));
        for missing in [1, 100, whole.len() / 2, whole.len() - 16] {
            assert_eq!(is_complete(&whole[..whole.len() - missing]), Some(false), "{missing}");
        }
        let mut sized_first = whole[..whole.len() / 2].to_vec();
        sized_first.resize(whole.len(), 0);
        assert_eq!(is_complete(&sized_first), Some(false));
        let padded = [&whole[..], &[0; 2 * BLANK_END_LEN]].concat();
        assert_eq!(is_complete(&padded), Some(true));
        assert_eq!(is_complete(b"II*\0\0\0\0\0 the first tiles"), Some(false));
        assert_eq!(is_complete(b"no TIFF, and long enough to be one"), None);
    }
}
