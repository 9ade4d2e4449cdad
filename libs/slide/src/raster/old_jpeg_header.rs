//! Builds a JPEG header from the tags of old-style JPEG (compression 6; TIFF 6.0, section 22). Files that embed a
//! complete JPEG instead (tag 513) vary too much between writers and are rejected.

use super::color_tags::{unsupported, ycbcr};
use crate::{
    SlideError,
    codec::{ComponentTables, OldJpeg},
    error::Result,
    tiff::{Directory, Tiff, tags},
};

/// JPEGProc value for sequential JPEG, the only process that 8-bit tables can describe.
const BASELINE: u64 = 1;

pub(super) fn read(
    tiff: &Tiff<'_>,
    directory: &Directory,
    photometric: u64,
    count: u64,
    bits: u64,
    tile_width: u32,
) -> Result<OldJpeg> {
    let tag = |tag, default| tiff.uint(directory, tag).map(|value| value.unwrap_or(default));
    let (process, whole) = (tag(tags::JPEG_PROC, BASELINE)?, tag(tags::JPEG_INTERCHANGE_FORMAT, 0)?);
    if process != BASELINE || whole != 0 || bits != 8 || tag(tags::PLANAR_CONFIGURATION, 1)? == 2 && count > 1 {
        return Err(unsupported("old-style JPEG (compression 6) that is not described by its tables alone"));
    }
    let ycbcr = match (photometric, count) {
        (1, 1) => None,
        (6, 3) => Some(ycbcr(tiff, directory)?),
        _ => return Err(unsupported(&format!("old-style JPEG (compression 6) of {count} samples"))),
    };
    let offsets = |tag| {
        let offsets = tiff.uints(directory, tag, 4)?;
        (offsets.len() as u64 >= count)
            .then_some(offsets)
            .ok_or_else(|| SlideError::Damaged(format!("old-style JPEG lacks tables (tag {tag})")))
    };
    let (quantisation, dc, ac) =
        (offsets(tags::JPEG_Q_TABLES)?, offsets(tags::JPEG_DC_TABLES)?, offsets(tags::JPEG_AC_TABLES)?);
    let codes = |at: u64| {
        let counts = tiff.read_range(at, 16)?;
        let values: u64 = counts.iter().map(|&count| u64::from(count)).sum();
        tiff.read_range(at, 16 + values)
    };
    let tables = (0..count as usize)
        .map(|index| {
            Ok(ComponentTables {
                quantisation: tiff.read_range(quantisation[index], 64)?,
                dc: codes(dc[index])?,
                ac: codes(ac[index])?,
            })
        })
        .collect::<Result<Vec<_>>>()?;
    let width = u16::try_from(tile_width).map_err(|_| unsupported("old-style JPEG of more than 65535 columns"))?;
    let restart_interval = u16::try_from(tag(tags::JPEG_RESTART_INTERVAL, 0)?).unwrap_or(0);
    Ok(OldJpeg::new(width, restart_interval, &tables, ycbcr))
}
