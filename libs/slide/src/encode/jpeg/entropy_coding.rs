//! Entropy coding and bit output for a scan.
//!
//! The codes of many blocks are queued, and then packed into bytes two at a time without branches.

use super::{
    fdct::QuantizedBlock,
    tables::{self, HuffmanCode, PackedCode, SHORT_CODES_LEN, SHORT_MAX, ShortCodes},
};
use crate::jpeg::copy_until_ff;
use fearless_simd::{Simd, SimdBase, i16x32};

/// Codes in the queue. A power of two, so that indices can be masked.
const QUEUE_LEN: usize = 1 << 10;
/// Each of the six blocks has at most one code per coefficient.
const MCU_CODES_MAX: usize = 6 * 64;
/// A code is shorter than four bytes.
const BYTES_MAX: usize = 4 * QUEUE_LEN;

/// Offsets into [`ShortCodes`], by zigzag position. A coefficient's index is `value * 64 + offset - previous`, where
/// `previous` is the position of the last non-zero coefficient before it.
const INDEX_OFFSETS: [i16; 64] = {
    let (mut offsets, mut rank) = ([0; 64], 0);
    while rank < 64 {
        offsets[rank] = (SHORT_MAX + 1) * 64 + rank as i16 - 1;
        rank += 1;
    }
    offsets
};

/// Writes bits most significant first, stuffing a zero after each 0xff (T.81, F.1.2.3).
pub(super) struct ScanWriter<'a> {
    out: &'a mut Vec<u8>,
    queue: Box<[PackedCode; QUEUE_LEN]>,
    queued: usize,
    /// The bits of two codes, and their number in the low six.
    pairs: Box<[u64; QUEUE_LEN / 2]>,
    /// Output before byte stuffing. Each store writes a whole `u64`.
    bytes: Box<[u8; BYTES_MAX + 8]>,
    stuffed: Box<[u8; 2 * BYTES_MAX]>,
    /// Recent bits, newest lowest. The low `count` bits (at most 7) do not yet form a complete byte.
    accumulator: u64,
    count: u32,
}

impl<'a> ScanWriter<'a> {
    pub(super) fn new(out: &'a mut Vec<u8>) -> Self {
        let (queue, bytes) = (Box::new([PackedCode::EMPTY; QUEUE_LEN]), Box::new([0; BYTES_MAX + 8]));
        let (pairs, stuffed) = (Box::new([0; QUEUE_LEN / 2]), Box::new([0; 2 * BYTES_MAX]));
        Self { out, queue, queued: 0, pairs, bytes, stuffed, accumulator: 0, count: 0 }
    }

    /// Appends the complete bytes of the queued codes to the output.
    #[inline(always)]
    pub(super) fn flush<S: Simd>(&mut self, simd: S) {
        let codes = &mut self.queue[..self.queued.next_multiple_of(2)];
        codes[std::mem::take(&mut self.queued)..].fill(PackedCode::EMPTY);
        let pairs = &mut self.pairs[..codes.len() / 2];
        // A loop of its own, because this one is vectorised.
        for (pair, &[first, second]) in pairs.iter_mut().zip(codes.as_chunks().0) {
            *pair = ((first.bits() << second.len()) | second.bits()) << 6 | u64::from(first.len() + second.len());
        }
        let (mut accumulator, mut position) = (self.accumulator, self.count);
        for &pair in &*pairs {
            accumulator = (accumulator << (pair & 63)) | pair >> 6;
            let (at, count) = (position as usize / 8 % BYTES_MAX, position % 8 + pair as u32 % 64);
            self.bytes[at..][..8].copy_from_slice(&accumulator.rotate_right(count).to_be_bytes());
            position += pair as u32 % 64;
        }
        (self.accumulator, self.count) = (accumulator, position % 8);
        let (mut bytes, mut len) = (&self.bytes[..position as usize / 8], 0);
        loop {
            let copied = copy_until_ff(simd, bytes, &mut self.stuffed[len..]);
            len += copied;
            let Some(rest) = bytes.get(copied + 1..) else { break };
            self.stuffed[len..][..2].copy_from_slice(&[0xff, 0]);
            (bytes, len) = (rest, len + 2);
        }
        self.out.extend_from_slice(&self.stuffed[..len]);
    }

    /// Pads the last byte with ones and flushes.
    #[inline(always)]
    pub(super) fn finish<S: Simd>(mut self, simd: S) {
        // Seven bits complete the byte if it has begun. The rest is never written.
        self.queue[self.queued] = PackedCode::new(0x7f, 7);
        self.queued += 1;
        self.flush(simd);
    }

    /// If so, the next MCU may not fit without a [`flush`](Self::flush).
    pub(super) fn is_full(&self) -> bool {
        self.queued >= QUEUE_LEN - MCU_CODES_MAX
    }

    /// Queues the codes of a block.
    #[inline(always)]
    pub(super) fn block<S: Simd>(
        &mut self,
        simd: S,
        block: QuantizedBlock<S>,
        last_dc: &mut i32,
        dc: &[HuffmanCode; 256],
        (ac, short): (&[HuffmanCode; 256], &ShortCodes),
    ) {
        let (mut values, mut indices, mut nonzero) = ([0; 64], [0; 64], 0);
        let limit = i16x32::splat(simd, SHORT_MAX + 1);
        for (half, first) in block.into_iter().zip([0, 32]) {
            half.store_slice(&mut values[first..][..32]);
            let offsets = i16x32::from_slice(simd, &INDEX_OFFSETS[first..][..32]);
            ((half.max(-limit).min(limit) << 6) + offsets).store_slice(&mut indices[first..][..32]);
            nonzero |= simd.to_bitmask_mask16x32(simd.simd_ne_i16x32(half, i16x32::splat(simd, 0))) << first;
        }
        // A local copy stays in a register.
        let (mut queued, queue) = (self.queued, &mut *self.queue);
        let mut push = |code| {
            queue[queued % QUEUE_LEN] = code;
            queued += 1;
        };
        let difference = i32::from(values[0]) - *last_dc;
        *last_dc = values[0].into();
        push(tables::code_of(dc, 0, difference));
        let (mut ranks, mut previous) = (nonzero & !1, 0);
        while ranks != 0 {
            let rank = ranks.trailing_zeros() as usize;
            ranks &= ranks - 1;
            let code = short[(indices[rank] as usize).wrapping_sub(previous) % SHORT_CODES_LEN];
            if code == PackedCode::EMPTY {
                std::hint::cold_path();
                let run = (rank - previous - 1) as u32;
                for _ in 0..run / 16 {
                    push(tables::code_of(ac, 15, 0));
                }
                push(tables::code_of(ac, run % 16, values[rank].into()));
            } else {
                push(code);
            }
            previous = rank;
        }
        if previous < 63 {
            // End of block.
            push(tables::code_of(ac, 0, 0));
        }
        self.queued = queued;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fearless_simd::{Level, dispatch};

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
                    dispatch!(Level::new(), simd => writer.flush(simd));
                }
                text += &format!("{bits:0width$b}", width = len as usize);
            }
            dispatch!(Level::new(), simd => writer.finish(simd));
            text += &"1".repeat((8 - text.len() % 8) % 8);
            let bytes =
                text.as_bytes().chunks(8).map(|bits| u8::from_str_radix(str::from_utf8(bits).unwrap(), 2).unwrap());
            let stuffed: Vec<u8> =
                bytes.flat_map(|byte| [byte, 0].into_iter().take(if byte == 255 { 2 } else { 1 })).collect();
            assert_eq!(out, stuffed, "{len}");
        }
    }
}
