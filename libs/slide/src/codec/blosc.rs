//! Blosc's container, version 1: blocks that are shuffled, split into streams and compressed with another codec.
//!
//! The Rust libraries for it build a second copy of each codec from C.

use super::{Decode, deflate, zstd};
use crate::file_part::LittleEndian as _;

const HEADER_LEN: usize = 16;
const BYTE_SHUFFLE: u8 = 1;
const UNCOMPRESSED: u8 = 2;
const BIT_SHUFFLE: u8 = 4;
const UNSPLIT: u8 = 16;
const CUT_SHORT: &str = "it is cut short";

/// Decompresses exactly `len` bytes.
pub(crate) fn decode(compressed: &[u8], len: usize) -> Result<Vec<u8>, String> {
    let &[1 | 2, _, flags, item_len @ 1..=255, ..] = compressed else { return Err("its header is unknown".into()) };
    let (item_len, block_len) = (usize::from(item_len), compressed.u32_at(8) as usize);
    if compressed.u32_at(4) as usize != len || block_len == 0 {
        return Err(format!("it has {} bytes instead of {len}", compressed.u32_at(4)));
    }
    if flags & UNCOMPRESSED != 0 {
        return Ok(compressed.get(HEADER_LEN..HEADER_LEN + len).ok_or(CUT_SHORT)?.to_vec());
    }
    let decode: Decode = match flags >> 5 {
        0 => |stream, raw| blosc_lz(stream, raw).ok_or_else(|| "a BloscLZ stream is invalid".into()),
        1 => lz4,
        3 => deflate::decode,
        4 => zstd::decode,
        _ => return Err("only BloscLZ, LZ4, zlib and Zstandard are supported inside it".into()),
    };
    let starts = compressed.get(HEADER_LEN..HEADER_LEN + 4 * len.div_ceil(block_len)).ok_or(CUT_SHORT)?;
    // Crafted blocks could all point to one long stream.
    let (mut raw, mut unread) = (vec![0; len], compressed.len());
    for (block, start) in raw.chunks_mut(block_len).zip(starts.chunks(4)) {
        let is_split =
            flags & UNSPLIT == 0 && block.len() == block_len && item_len <= 16 && block_len / item_len >= 128;
        let mut at = start.u32_at(0) as usize;
        for part in block.chunks_mut(if is_split { block_len / item_len } else { block_len }) {
            let stream = compressed.get(at + 4..at + 4 + compressed.u32_at(at) as usize).ok_or(CUT_SHORT)?;
            unread = unread.checked_sub(stream.len()).ok_or("its blocks overlap")?;
            if stream.len() == part.len() {
                part.copy_from_slice(stream);
            } else {
                decode(stream, part)?;
            }
            at += 4 + stream.len();
        }
        unshuffle(block, flags, item_len);
    }
    Ok(raw)
}

fn lz4(compressed: &[u8], raw: &mut [u8]) -> Result<(), String> {
    let len = lz4_flex::block::decompress_into(compressed, raw).map_err(|error| error.to_string())?;
    if len == raw.len() { Ok(()) } else { Err(CUT_SHORT.into()) }
}

/// A shuffled block has the first byte or bit of all items, then the second, and so on.
fn unshuffle(block: &mut [u8], flags: u8, item_len: usize) {
    let count = block.len() / item_len;
    let is_by_byte = flags & BYTE_SHUFFLE != 0 && item_len > 1;
    if !is_by_byte && (flags & BIT_SHUFFLE == 0 || !count.is_multiple_of(8)) {
        return;
    }
    let shuffled = block.to_vec();
    for (index, item) in block.chunks_exact_mut(item_len).enumerate() {
        for (byte, plane) in item.iter_mut().zip(shuffled.chunks(count)) {
            let bit = |bit: usize| (plane[(bit * count + index) / 8] >> (index % 8) & 1) << bit;
            *byte = if is_by_byte { plane[index] } else { (0..8).map(bit).sum() };
        }
    }
}

/// Each control byte has a length in its upper three bits, which are 0 for literals, and then the top of a distance.
fn blosc_lz(stream: &[u8], raw: &mut [u8]) -> Option<()> {
    const FAR: usize = 8191;
    let (mut bytes, mut at) = (stream.iter().copied().map(usize::from), 0);
    while at < raw.len() {
        let control = bytes.next()?;
        let (mut len, low) = (control >> 5, control & 31);
        if len == 0 || at == 0 {
            for byte in raw.get_mut(at..=at + low)? {
                *byte = bytes.next()? as u8;
            }
            at += low + 1;
            continue;
        }
        let mut is_longer = len == 7;
        while is_longer {
            let more = bytes.next()?;
            (len, is_longer) = (len + more, more == 255);
        }
        let mut distance = (low << 8) + bytes.next()?;
        if distance == FAR {
            distance += (bytes.next()? << 8) + bytes.next()?;
        }
        for _ in 0..len + 2 {
            *raw.get_mut(at)? = raw[at.checked_sub(distance + 1)?];
            at += 1;
        }
    }
    Some(())
}
