//! Zstandard decompression. Verifies the checksum if the frame has one.

use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::io::Read;

/// A four-byte block, including its three-byte header, expands to at most 128 KiB.
pub(super) const EXPANSION_MAX: usize = 32 << 10;
/// Maximum window size in bytes, as used by libzstd's highest level. Memory grows with the decoded data, not with the
/// declared window.
const WINDOW_LEN_MAX: u64 = 128 << 20;
/// Bytes decoded per step before the output is drained.
const STEP_LEN: usize = 1 << 20;

/// Decompresses until `raw` is full, then verifies the checksum. Excess data is ignored.
pub(super) fn decode(compressed: &[u8], raw: &mut [u8]) -> Result<(), String> {
    let mut rest = compressed;
    let mut decoder = FrameDecoder::new();
    decoder.set_max_window_size(WINDOW_LEN_MAX);
    decoder.init(&mut rest).map_err(|error| error.to_string())?;
    // The decoder holds back up to one window of output until the frame ends. Reject frames that are much longer than
    // needed, or every small tile could cost a 128 MiB window.
    let mut steps_left = raw.len() / STEP_LEN + 2;
    let mut written = 0;
    while written < raw.len() {
        if steps_left == 0 {
            return Err(format!("it is longer than the expected {} bytes", raw.len()));
        }
        steps_left -= 1;
        if decoder.is_finished() {
            return Err(format!("it ends after {written} of {} bytes", raw.len()));
        }
        decoder
            .decode_blocks(&mut rest, BlockDecodingStrategy::UptoBytes(STEP_LEN))
            .map_err(|error| error.to_string())?;
        loop {
            let len = decoder.read(&mut raw[written..]).map_err(|error| error.to_string())?;
            written += len;
            if len == 0 {
                break;
            }
        }
    }
    let whole = decoder.is_finished() && decoder.can_collect() == 0;
    match decoder.get_checksum_from_data().filter(|_| whole) {
        Some(sum) if Some(sum) != decoder.get_calculated_checksum() => Err("its checksum is wrong".into()),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    #[test]
    fn data_round_trips_and_corruption_is_detected() {
        let raw: Vec<u8> = (0..500_000u32).map(|i| (i.wrapping_mul(i) >> 9) as u8).collect();
        let compressed = compress_to_vec(raw.as_slice(), CompressionLevel::Fastest);
        let mut decoded = vec![0; raw.len()];
        decode(&compressed, &mut decoded).unwrap();
        assert_eq!(raw, decoded);
        decode(&compressed, &mut decoded[..100]).unwrap();
        for len in [0, 3, 10, compressed.len() / 2, compressed.len() - 1] {
            assert!(decode(&compressed[..len], &mut decoded).is_err(), "{len}");
        }
        assert!(decode(&compressed, &mut vec![0; raw.len() + 1]).is_err());
        let mut checksum_wrong = compressed;
        *checksum_wrong.last_mut().unwrap() ^= 1;
        assert!(decode(&checksum_wrong, &mut decoded).is_err());
    }

    /// Builds a frame: magic number, descriptor without content size, a window of `1 KiB << window`, and RLE blocks of
    /// 128 KiB each.
    fn repeated(window: u8, blocks: u32) -> Vec<u8> {
        let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, window << 3];
        for index in 0..blocks {
            let header = u32::from(index + 1 == blocks) | (1 << 1) | ((128 << 10) << 3);
            frame.extend(&header.to_le_bytes()[..3]);
            frame.push(7);
        }
        frame
    }

    #[test]
    fn maximally_compressed_frames_stay_within_the_expansion_limit() {
        let (compressed, mut raw) = (repeated(10, 20), vec![0; 20 * (128 << 10)]);
        decode(&compressed, &mut raw).unwrap();
        assert!(raw.iter().all(|&byte| byte == 7));
        assert!(raw.len() / EXPANSION_MAX <= compressed.len());
        // An overlong frame is accepted if its window is small. With a large window it would cost too much.
        decode(&repeated(7, 2000), &mut raw[..1000]).unwrap();
        assert!(decode(&repeated(17, 2000), &mut raw[..1000]).unwrap_err().contains("longer than the expected"));
        assert!(decode(&repeated(18, 1), &mut raw[..1000]).is_err(), "a window of 256 MiB");
    }
}
