//! Lossy and lossless WebP. Each tile is a complete WebP file whose dimensions must match the tile size.

use super::{TileSize, with_count};
use image_webp::WebPDecoder;
use std::io::Cursor;

/// Decodes a tile to RGB, or to RGBA if `count` is 4. Drops alpha or adds opaque alpha as needed.
pub(super) fn decode(compressed: &[u8], size: TileSize, count: usize) -> Result<Vec<u8>, String> {
    let mut decoder = WebPDecoder::new(Cursor::new(compressed)).map_err(|error| error.to_string())?;
    let (width, height) = decoder.dimensions();
    if (width as usize, height as usize) != (size.width, size.height) || decoder.is_animated() {
        return Err(format!("an image of {width} × {height} pixels in a tile of {} × {}", size.width, size.height));
    }
    let have = if decoder.has_alpha() { 4 } else { 3 };
    let mut samples = vec![0; size.count() * have];
    decoder.read_image(&mut samples).map_err(|error| error.to_string())?;
    with_count(samples, have, count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use image_webp::{ColorType, WebPEncoder};

    const SIZE: TileSize = TileSize { width: 40, height: 30 };

    fn compressed(color: ColorType, count: usize) -> (Vec<u8>, Vec<u8>) {
        let raw: Vec<u8> = (0..SIZE.count() * count).map(|i| ((i * i) >> 5) as u8).collect();
        let mut compressed = Vec::new();
        WebPEncoder::new(&mut compressed).encode(&raw, 40, 30, color).unwrap();
        (raw, compressed)
    }

    #[test]
    fn data_round_trips_with_and_without_alpha() {
        let (raw, with_alpha) = compressed(ColorType::Rgba8, 4);
        assert_eq!(decode(&with_alpha, SIZE, 4).unwrap(), raw);
        let colours: Vec<u8> = raw.chunks_exact(4).flat_map(|pixel| pixel[..3].to_vec()).collect();
        assert_eq!(decode(&with_alpha, SIZE, 3).unwrap(), colours);
        let (raw, without) = compressed(ColorType::Rgb8, 3);
        assert_eq!(decode(&without, SIZE, 3).unwrap(), raw);
        let opaque = decode(&without, SIZE, 4).unwrap();
        assert_eq!((opaque[..3].to_vec(), opaque[3]), (raw[..3].to_vec(), 255));
    }

    #[test]
    fn a_wrong_size_and_truncation_are_errors() {
        let (_, whole) = compressed(ColorType::Rgb8, 3);
        for size in [TileSize { width: 40, height: 31 }, TileSize { width: 30, height: 40 }] {
            assert!(decode(&whole, size, 3).unwrap_err().contains("an image of 40 × 30"));
        }
        for len in 0..whole.len() - 1 {
            assert!(decode(&whole[..len], SIZE, 3).is_err(), "{len} of {}", whole.len());
        }
    }
}
