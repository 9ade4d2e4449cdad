//! zlib decompression with checksum verification.

use flate2::{Decompress, FlushDecompress, Status};

/// Two bits expand to at most 258 bytes.
pub(super) const EXPANSION_MAX: usize = 1032;

/// Decompresses until `raw` is full, then verifies the checksum. Excess data is ignored.
pub(super) fn decode(compressed: &[u8], raw: &mut [u8]) -> Result<(), String> {
    let mut decoder = Decompress::new(true);
    let status = decoder.decompress(compressed, raw, FlushDecompress::None).map_err(|error| error.to_string())?;
    if decoder.total_out() < raw.len() as u64 {
        return Err(format!("it ends after {} of {} bytes", decoder.total_out(), raw.len()));
    }
    if status != Status::StreamEnd {
        let rest = compressed.get(decoder.total_in() as usize..).unwrap_or_default();
        let _rest_is_read =
            decoder.decompress(rest, &mut [0; 16], FlushDecompress::None).map_err(|error| error.to_string())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::{Compression, write::ZlibEncoder};
    use std::io::Write;

    #[test]
    fn data_round_trips_and_corruption_is_detected() {
        let raw: Vec<u8> = (0..50_000u32).map(|i| ((i * i) >> 7) as u8).collect();
        let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&raw).unwrap();
        let compressed = encoder.finish().unwrap();
        let mut decoded = vec![0; raw.len()];
        decode(&compressed, &mut decoded).unwrap();
        assert_eq!(raw, decoded);
        decode(&compressed, &mut decoded[..100]).unwrap();
        assert!(decode(&compressed[..compressed.len() / 2], &mut decoded).is_err());
        assert!(decode(&compressed, &mut vec![0; raw.len() + 1]).is_err());
        let mut checksum_wrong = compressed;
        *checksum_wrong.last_mut().unwrap() ^= 1;
        assert!(decode(&checksum_wrong, &mut decoded).is_err());
    }
}
