//! Writes 16-bit samples as an uncompressed TIFF with one strip.

use crate::{Samples, SlideError, error::Result, tiff::tags};

const SHORT: u16 = 3;
const LONG: u16 = 4;
const HEADER_LEN: u32 = 8;
const FIELD_LEN: usize = 12;

/// Encodes samples as a TIFF: three per pixel as RGB, any other number as grey with extra samples.
///
/// # Errors
/// `Unsupported` if the image is empty or has 2 GiB or more.
pub fn tiff_samples(image: &Samples) -> Result<Vec<u8>> {
    let len = i32::try_from(image.data.len() * 2).ok().filter(|len| *len > 0).map(i32::cast_unsigned);
    let (Some(len), Ok(count)) = (len, u16::try_from(image.count)) else {
        return Err(SlideError::Unsupported(format!("a TIFF of {} samples", image.data.len())));
    };
    let shorts = |value: u16, count: usize| (SHORT, count, value.to_le_bytes().repeat(count));
    let long = |value: u32| (LONG, 1, value.to_le_bytes().to_vec());
    let (photometric, extra_samples) = if count == 3 { (2, 0) } else { (1, image.count.saturating_sub(1)) };
    let mut fields = vec![
        (tags::IMAGE_WIDTH, long(image.width)),
        (tags::IMAGE_LENGTH, long(image.height)),
        (tags::BITS_PER_SAMPLE, shorts(16, image.count)),
        (tags::COMPRESSION, shorts(1, 1)),
        (tags::PHOTOMETRIC, shorts(photometric, 1)),
        (tags::STRIP_OFFSETS, long(HEADER_LEN)),
        (tags::SAMPLES_PER_PIXEL, shorts(count, 1)),
        (tags::ROWS_PER_STRIP, long(image.height)),
        (tags::STRIP_BYTE_COUNTS, long(len)),
    ];
    fields.extend((extra_samples > 0).then(|| (tags::EXTRA_SAMPLES, shorts(0, extra_samples))));

    // The samples come first, then the directory, then the values that do not fit into it.
    let mut out = Vec::with_capacity(len as usize + 1024);
    out.extend(b"II*\0");
    out.extend((HEADER_LEN + len).to_le_bytes());
    out.extend(image.data.iter().flat_map(|sample| sample.to_le_bytes()));
    out.extend((fields.len() as u16).to_le_bytes());
    let values_at = out.len() + FIELD_LEN * fields.len() + 4;
    let mut values = Vec::new();
    for (tag, (kind, count, mut bytes)) in fields {
        out.extend([tag, kind].into_iter().flat_map(u16::to_le_bytes));
        out.extend((count as u32).to_le_bytes());
        if bytes.len() > 4 {
            out.extend(((values_at + values.len()) as u32).to_le_bytes());
            values.append(&mut bytes);
        } else {
            bytes.resize(4, 0);
            out.append(&mut bytes);
        }
    }
    out.extend([0; 4]);
    out.extend(values);
    Ok(out)
}
