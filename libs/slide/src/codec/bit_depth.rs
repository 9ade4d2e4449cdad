//! Converts samples of any bit depth to 8 bits, matching libtiff for the depths that it supports, or unpacks them.

use super::{ColorModel, PixelFormat, TileSize};
use crate::tiff::ByteOrder;

impl PixelFormat {
    /// Converts stored samples (`count` per pixel) to 8 bits. Palette indices are not scaled.
    pub(super) fn narrowed(&self, raw: Vec<u8>, size: TileSize, count: usize) -> Vec<u8> {
        match self.bits {
            8 => raw,
            16 => self.narrow_16_bit(&raw),
            bits => {
                let (max, scaled) = ((1u32 << bits) - 1, !matches!(self.color, ColorModel::Palette(_)));
                // Exact for up to 4 bits, because 255 is a multiple of the maximum value.
                let scale = |sample: u32| if scaled { (sample * 255 + max / 2) / max } else { sample } as u8;
                self.unpacked(&raw, size, count).into_iter().map(|sample| scale(sample.into())).collect()
            }
        }
    }

    /// Returns the values of stored samples (`count` per pixel).
    pub(super) fn unpacked(&self, raw: &[u8], size: TileSize, count: usize) -> Vec<u16> {
        let pairs = raw.as_chunks::<2>().0.iter();
        match (self.bits, self.order) {
            (8, _) => raw.iter().map(|&sample| sample.into()).collect(),
            (16, ByteOrder::Little) => pairs.map(|&pair| u16::from_le_bytes(pair)).collect(),
            (16, ByteOrder::Big) => pairs.map(|&pair| u16::from_be_bytes(pair)).collect(),
            (bits, _) => {
                let (row_len, row_samples) = (self.raw_len(TileSize { height: 1, ..size }, count), size.width * count);
                let mut values = Vec::with_capacity(row_samples * size.height);
                for row in raw.chunks_exact(row_len) {
                    match bits {
                        12 => values.extend(unpack_12_bit(row).map(|value| value as u16).take(row_samples)),
                        bits => values.extend(unpack_sub_byte(row, bits).map(|value| value as u16).take(row_samples)),
                    }
                }
                values
            }
        }
    }

    /// Converts 16-bit samples. Like libtiff, takes the high byte for grey and rounds colours.
    fn narrow_16_bit(&self, raw: &[u8]) -> Vec<u8> {
        let pairs = raw.as_chunks::<2>().0.iter();
        let grey = matches!(self.color, ColorModel::Grey | ColorModel::GreyInverted);
        match (grey, self.order) {
            (true, ByteOrder::Little) => pairs.map(|pair| pair[1]).collect(),
            (true, ByteOrder::Big) => pairs.map(|pair| pair[0]).collect(),
            (false, ByteOrder::Little) => pairs.map(|&pair| rounded(u16::from_le_bytes(pair))).collect(),
            (false, ByteOrder::Big) => pairs.map(|&pair| rounded(u16::from_be_bytes(pair))).collect(),
        }
    }
}

/// Scales 16 bits to 8 with rounding, so 65535 becomes 255.
fn rounded(sample: u16) -> u8 {
    ((u32::from(sample) + 128) / 257) as u8
}

/// Unpacks samples of 1, 2 or 4 bits, most significant first.
fn unpack_sub_byte(row: &[u8], bits: u32) -> impl Iterator<Item = u32> {
    let mask = (1 << bits) - 1;
    row.iter()
        .flat_map(move |&byte| (1..=8 / bits).map(move |position| (u32::from(byte) >> (8 - position * bits)) & mask))
}

/// Unpacks 12-bit samples, two per three bytes. A final odd sample takes two bytes.
fn unpack_12_bit(row: &[u8]) -> impl Iterator<Item = u32> {
    row.chunks(3).flat_map(|bytes| {
        let byte = |index: usize| bytes.get(index).copied().map_or(0, u32::from);
        [(byte(0) << 4) | (byte(1) >> 4), ((byte(1) & 15) << 8) | byte(2)]
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Alpha;

    fn narrowed(bits: u32, color: ColorModel, raw: &[u8], width: usize, height: usize) -> Vec<u8> {
        let samples = PixelFormat { count: 1, bits, order: ByteOrder::Big, color, alpha: Alpha::Ignored };
        samples.narrowed(raw.to_vec(), TileSize { width, height }, 1)
    }

    #[test]
    fn low_bit_depths_are_scaled_up_and_rows_are_byte_aligned() {
        assert_eq!(narrowed(1, ColorModel::Grey, &[0b1010_0000, 0b0100_0000], 3, 2), [255, 0, 255, 0, 255, 0]);
        assert_eq!(narrowed(2, ColorModel::Grey, &[0b0001_1011, 0b1100_0000], 5, 1), [0, 85, 170, 255, 255]);
        assert_eq!(narrowed(4, ColorModel::Grey, &[0x0f, 0x10, 0x80, 0], 3, 2), [0, 255, 17, 136, 0, 0]);
        assert_eq!(narrowed(4, ColorModel::Palette(Box::new([])), &[0x3c], 2, 1), [3, 12]);
    }

    #[test]
    fn high_bit_depths_are_scaled_down() {
        assert_eq!(narrowed(12, ColorModel::Grey, &[0xff, 0xf0, 0x10, 0x7f, 0xf0, 0, 0, 0x80], 3, 1), [255, 1, 127]);
        assert_eq!(narrowed(16, ColorModel::Grey, &[0x12, 0xff], 1, 1), [0x12]);
        assert_eq!(narrowed(16, ColorModel::Rgb, &[0x12, 0xff, 0, 129, 0, 128], 3, 1), [0x13, 1, 0]);
    }
}
