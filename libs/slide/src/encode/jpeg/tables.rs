//! The tables of ITU-T T.81, annex K, and lookup tables derived from them.

use crate::jpeg::ZIGZAG;

/// K.1, for luminance, in zigzag order.
const LUMA: [u16; 64] = [
    16, 11, 12, 14, 12, 10, 16, 14, 13, 14, 18, 17, 16, 19, 24, 40, 26, 24, 22, 22, 24, 49, 35, 37, 29, 40, 58, 51, 61,
    60, 57, 51, 56, 55, 64, 72, 92, 78, 64, 68, 87, 69, 55, 56, 80, 109, 81, 87, 95, 98, 103, 104, 103, 62, 77, 113,
    121, 112, 100, 120, 92, 101, 103, 99,
];
/// K.2, for chrominance.
const CHROMA: [u16; 64] = [
    17, 18, 18, 24, 21, 24, 47, 26, 26, 47, 99, 66, 56, 66, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99,
    99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99, 99,
    99, 99, 99, 99, 99, 99,
];

/// A Huffman table in DHT form: the number of codes of each length, and the symbols.
pub(super) struct HuffmanSpec {
    pub(super) counts: [u8; 16],
    pub(super) symbols: &'static [u8],
}

/// K.3 and K.4: DC of luminance and of chrominance.
pub(super) const DC: [HuffmanSpec; 2] = [
    HuffmanSpec { counts: [0, 1, 5, 1, 1, 1, 1, 1, 1, 0, 0, 0, 0, 0, 0, 0], symbols: &DC_SYMBOLS },
    HuffmanSpec { counts: [0, 3, 1, 1, 1, 1, 1, 1, 1, 1, 1, 0, 0, 0, 0, 0], symbols: &DC_SYMBOLS },
];
const DC_SYMBOLS: [u8; 12] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11];

/// K.5 and K.6: AC of luminance and of chrominance.
pub(super) const AC: [HuffmanSpec; 2] = [
    HuffmanSpec { counts: [0, 2, 1, 3, 3, 2, 4, 3, 5, 5, 4, 4, 0, 0, 1, 125], symbols: &AC_LUMA_SYMBOLS },
    HuffmanSpec { counts: [0, 2, 1, 2, 4, 4, 3, 4, 7, 5, 4, 4, 0, 1, 2, 119], symbols: &AC_CHROMA_SYMBOLS },
];
const AC_LUMA_SYMBOLS: [u8; 162] = [
    0x01, 0x02, 0x03, 0x00, 0x04, 0x11, 0x05, 0x12, 0x21, 0x31, 0x41, 0x06, 0x13, 0x51, 0x61, 0x07, 0x22, 0x71, 0x14,
    0x32, 0x81, 0x91, 0xa1, 0x08, 0x23, 0x42, 0xb1, 0xc1, 0x15, 0x52, 0xd1, 0xf0, 0x24, 0x33, 0x62, 0x72, 0x82, 0x09,
    0x0a, 0x16, 0x17, 0x18, 0x19, 0x1a, 0x25, 0x26, 0x27, 0x28, 0x29, 0x2a, 0x34, 0x35, 0x36, 0x37, 0x38, 0x39, 0x3a,
    0x43, 0x44, 0x45, 0x46, 0x47, 0x48, 0x49, 0x4a, 0x53, 0x54, 0x55, 0x56, 0x57, 0x58, 0x59, 0x5a, 0x63, 0x64, 0x65,
    0x66, 0x67, 0x68, 0x69, 0x6a, 0x73, 0x74, 0x75, 0x76, 0x77, 0x78, 0x79, 0x7a, 0x83, 0x84, 0x85, 0x86, 0x87, 0x88,
    0x89, 0x8a, 0x92, 0x93, 0x94, 0x95, 0x96, 0x97, 0x98, 0x99, 0x9a, 0xa2, 0xa3, 0xa4, 0xa5, 0xa6, 0xa7, 0xa8, 0xa9,
    0xaa, 0xb2, 0xb3, 0xb4, 0xb5, 0xb6, 0xb7, 0xb8, 0xb9, 0xba, 0xc2, 0xc3, 0xc4, 0xc5, 0xc6, 0xc7, 0xc8, 0xc9, 0xca,
    0xd2, 0xd3, 0xd4, 0xd5, 0xd6, 0xd7, 0xd8, 0xd9, 0xda, 0xe1, 0xe2, 0xe3, 0xe4, 0xe5, 0xe6, 0xe7, 0xe8, 0xe9, 0xea,
    0xf1, 0xf2, 0xf3, 0xf4, 0xf5, 0xf6, 0xf7, 0xf8, 0xf9, 0xfa,
];
const AC_CHROMA_SYMBOLS: [u8; 162] = [
    0x00, 0x01, 0x02, 0x03, 0x11, 0x04, 0x05, 0x21, 0x31, 0x06, 0x12, 0x41, 0x51, 0x07, 0x61, 0x71, 0x13, 0x22, 0x32,
    0x81, 0x08, 0x14, 0x42, 0x91, 0xa1, 0xb1, 0xc1, 0x09, 0x23, 0x33, 0x52, 0xf0, 0x15, 0x62, 0x72, 0xd1, 0x0a, 0x16,
    0x24, 0x34, 0xe1, 0x25, 0xf1, 0x17, 0x18, 0x19, 0x1a, 0x26, 0x27, 0x28, 0x29, 0x2a, 0x35, 0x36, 0x37, 0x38, 0x39,
    0x3a, 0x43, 0x44, 0x45, 0x46, 0x47, 0x48, 0x49, 0x4a, 0x53, 0x54, 0x55, 0x56, 0x57, 0x58, 0x59, 0x5a, 0x63, 0x64,
    0x65, 0x66, 0x67, 0x68, 0x69, 0x6a, 0x73, 0x74, 0x75, 0x76, 0x77, 0x78, 0x79, 0x7a, 0x82, 0x83, 0x84, 0x85, 0x86,
    0x87, 0x88, 0x89, 0x8a, 0x92, 0x93, 0x94, 0x95, 0x96, 0x97, 0x98, 0x99, 0x9a, 0xa2, 0xa3, 0xa4, 0xa5, 0xa6, 0xa7,
    0xa8, 0xa9, 0xaa, 0xb2, 0xb3, 0xb4, 0xb5, 0xb6, 0xb7, 0xb8, 0xb9, 0xba, 0xc2, 0xc3, 0xc4, 0xc5, 0xc6, 0xc7, 0xc8,
    0xc9, 0xca, 0xd2, 0xd3, 0xd4, 0xd5, 0xd6, 0xd7, 0xd8, 0xd9, 0xda, 0xe2, 0xe3, 0xe4, 0xe5, 0xe6, 0xe7, 0xe8, 0xe9,
    0xea, 0xf2, 0xf3, 0xf4, 0xf5, 0xf6, 0xf7, 0xf8, 0xf9, 0xfa,
];

/// A Huffman code, shifted left by the number of value bits (the symbol's low nibble).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct HuffmanCode {
    pub(super) bits: u32,
    /// Total length of the code and the value bits.
    pub(super) len: u32,
}

impl HuffmanSpec {
    /// The code of each symbol (T.81, annex C).
    const fn codes(&self) -> [HuffmanCode; 256] {
        let mut codes = [HuffmanCode { bits: 0, len: 0 }; 256];
        let (mut bits, mut index, mut len) = (0, 0, 1);
        while len <= 16 {
            let mut count = self.counts[len as usize - 1];
            while count > 0 {
                let (symbol, value_len) = (self.symbols[index], self.symbols[index] & 15);
                codes[symbol as usize] = HuffmanCode { bits: bits << value_len, len: (len + value_len) as u32 };
                (bits, index, count) = (bits + 1, index + 1, count - 1);
            }
            (bits, len) = (bits << 1, len + 1);
        }
        codes
    }

    const fn short_codes(&self) -> ShortCodes {
        let (codes, mut short_codes, mut index) = (self.codes(), [PackedCode::EMPTY; SHORT_CODES_LEN], 0);
        while index < SHORT_CODES_LEN {
            let (run, value) = (index as u32 % 64, index as i16 / 64 - SHORT_MAX - 1);
            if run < 16 && value.abs() <= SHORT_MAX {
                short_codes[index] = code_of(&codes, run, value as i32);
            }
            index += 1;
        }
        short_codes
    }
}

pub(super) static DC_CODES: [[HuffmanCode; 256]; 2] = [DC[0].codes(), DC[1].codes()];
pub(super) static AC_CODES: [[HuffmanCode; 256]; 2] = [AC[0].codes(), AC[1].codes()];

/// Returns the code for a run of zeros and a value, followed by the value's bits (T.81, F.1.2.1).
#[inline(always)]
pub(super) const fn code_of(codes: &[HuffmanCode; 256], run: u32, value: i32) -> PackedCode {
    let size = i32::BITS - value.unsigned_abs().leading_zeros();
    let code = codes[((run << 4) | size) as usize & 255];
    // Negative values are encoded as `value - 1`.
    PackedCode::new(code.bits | ((value + (value >> 31)) as u32 & ((1 << size) - 1)), code.len)
}

/// Up to 27 bits, and their number in the low five.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PackedCode(u32);

impl PackedCode {
    pub(super) const EMPTY: Self = Self(0);

    pub(super) const fn new(bits: u32, len: u32) -> Self {
        Self((bits << 5) | len)
    }

    pub(super) fn bits(self) -> u64 {
        u64::from(self.0 >> 5)
    }

    pub(super) fn len(self) -> u32 {
        self.0 & 31
    }
}

/// The largest magnitude in [`ShortCodes`].
pub(super) const SHORT_MAX: i16 = 62;
pub(super) const SHORT_CODES_LEN: usize = 128 * 64;

/// Indexed by `(value + SHORT_MAX + 1) * 64 + zero_run`. Empty for larger values, and for runs that need several codes.
pub(super) type ShortCodes = [PackedCode; SHORT_CODES_LEN];

pub(super) static AC_SHORT: [ShortCodes; 2] = [AC[0].short_codes(), AC[1].short_codes()];

/// A quantisation table.
pub(super) struct Quantization {
    /// Divisors in zigzag order.
    pub(super) quanta: [u8; 64],
    /// Reciprocals of the divisors combined with the DCT's output scaling, by column. Each is repeated for
    /// the second block.
    pub(super) factors: [[f32; 16]; 8],
}

/// Returns the luma and chroma tables for a `quality` of 1 to 100, as in libjpeg's jcparam.c.
pub(super) fn quantizations(quality: u8, sample_scale: f64) -> [Quantization; 2] {
    let quality = u16::from(quality.clamp(1, 100));
    let percent = u32::from(if quality < 50 { 5000 / quality } else { 200 - 2 * quality });
    let make = |base: &[u16; 64]| {
        let quanta = base.map(|value| ((u32::from(value) * percent + 50) / 100).clamp(1, 255) as u8);
        let mut factors = [[0.0; 16]; 8];
        for (position, quantum) in ZIGZAG.into_iter().zip(quanta) {
            let (row, column) = (usize::from(position / 8), usize::from(position % 8));
            let divisor = f64::from(quantum) * AAN_SCALE[column] * AAN_SCALE[row] * 8.0 * sample_scale;
            factors[column][2 * row..][..2].fill((1.0 / divisor) as f32);
        }
        Quantization { quanta, factors }
    };
    [make(&LUMA), make(&CHROMA)]
}

/// Output scaling of the DCT (libjpeg's jfdctflt.c): √2 · cos(kπ/16), and 1 for k = 0.
const AAN_SCALE: [f64; 8] =
    [1.0, 1.387_039_845, 1.306_562_965, 1.175_875_602, 1.0, 0.785_694_958, 0.541_196_100, 0.275_899_379];
