//! Entropy coding and bit output for a scan.

use super::tables::{self, HuffmanCode, POSITIONS, PackedCode, SHORT_MAX, ZIGZAG_MASKS};

/// Half the size of the output buffer in bytes.
const HALF_BUFFER_LEN: usize = 1 << 11;
/// Maximum encoded length of a block: 64 coefficients of 26 bits.
const BLOCK_LEN_MAX: usize = 64 * 26 / 8;

/// Writes bits most significant first, stuffing a zero after each 0xff (T.81, F.1.2.3).
pub(super) struct ScanWriter<'a> {
    out: &'a mut Vec<u8>,
    /// Output before byte stuffing. The size is a power of two so that indices can be masked, plus eight bytes because
    /// each write stores a whole `u64`.
    buffer: Box<[u8; 2 * HALF_BUFFER_LEN + 8]>,
    bits: BitCursor,
}

#[derive(Clone, Copy, Default)]
struct BitCursor {
    /// Number of complete bytes written.
    at: usize,
    /// Recent bits, newest lowest. The low `count` bits (at most 7) do not yet form a complete byte. Higher bits have
    /// been written.
    accumulator: u64,
    count: u32,
}

impl BitCursor {
    /// Writes the low `len` bits (1 to 32) of `bits`. Higher bits must be zero. Branchless, to avoid mispredictions.
    #[inline(always)]
    fn put(&mut self, buffer: &mut [u8; 2 * HALF_BUFFER_LEN + 8], bits: u32, len: u32) {
        self.accumulator = (self.accumulator << len) | u64::from(bits);
        self.count += len;
        let at = self.at & (2 * HALF_BUFFER_LEN - 1);
        buffer[at..at + 8].copy_from_slice(&(self.accumulator << ((64 - self.count) & 63)).to_be_bytes());
        self.at += self.count as usize / 8;
        self.count &= 7;
    }

    /// Writes a code followed by its value bits (T.81, F.1.2.1).
    #[inline(always)]
    fn value(&mut self, buffer: &mut [u8; 2 * HALF_BUFFER_LEN + 8], code: HuffmanCode, value: i32, size: u32) {
        self.put(buffer, code.bits | tables::value_bits(value, size), code.len);
    }
}

impl<'a> ScanWriter<'a> {
    pub(super) fn new(out: &'a mut Vec<u8>) -> Self {
        Self { out, buffer: Box::new([0; 2 * HALF_BUFFER_LEN + 8]), bits: BitCursor::default() }
    }

    /// Appends the complete bytes to the output, with byte stuffing.
    fn flush(&mut self) {
        let mut bytes = &self.buffer[..self.bits.at.min(2 * HALF_BUFFER_LEN)];
        while let Some(count) = find_ff(bytes) {
            let (head, rest) = bytes.split_at(count + 1);
            self.out.extend_from_slice(head);
            self.out.push(0);
            bytes = rest;
        }
        self.out.extend_from_slice(bytes);
        self.bits.at = 0;
    }

    /// Pads the last byte with ones and flushes.
    pub(super) fn finish(mut self) {
        if self.bits.count > 0 {
            let fill = 8 - self.bits.count;
            self.bits.put(&mut self.buffer, (1 << fill) - 1, fill);
        }
        self.flush();
    }

    /// Encodes a block, given its column-major coefficients and a bit mask of the non-zero ones.
    #[inline(always)]
    pub(super) fn block(
        &mut self,
        block: &[i16; 64],
        nonzero: u64,
        last_dc: &mut i32,
        dc: &[HuffmanCode; 256],
        (ac, short): (&[HuffmanCode; 256], &[PackedCode; 1024]),
    ) {
        if self.bits.at >= 2 * HALF_BUFFER_LEN - BLOCK_LEN_MAX {
            self.flush();
        }
        let size = |value: i32| u32::BITS - value.unsigned_abs().leading_zeros();
        // A local copy stays in registers.
        let (mut bits, buffer) = (self.bits, &mut *self.buffer);
        let difference = i32::from(block[0]) - *last_dc;
        *last_dc = block[0].into();
        bits.value(buffer, dc[size(difference) as usize & 255], difference, size(difference));
        let bytes = nonzero.to_le_bytes();
        let ranks = ZIGZAG_MASKS.iter().zip(bytes).fold(0, |ranks, (of_byte, byte)| ranks | of_byte[usize::from(byte)]);
        let (mut ranks, mut last) = (ranks & !1, 0);
        let needs_eob = ranks >> 63 == 0;
        while ranks != 0 {
            let rank = ranks.trailing_zeros();
            ranks &= ranks - 1;
            let mut run = rank - last - 1;
            last = rank;
            while run > 15 {
                bits.put(buffer, ac[0xf0].bits, ac[0xf0].len);
                run -= 16;
            }
            let value = i32::from(block[usize::from(POSITIONS[rank as usize & 63]) & 63]);
            // Fast path: nearly all values are small.
            let index = (value + SHORT_MAX) as u32;
            if index < 64 {
                let PackedCode(short) = short[((run << 6) | index) as usize & 1023];
                bits.put(buffer, short & ((1 << 27) - 1), short >> 27);
            } else {
                let size = size(value);
                bits.value(buffer, ac[((run << 4) | size) as usize & 255], value, size);
            }
        }
        if needs_eob {
            bits.put(buffer, ac[0].bits, ac[0].len);
        }
        self.bits = bits;
    }
}

/// Returns the index of the first 0xff.
fn find_ff(bytes: &[u8]) -> Option<usize> {
    let (eights, _) = bytes.as_chunks::<8>();
    let is_free = |eight: &[u8; 8]| {
        let inverted = !u64::from_ne_bytes(*eight);
        inverted.wrapping_sub(0x0101_0101_0101_0101) & !inverted & 0x8080_8080_8080_8080 == 0
    };
    let free = eights.iter().take_while(|eight| is_free(eight)).count() * 8;
    bytes[free..].iter().position(|&byte| byte == 0xff).map(|at| free + at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_of_every_length_are_packed_and_stuffed() {
        for len in 1..=26 {
            let (mut out, mut text) = (Vec::new(), String::new());
            let mut writer = ScanWriter::new(&mut out);
            for index in 0..200u32 {
                let bits =
                    (index.wrapping_mul(2_654_435_761) | if index % 5 == 0 { u32::MAX } else { 0 }) >> (32 - len);
                writer.bits.put(&mut writer.buffer, bits, len);
                text += &format!("{bits:0width$b}", width = len as usize);
            }
            writer.finish();
            text += &"1".repeat((8 - text.len() % 8) % 8);
            let bytes =
                text.as_bytes().chunks(8).map(|bits| u8::from_str_radix(str::from_utf8(bits).unwrap(), 2).unwrap());
            let stuffed: Vec<u8> =
                bytes.flat_map(|byte| [byte, 0].into_iter().take(if byte == 255 { 2 } else { 1 })).collect();
            assert_eq!(out, stuffed, "{len}");
        }
    }
}
