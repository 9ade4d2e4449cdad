//! High-Throughput JPEG 2000 (ISO/IEC 15444-15), decoded by OpenJPEG.

use super::{WRONG_SIZE, add_end_marker, codestream::CodestreamHeader};

/// Decodes `count` samples per pixel. `convert` takes a sample and the largest value of its depth.
pub(super) fn decode<T: Copy + Default>(
    codestream: &[u8],
    header: &CodestreamHeader<'_>,
    count: usize,
    convert: impl Fn(u32, u32) -> T,
) -> Result<Vec<T>, String> {
    let components = header.components.get(..count).ok_or("it has fewer samples than the tags declare")?;
    if components.iter().any(|&[depth, across, down]| depth >= 16 || across == 0 || down == 0) {
        return Err("its samples are signed, or have more than 16 bits".into());
    }
    let mut codestream = codestream.to_vec();
    add_end_marker(&mut codestream);
    let image = jpeg2k::Image::from_bytes(&codestream).map_err(|error| error.to_string())?;
    let mut samples = vec![T::default(); header.size.count() * count];
    for (index, &[depth, across, down]) in components.iter().enumerate() {
        let component = image.components().get(index).ok_or(WRONG_SIZE)?;
        let (values, width, full) = (component.data(), component.width() as usize, (2u32 << depth) - 1);
        for (y, row) in samples.chunks_exact_mut(header.size.width * count).enumerate() {
            let stored = values.get(y / usize::from(down) * width..).ok_or(WRONG_SIZE)?;
            for (x, pixel) in row.chunks_exact_mut(count).enumerate() {
                let value = *stored.get(x / usize::from(across)).ok_or(WRONG_SIZE)?;
                pixel[index] = convert(value.max(0).cast_unsigned().min(full), full);
            }
        }
    }
    Ok(samples)
}
