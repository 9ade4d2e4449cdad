//! JPEG-LS (ITU-T T.87), lossless and near-lossless, in all three interleave modes.
//!
//! The Rust libraries decode no interleaved colour, which is how slides are stored, and CharLS needs CMake and C++.

mod scan;

use super::TileSize;
use scan::{Parameters, ScanDecoder};

const FRAME: u8 = 0xf7;
const PRESETS: u8 = 0xf8;
const SCAN: u8 = 0xda;
const RESTART_INTERVAL: u8 = 0xdd;
/// May declare one of HP's colour transforms.
const APP8: u8 = 0xe8;
const BY_SAMPLE: u8 = 2;

/// Decodes a tile to `count` little-endian samples per pixel of `bits` each, which is 8 or 16.
pub(super) fn decode(compressed: &[u8], size: TileSize, count: usize, bits: u32) -> Result<Vec<u8>, String> {
    let mut rest = compressed.strip_prefix(b"\xff\xd8").ok_or("it does not start with SOI")?;
    let (mut precision, mut presets, mut samples, mut decoded) = (None, [0; 5], Vec::new(), 0);
    while decoded < count {
        let (marker, segment) = next_segment(&mut rest).ok_or("it is cut short")?;
        let word =
            |at: usize| segment.get(at..).and_then(<[u8]>::first_chunk).map_or(0, |word| u16::from_be_bytes(*word));
        match (marker, segment) {
            (FRAME, [stored_bits, _, _, _, _, components, ..]) => {
                let found = [word(3), word(1), (*components).into()].map(usize::from);
                if found != [size.width, size.height, count] || !(2..=bits).contains(&(*stored_bits).into()) {
                    return Err(format!(
                        "it has {} × {} pixels with {components} samples of {stored_bits} bits",
                        found[0], found[1]
                    ));
                }
                precision = Some(*stored_bits);
            }
            (PRESETS, [1, ..]) => presets = [1, 3, 5, 7, 9].map(word),
            (PRESETS, _) => return Err("mapping tables are not supported".into()),
            (RESTART_INTERVAL, interval) if interval.iter().any(|byte| *byte != 0) => {
                return Err("restart markers are not supported".into());
            }
            (APP8, [b'm', b'r', b'f', b'x', (1..)]) => return Err("colour transforms are not supported".into()),
            (SCAN, &[components @ (1 | 3), .., near, interleave, 0]) if decoded + usize::from(components) <= count => {
                let parameters = Parameters::new(precision.ok_or("it has no frame header")?, near, presets)?;
                let end = rest.windows(2).position(|pair| pair[0] == 0xff && pair[1] >= 0x80).unwrap_or(rest.len());
                let components = decoded..decoded + usize::from(components);
                samples.resize(size.count() * count, 0);
                decoded = components.end;
                ScanDecoder::new(&rest[..end], parameters)
                    .decode(&mut samples, size.width, count, components, interleave == BY_SAMPLE)
                    .ok_or("a scan is cut short or invalid")?;
                rest = &rest[end..];
            }
            (SCAN, _) => return Err("a scan's header is invalid".into()),
            _ => {}
        }
    }
    Ok(match bits {
        8 => samples.into_iter().map(|sample| sample as u8).collect(),
        _ => samples.into_iter().flat_map(u16::to_le_bytes).collect(),
    })
}

fn next_segment<'a>(rest: &mut &'a [u8]) -> Option<(u8, &'a [u8])> {
    let fill = rest.iter().position(|byte| *byte != 0xff).filter(|fill| *fill > 0)?;
    let (&[marker, high, low], after) = rest[fill..].split_first_chunk()?;
    let (segment, after) = after.split_at_checked(usize::from(u16::from_be_bytes([high, low])).checked_sub(2)?)?;
    *rest = after;
    Some((marker, segment))
}
