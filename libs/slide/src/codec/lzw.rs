//! LZW as in TIFF 6.0: most significant bit first, with the code size increased one code early. Early versions of
//! libtiff wrote the least significant bit first and increased it on time.

use weezl::{BitOrder, decode::Configuration};

/// A 12-bit code expands to at most 4096 bytes.
pub(super) const EXPANSION_MAX: usize = 4096;

/// Decompresses until `raw` is full. Ignores the rest, because some writers omit the end code.
pub(super) fn decode(compressed: &[u8], raw: &mut [u8]) -> Result<(), String> {
    // Both forms begin with the 9-bit code 256, which shows the bit order.
    let configuration = match compressed {
        [0, second, ..] if second & 1 == 1 => Configuration::new(BitOrder::Lsb, 8),
        _ => Configuration::with_tiff_size_switch(BitOrder::Msb, 8),
    };
    let mut decoder = configuration.with_yield_on_full_buffer(true).build();
    let (mut read, mut written) = (0, 0);
    while written < raw.len() {
        let step = decoder.decode_bytes(&compressed[read..], &mut raw[written..]);
        read += step.consumed_in;
        written += step.consumed_out;
        let stuck = step.consumed_in == 0 && step.consumed_out == 0;
        match step.status {
            Err(error) => return Err(error.to_string()),
            Ok(_) if written < raw.len() && (stuck || decoder.has_ended()) => {
                return Err(format!("it ends after {written} of {} bytes", raw.len()));
            }
            Ok(_) => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use weezl::encode::Encoder;

    #[test]
    fn data_round_trips_and_truncation_is_detected() {
        let raw: Vec<u8> = (0..50_000u32).map(|i| ((i * i) >> 7) as u8).collect();
        let compressed = Encoder::with_tiff_size_switch(BitOrder::Msb, 8).encode(&raw).unwrap();
        let mut decoded = vec![0; raw.len()];
        decode(&compressed, &mut decoded).unwrap();
        assert_eq!(raw, decoded);
        let mut from_old = vec![0; raw.len()];
        decode(&Encoder::new(BitOrder::Lsb, 8).encode(&raw).unwrap(), &mut from_old).unwrap();
        assert_eq!(raw, from_old);
        decode(&compressed, &mut decoded[..100]).unwrap();
        assert!(decode(&compressed[..compressed.len() / 2], &mut decoded).is_err());
        assert!(decode(&compressed, &mut vec![0; raw.len() + 1]).is_err());
        assert!(decode(&[], &mut decoded).is_err());
    }
}
