//! Entropy coding and bit output for a scan.
//!
//! The codes of many blocks are queued, and then packed into bytes two at a time without branches.

use super::tables::{self, HuffmanCode, POSITIONS, PackedCode, SHORT_MAX, ZIGZAG_MASKS};

/// Codes in the queue. A power of two, so that indices can be masked.
const QUEUE_LEN: usize = 1 << 10;
/// A block has at most one code per coefficient.
const BLOCK_CODES_MAX: usize = 64;
/// A code is shorter than four bytes.
const BYTES_MAX: usize = 4 * QUEUE_LEN;

/// Writes bits most significant first, stuffing a zero after each 0xff (T.81, F.1.2.3).
pub(super) struct ScanWriter<'a> {
    out: &'a mut Vec<u8>,
    queue: Box<[PackedCode; QUEUE_LEN]>,
    queued: usize,
    /// Output before byte stuffing. Each store writes a whole `u64`.
    bytes: Box<[u8; BYTES_MAX + 8]>,
    /// Recent bits, newest lowest. The low `count` bits (at most 7) do not yet form a complete byte.
    accumulator: u64,
    count: u32,
}

impl<'a> ScanWriter<'a> {
    pub(super) fn new(out: &'a mut Vec<u8>) -> Self {
        let (queue, bytes) = (Box::new([PackedCode::EMPTY; QUEUE_LEN]), Box::new([0; BYTES_MAX + 8]));
        Self { out, queue, queued: 0, bytes, accumulator: 0, count: 0 }
    }

    /// Appends the complete bytes of the queued codes to the output.
    #[inline(always)]
    fn flush(&mut self) {
        let codes = &mut self.queue[..self.queued.next_multiple_of(2)];
        codes[std::mem::take(&mut self.queued)..].fill(PackedCode::EMPTY);
        let (mut accumulator, mut count, mut at) = (self.accumulator, self.count, 0);
        for &[first, second] in codes.as_chunks().0 {
            let len = first.len() + second.len();
            accumulator = (accumulator << len) | (first.bits() << second.len()) | second.bits();
            count += len;
            self.bytes[at % BYTES_MAX..][..8].copy_from_slice(&accumulator.rotate_right(count).to_be_bytes());
            at += count as usize / 8;
            count %= 8;
        }
        (self.accumulator, self.count) = (accumulator, count);
        let mut bytes = &self.bytes[..at];
        while let Some(count) = find_ff(bytes) {
            let (head, rest) = bytes.split_at(count + 1);
            self.out.extend_from_slice(head);
            self.out.push(0);
            bytes = rest;
        }
        self.out.extend_from_slice(bytes);
    }

    /// Pads the last byte with ones and flushes.
    pub(super) fn finish(mut self) {
        // Seven bits complete the byte if it has begun. The rest is never written.
        self.queue[self.queued] = PackedCode::new(0x7f, 7);
        self.queued += 1;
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
        if self.queued >= QUEUE_LEN - BLOCK_CODES_MAX {
            self.flush();
        }
        // A local copy stays in a register.
        let (mut queued, queue) = (self.queued, &mut *self.queue);
        let mut push = |code| {
            queue[queued % QUEUE_LEN] = code;
            queued += 1;
        };
        let difference = i32::from(block[0]) - *last_dc;
        *last_dc = block[0].into();
        push(tables::code_of(dc, 0, difference));
        let bytes = nonzero.to_le_bytes();
        let ranks = ZIGZAG_MASKS.iter().zip(bytes).fold(0, |ranks, (of_byte, byte)| ranks | of_byte[usize::from(byte)]);
        let (mut ranks, mut next) = (ranks & !1, 1);
        while ranks != 0 {
            let rank = ranks.trailing_zeros();
            ranks &= ranks - 1;
            let run = rank - next;
            next = rank + 1;
            let value = i32::from(block[usize::from(POSITIONS[rank as usize & 63]) & 63]);
            // Fast path: nearly all runs and values are small.
            let index = ((value + SHORT_MAX) as u32) << 4;
            if (index | run << 6) < 1024 {
                push(short[(index | run) as usize & 1023]);
            } else {
                (0..run / 16).for_each(|_| push(tables::code_of(ac, 15, 0)));
                push(tables::code_of(ac, run % 16, value));
            }
        }
        if next < 64 {
            // End of block.
            push(tables::code_of(ac, 0, 0));
        }
        self.queued = queued;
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
                writer.queue[writer.queued] = PackedCode::new(bits, len);
                writer.queued += 1;
                if index % 37 == 0 {
                    writer.flush();
                }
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
