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
use hayro_jpeg2000::{ComponentData, DecodeSettings, DecoderContext, Image};
use wavelet_correction::WaveletCorrection;

/// JP2 boxes that declare the codestream as sRGB. Without them the decoder treats subsampled components as YCbCr and
/// converts them with different rounding than other readers.
const BOXES: &[u8] = b"\0\0\0\x0cjP  \r\n\x87\n\0\0\0\x14ftypjp2 \0\0\0\0jp2 \
    \0\0\0\x17jp2h\0\0\0\x0fcolr\x01\0\0\0\0\0\x10\0\0\0\0jp2c";
const EOC: [u8; 2] = [0xff, 0xd9];

/// Rejects an image whose headers would make the decoder allocate far more memory than its pixels need.
pub(crate) fn check_headers(compressed: &[u8], width: u32, height: u32) -> Result<(), String> {
    let size = TileSize { width: width as usize, height: height as usize };
    CodestreamHeader::read(codestream::find(compressed)?, size).map(drop)
}

/// Decodes a tile to `count` 8-bit samples per pixel. Subsampled components are upsampled by repetition, as in other
/// readers.
pub(super) fn decode(compressed: &[u8], size: TileSize, count: usize) -> Result<Vec<u8>, String> {
    let codestream = codestream::find(compressed)?;
    let header = CodestreamHeader::read(codestream, size)?;
    check_expansion(codestream.len(), size)?;
    let mut file = Vec::with_capacity(BOXES.len() + codestream.len() + EOC.len());
    file.extend(BOXES);
    file.extend(codestream);
    // Some writers omit the EOC marker, which the decoder requires in strict mode.
    if !codestream.ends_with(&EOC) {
        file.extend(EOC);
    }
    let settings = DecodeSettings { resolve_palette_indices: false, strict: true, target_resolution: None };
    let image = Image::new(&file, &settings).map_err(|error| error.to_string())?;
    if (image.width() as usize, image.height() as usize) != (size.width, size.height) {
        return Err(format!("it decodes to {} × {} pixels", image.width(), image.height()));
    }
    let mut context = DecoderContext::default();
    let decoded = image.decode(&mut context).map_err(|error| error.to_string())?;
    let count_decoded = decoded.components().len();
    if count_decoded != header.components.len() {
        return Err("the number of components does not match the header".into());
    }
    let mut samples = vec![0; size.count() * count_decoded];
    let Some(levels) = header.wavelet else {
        decoded.store_u8_into(&mut samples);
        return with_count(samples, count_decoded, count);
    };
    let mut excess = WaveletCorrection::default();
    for (index, (component, &steps)) in decoded.components().iter().zip(&header.components).enumerate() {
        let out = samples.iter_mut().skip(index).step_by(count_decoded);
        store(component, size, steps, (levels, &mut excess), out)
            .ok_or("a component's size does not match the header")?;
    }
    with_count(samples, count_decoded, count)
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
