//! Decodes JPEG 2000 tiles stored as codestreams or JP2 files. The TIFF tags define the colour space.
//!
//! [`lossy`] decodes what slide scanners write, and [`high_throughput`] HTJ2K. `hayro_jpeg2000` decodes all other kinds,
//! and says what is wrong with an invalid codestream.
//!
//! Skipping the finest resolutions would make downscaling cheaper, but the wavelet's low band is not the mean of the
//! pixels. On real tissue it is off by 5/255 at half size, by 10 at quarter size and by up to 80 at edges. Tiles are
//! therefore always decoded in full.

mod codestream;
mod high_throughput;
mod lossy;
#[cfg(test)]
mod tests;

pub(crate) use codestream::ColorCoding;

use super::{TileSize, with_count};
use codestream::CodestreamHeader;
use hayro_jpeg2000::{DecodeSettings, DecodedImage, DecoderContext, Image};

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
    let (codestream, header) = checked(compressed, size)?;
    if header.is_high_throughput() {
        return high_throughput::decode(codestream, &header, count, |value, full| {
            ((value * 255 + full / 2) / full) as u8
        });
    }
    let samples = match lossy::decode(&header) {
        Some(samples) => samples,
        None => with_decoded(codestream, &header, |decoded| {
            let mut samples = vec![0; size.count() * header.components.len()];
            decoded.store_u8_into(&mut samples);
            Ok(samples)
        })?,
    };
    with_count(samples, header.components.len(), count)
}

/// Decodes a tile to `count` samples per pixel at their stored depth.
pub(super) fn decode_unscaled(compressed: &[u8], size: TileSize, count: usize) -> Result<Vec<u16>, String> {
    let (codestream, header) = checked(compressed, size)?;
    if header.is_high_throughput() {
        return high_throughput::decode(codestream, &header, count, |value, _| value as u16);
    }
    with_decoded(codestream, &header, |decoded| {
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

fn checked(compressed: &[u8], size: TileSize) -> Result<(&[u8], CodestreamHeader<'_>), String> {
    let codestream = codestream::find(compressed)?;
    let header = CodestreamHeader::read(codestream, size)?;
    Ok((codestream, header))
}

fn with_decoded<T>(
    codestream: &[u8],
    header: &CodestreamHeader<'_>,
    take: impl FnOnce(&DecodedImage<'_>) -> Result<T, String>,
) -> Result<T, String> {
    let mut file = [BOXES, codestream].concat();
    add_end_marker(&mut file);
    let settings = DecodeSettings { resolve_palette_indices: false, strict: true, target_resolution: None };
    let image = Image::new(&file, &settings).map_err(|error| error.to_string())?;
    if (image.width() as usize, image.height() as usize) != (header.size.width, header.size.height) {
        return Err(format!("it decodes to {} × {} pixels", image.width(), image.height()));
    }
    let mut context = DecoderContext::default();
    let decoded = image.decode(&mut context).map_err(|error| error.to_string())?;
    if decoded.components().len() != header.components.len() {
        return Err("the number of components does not match the header".into());
    }
    take(&decoded)
}
