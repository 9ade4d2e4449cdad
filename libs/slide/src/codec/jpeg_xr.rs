//! JPEG XR, as CZI files use it.

use crate::{SlideError, error::Result};
use openreadout_jpegxr::{Error, Image, SampleType};
use std::panic::catch_unwind;

/// Decodes an image of up to `len_max` bytes. Also returns its bits per sample, which are 8 or 16.
pub(crate) fn decode(compressed: &[u8], len_max: usize) -> Result<(Image, u32)> {
    let damaged = |why: String| SlideError::Damaged(format!("a subblock's JPEG XR data: {why}"));
    let failed = |error: Error| match error {
        Error::Unsupported(what) => SlideError::Unsupported(format!("JPEG XR: {what}")),
        other => damaged(other.to_string()),
    };
    let decode = || {
        let header = openreadout_jpegxr::probe(compressed).map_err(failed)?;

        let bits = match header.sample {
            SampleType::U8 => 8,
            SampleType::U16 => 16,
            other => return Err(SlideError::Unsupported(format!("JPEG XR with samples of the type {other:?}"))),
        };
        Ok((openreadout_jpegxr::decode(compressed, len_max).map_err(failed)?, bits))
    };
    catch_unwind(decode).unwrap_or_else(|_| Err(damaged("it is inconsistent".into())))
}
