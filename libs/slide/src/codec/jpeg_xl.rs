//! JPEG XL, including recompressed JPEG. Colours decode to RGB, however they are coded.

use super::TileSize;
use jxl_oxide::{AllocTracker, JxlImage};

/// The decoder keeps several copies of each sample as floats.
const MEMORY_PER_PIXEL_MAX: usize = 64;
const MEMORY_BASE: usize = 32 << 20;

/// Decodes a tile to `count` little-endian samples per pixel of `bits` each, which is 8 or 16.
pub(super) fn decode(compressed: &[u8], size: TileSize, count: usize, bits: u32) -> Result<Vec<u8>, String> {
    let memory = AllocTracker::with_limit(MEMORY_BASE + MEMORY_PER_PIXEL_MAX * size.count());
    let image = JxlImage::builder().alloc_tracker(memory).read(compressed).map_err(|error| error.to_string())?;
    let (width, height) = (image.width() as usize, image.height() as usize);
    if (width, height) != (size.width, size.height) {
        return Err(format!("an image of {width} × {height} pixels in a tile of {} × {}", size.width, size.height));
    }
    let frame = image.render_frame(0).map_err(|error| error.to_string())?;
    let mut stream = frame.stream_no_alpha();
    if stream.channels() as usize != count {
        return Err(format!("it has {} samples per pixel, but the tags declare {count}", stream.channels()));
    }
    let mut samples = vec![0f32; size.count() * count];
    stream.write_to_buffer(&mut samples);
    let full = ((1u32 << image.image_header().metadata.bit_depth.bits_per_sample().min(bits)) - 1) as f32;
    let values = samples.into_iter().map(|sample| (sample.min(1.0) * full + 0.5) as u16);
    Ok(if bits == 8 { values.map(|value| value as u8).collect() } else { values.flat_map(u16::to_le_bytes).collect() })
}
