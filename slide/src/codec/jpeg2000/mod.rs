//! Decodes JPEG 2000 tiles stored as codestreams or JP2 files. The TIFF tags define the colour space.
//!
//! Skipping the finest resolutions would make downscaling cheaper, but the wavelet's low band is not the mean of the
//! pixels. On real tissue it is off by 5/255 at half size, by 10 at quarter size and by up to 80 at edges. Tiles are
//! therefore always decoded in full.

mod codestream;
#[cfg(test)]
mod tests;
mod wavelet_correction;

use super::{TileSize, check_expansion, with_count};
use codestream::CodestreamHeader;
use hayro_jpeg2000::{ComponentData, DecodeSettings, DecodedImage, DecoderContext, Image};
use wavelet_correction::WaveletCorrection;

/// JP2 boxes that declare the codestream as sRGB. Without them the decoder treats subsampled components as YCbCr and
/// converts them with different rounding than other readers.
const BOXES: &[u8] = b"\0\0\0\x0cjP  \r\n\x87\n\0\0\0\x14ftypjp2 \0\0\0\0jp2 \
    \0\0\0\x17jp2h\0\0\0\x0fcolr\x01\0\0\0\0\0\x10\0\0\0\0jp2c";
const EOC: [u8; 2] = [0xff, 0xd9];
const WRONG_SIZE: &str = "a component's size does not match the header";

/// Rejects an image whose headers would make the decoder allocate far more memory than its pixels need.
pub(crate) fn check_headers(compressed: &[u8], width: u32, height: u32) -> Result<(), String> {
    let size = TileSize { width: width as usize, height: height as usize };
    CodestreamHeader::read(codestream::find(compressed)?, size).map(drop)
}

/// Appends the end marker to an image if its codestream lacks it. Some writers omit it, and strict decoding needs it.
pub(crate) fn add_end_marker(file: &mut Vec<u8>) {
    let Some(codestream) = codestream::find(file).ok().filter(|codestream| !codestream.ends_with(&EOC)) else { return };
    let start = codestream.as_ptr().addr() - file.as_ptr().addr();
    file.truncate(start + codestream.len());
    file.extend(EOC);
    if let Some(box_start) = start.checked_sub(8) {
        // A box of length 0 extends to the end of the file.
        file[box_start..][..4].fill(0);
    }
}

/// Decodes a tile to `count` 8-bit samples per pixel. Subsampled components are upsampled by repetition, as in other
/// readers.
pub(super) fn decode(compressed: &[u8], size: TileSize, count: usize) -> Result<Vec<u8>, String> {
    with_decoded(compressed, size, |decoded, header| {
        let count_decoded = decoded.components().len();
        let mut samples = vec![0; size.count() * count_decoded];
        let Some(levels) = header.wavelet else {
            decoded.store_u8_into(&mut samples);
            return with_count(samples, count_decoded, count);
        };
        let mut excess = WaveletCorrection::default();
        for (index, (component, &steps)) in decoded.components().iter().zip(&header.components).enumerate() {
            let out = samples.iter_mut().skip(index).step_by(count_decoded);
            store(component, size, steps, (levels, &mut excess), out).ok_or(WRONG_SIZE)?;
        }
        with_count(samples, count_decoded, count)
    })
}

/// Decodes a tile to `count` samples per pixel at their stored depth.
pub(super) fn decode_unscaled(compressed: &[u8], size: TileSize, count: usize) -> Result<Vec<u16>, String> {
    with_decoded(compressed, size, |decoded, _| {
        let components = decoded.components().get(..count).ok_or("it has fewer samples than the tags declare")?;
        let mut samples = vec![0; size.count() * count];
        for (index, component) in components.iter().enumerate() {
            if component.samples().len() != size.count() {
                return Err(WRONG_SIZE.into());
            }
            let full = ((1u64 << component.bit_depth()) - 1) as f32;
            for (to, from) in samples.iter_mut().skip(index).step_by(count).zip(component.samples()) {
                *to = (from.min(full) + 0.5) as u16;
            }
        }
        Ok(samples)
    })
}

fn with_decoded<T>(
    compressed: &[u8],
    size: TileSize,
    take: impl FnOnce(&DecodedImage<'_>, &CodestreamHeader) -> Result<T, String>,
) -> Result<T, String> {
    let codestream = codestream::find(compressed)?;
    let header = CodestreamHeader::read(codestream, size)?;
    check_expansion(codestream.len(), size)?;
    let mut file = [BOXES, codestream].concat();
    add_end_marker(&mut file);
    let settings = DecodeSettings { resolve_palette_indices: false, strict: true, target_resolution: None };
    let image = Image::new(&file, &settings).map_err(|error| error.to_string())?;
    if (image.width() as usize, image.height() as usize) != (size.width, size.height) {
        return Err(format!("it decodes to {} × {} pixels", image.width(), image.height()));
    }
    let mut context = DecoderContext::default();
    let decoded = image.decode(&mut context).map_err(|error| error.to_string())?;
    if decoded.components().len() != header.components.len() {
        return Err("the number of components does not match the header".into());
    }
    take(&decoded, &header)
}

/// Writes a component as 8-bit samples that match OpenJPEG's. `steps` holds the subsampling factors: the correction is
/// computed on the original samples, not on the decoder's repeated ones.
fn store<'a>(
    component: &ComponentData,
    size: TileSize,
    steps: (usize, usize),
    (levels, excess): (u8, &mut WaveletCorrection),
    out: impl Iterator<Item = &'a mut u8>,
) -> Option<()> {
    let (across, down) = steps;
    let whole = component.samples();
    let full = ((1u64 << component.bit_depth()) - 1) as f32;
    if whole.len() != size.count() {
        return None;
    }
    let sample = |(value, correction): (&f32, &f32)| ((value - correction) * (255.0 / full) + 0.5) as u8;
    if steps == (1, 1) {
        let excess = excess.compute(whole, size.width, levels);
        out.zip(whole.iter().zip(excess)).for_each(|(out, value)| *out = sample(value));
        return Some(());
    }
    let rows = whole.chunks_exact(size.width).step_by(down);
    let subsampled: Vec<f32> = rows.flat_map(|row| row.iter().step_by(across)).copied().collect();
    let width = size.width.div_ceil(across);
    let subsampled: Vec<u8> = subsampled.iter().zip(excess.compute(&subsampled, width, levels)).map(sample).collect();
    let indices = (0..size.height).flat_map(|y| (0..size.width).map(move |x| y / down * width + x / across));
    out.zip(indices).for_each(|(out, index)| *out = subsampled.get(index).copied().unwrap_or_default());
    Some(())
}
