//! Validates the headers of a JPEG 2000 codestream (ISO/IEC 15444-1, annex A) before decoding, because the decoder
//! allocates whatever they declare.

use super::super::TileSize;
use crate::limits::TILE_PIXELS_MAX;

const SOC: u16 = 0xff4f;
const CAP: u16 = 0xff50;
const SIZ: u16 = 0xff51;
pub(super) const COD: u16 = 0xff52;
const COC: u16 = 0xff53;
const SOT: u16 = 0xff90;
const SOD: u16 = 0xff93;
const EOC: u16 = 0xffd9;

/// Limits on tiles, components and tile-parts per codestream. A typical slide tile has one, three and a few.
const TILES_MAX: u64 = 1024;
const COMPONENTS_MAX: usize = 8;
const PARTS_MAX: usize = 4096;
/// The decoder needs about 10 bytes for each.
const SAMPLES_MAX: u64 = 4 * TILE_PIXELS_MAX;
/// Decoder memory in bytes per precinct, code-block and code-block layer, rounded up from the sizes of its structs.
const PRECINCT_LEN: u64 = 600;
const BLOCK_LEN: u64 = 160;
const LAYER_LEN: u64 = 24;
/// Budget in bytes per sample for these structs, in addition to [`OVERHEAD_BASE`].
const OVERHEAD_PER_SAMPLE_MAX: u64 = 8;
const OVERHEAD_BASE: u64 = 4 << 20;
/// Maximum number of layers that the decoder supports.
pub(super) const LAYERS_MAX: u64 = 32;

const STYLE_SHORT: &str = "its coding style segment is truncated";

/// Returns `bytes` if it is a raw codestream, or the first codestream of a JP2 file.
pub(super) fn find(bytes: &[u8]) -> Result<&[u8], String> {
    let mut rest = bytes;
    if bytes.first_chunk() == Some(&SOC.to_be_bytes()) {
        return Ok(bytes);
    }
    while let Some(([l0, l1, l2, l3, kind @ ..], after)) = rest.split_first_chunk::<8>() {
        let len = u32::from_be_bytes([*l0, *l1, *l2, *l3]) as usize;
        let (len, after) = match len {
            0 => (after.len(), after),
            // A 64-bit length, which no tile needs.
            1 => return Err("a box declares a length of 4 GiB or more".into()),
            len => (len.checked_sub(8).ok_or("a box is shorter than its header")?, after),
        };
        let inside = after.get(..len).ok_or("it ends inside a box")?;
        if kind == b"jp2c" {
            return Ok(inside);
        }
        rest = &after[len..];
    }
    Err("it holds no codestream".into())
}

/// Codestream parameters, validated against the tile size and the decoder's memory budget.
#[derive(Debug)]
pub(super) struct CodestreamHeader<'a> {
    pub(super) size: TileSize,
    /// Each component's depth, and its horizontal and vertical subsampling factors.
    pub(super) components: &'a [[u8; 3]],
    pub(super) is_one_tile_at_origin: bool,
    /// The markers and bodies of all segments but SIZ and SOT.
    pub(super) segments: Vec<(u16, &'a [u8])>,
    /// The packets of each tile-part.
    pub(super) tile_parts: Vec<&'a [u8]>,
}

impl<'a> CodestreamHeader<'a> {
    /// Parses the main header and all tile-part headers.
    pub(super) fn read(codestream: &'a [u8], size: TileSize) -> Result<Self, String> {
        let mut rest = codestream;
        if take_u16(&mut rest)? != SOC {
            return Err("it does not start with SOC".into());
        }
        if take_u16(&mut rest)? != SIZ {
            return Err("SIZ does not follow SOC".into());
        }
        let mut header = Self::parse_siz(segment(&mut rest)?, size)?;
        let mut parts = 0;
        let mut part_end = None;
        loop {
            match take_u16(&mut rest)? {
                SOT => {
                    let start = rest.len() + 2;
                    let len = segment(&mut rest)?.get(2..6).and_then(|len| len.try_into().ok());
                    let len = len.map(u32::from_be_bytes).ok_or("a tile's header is too short")? as usize;
                    parts += 1;
                    if parts > PARTS_MAX {
                        return Err(format!("it has more than {PARTS_MAX} parts"));
                    }
                    // A length of 0 extends to the end of the codestream.
                    part_end =
                        Some(if len == 0 { 0 } else { start.checked_sub(len).ok_or("it ends inside a tile")? });
                }
                SOD => {
                    let left = part_end.take().ok_or("tile data precedes the tile header")?;
                    let len = rest.len().checked_sub(left).ok_or("a tile's header is longer than the tile")?;
                    header.tile_parts.push(&rest[..len]);
                    rest = &rest[len..];
                    // Some writers omit EOC after the last tile-part.
                    if rest.len() < 2 {
                        return Ok(header);
                    }
                }
                EOC => return Ok(header),
                // These markers have no segment.
                0xff30..=0xff3f => {}
                marker @ 0xff00.. => header.add_segment(marker, segment(&mut rest)?)?,
                _ => return Err("expected a marker".into()),
            }
        }
    }

    pub(super) fn is_high_throughput(&self) -> bool {
        self.segments.iter().any(|(marker, _)| *marker == CAP)
    }

    fn add_segment(&mut self, marker: u16, body: &'a [u8]) -> Result<(), String> {
        match (marker, body) {
            (COD, &[flags, _, l1, l0, _, ref style @ ..]) => {
                self.check_style(flags, style, u16::from_be_bytes([l1, l0]).into())?;
            }
            // With so few components, the component index is one byte. The layer count is set per image.
            (COC, &[_, flags, ref style @ ..]) => self.check_style(flags, style, LAYERS_MAX)?,
            (COD | COC, _) => return Err(STYLE_SHORT.into()),
            _ => {}
        }
        self.segments.push((marker, body));
        Ok(())
    }

    fn parse_siz(siz: &'a [u8], size: TileSize) -> Result<Self, String> {
        let number = |at: usize| {
            let bytes = siz.get(at..at + 4).and_then(|bytes| bytes.try_into().ok());
            bytes.map(|bytes| u64::from(u32::from_be_bytes(bytes))).ok_or("its SIZ segment is truncated")
        };
        // SIZ layout: capabilities, then x and y of the image end, image origin, tile size and tile origin.
        let (right, bottom, left, top) = (number(2)?, number(6)?, number(10)?, number(14)?);
        let (width, height) = (right.saturating_sub(left), bottom.saturating_sub(top));
        if (width, height) != (size.width as u64, size.height as u64) {
            return Err(format!("an image of {width} × {height} pixels in a tile of {} × {}", size.width, size.height));
        }
        let tiles = |end: u64, start: u64, len: u64| end.saturating_sub(start).checked_div(len).map(|count| count + 1);
        let across = tiles(right, number(26)?, number(18)?);
        let down = tiles(bottom, number(30)?, number(22)?);
        if across.zip(down).is_none_or(|(across, down)| across.saturating_mul(down) > TILES_MAX) {
            return Err(format!("it has more than {TILES_MAX} tiles"));
        }
        let listed = siz.get(36..).ok_or("its SIZ segment is truncated")?.as_chunks::<3>().0;
        if (width * height).saturating_mul(listed.len() as u64) > SAMPLES_MAX {
            return Err(format!("it has more than {SAMPLES_MAX} samples"));
        }
        // The first component must not be subsampled, or the image would be smaller than declared.
        let starts = [left, top, number(26)?, number(30)?];
        match listed {
            [[_, 1, 1], ..] if listed.len() <= COMPONENTS_MAX => Ok(Self {
                size,
                components: listed,
                is_one_tile_at_origin: starts == [0; 4] && number(18)? >= width && number(22)? >= height,
                segments: Vec::new(),
                tile_parts: Vec::new(),
            }),
            _ => Err("it has too many components, or the first is subsampled".into()),
        }
    }

    /// Checks the decoder's estimated memory use for the coding style of the image or of one component.
    fn check_style(&self, flags: u8, style: &[u8], layers: u64) -> Result<(), String> {
        let &[levels, width, height, _, _, ref precincts @ ..] = style else { return Err(STYLE_SHORT.into()) };
        let steps = u32::from(levels);
        if steps > 32 || width > 8 || height > 8 {
            return Err("its coding style is invalid".into());
        }
        let samples = self.size.count() as u64;
        // Precinct and band boundaries split blocks, so there are more than the area suggests.
        let block = (1u64 << (width + 2)) * (1 << (height + 2));
        let mut overhead = (samples / block) * (BLOCK_LEN + layers * LAYER_LEN);
        for step in 0..=steps {
            let (across, down) = match precincts.get(step as usize) {
                Some(exponents) if flags & 1 != 0 => (exponents & 15, exponents >> 4),
                None if flags & 1 != 0 => return Err(STYLE_SHORT.into()),
                _ => (15, 15),
            };
            let side = |pixels: usize| (pixels as u64 >> (steps - step)) + 1;
            let count = ((side(self.size.width) >> across) + 2) * ((side(self.size.height) >> down) + 2);
            // Each precinct holds at least part of one block per band.
            overhead += count * (PRECINCT_LEN + 3 * (BLOCK_LEN + layers * LAYER_LEN));
        }
        if overhead <= OVERHEAD_BASE + samples * OVERHEAD_PER_SAMPLE_MAX {
            Ok(())
        } else {
            Err("it has too many precincts and blocks for its size".into())
        }
    }
}

/// The colour coding that a codestream of three components declares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ColorCoding {
    /// The decoder reverses a colour transform, which gives RGB.
    Transformed,
    /// Only colour differences are subsampled, so these are YCbCr.
    Subsampled,
    Unstated,
}

impl ColorCoding {
    /// Needs only the main header.
    pub(crate) fn read(start: &[u8]) -> Option<Self> {
        let mut rest = &start[start.windows(4).position(|markers| markers == b"\xff\x4f\xff\x51")? + 4..];
        let components = segment(&mut rest).ok()?.get(36..)?.as_chunks::<3>().0;
        if components.iter().any(|component| component[1..] != [1, 1]) {
            return Some(Self::Subsampled);
        }
        loop {
            if let (COD, [_, _, _, _, transform, ..]) = (take_u16(&mut rest).ok()?, segment(&mut rest).ok()?) {
                return Some(if *transform == 0 { Self::Unstated } else { Self::Transformed });
            }
        }
    }
}

fn take_u16(rest: &mut &[u8]) -> Result<u16, String> {
    let (bytes, after) = rest.split_first_chunk().ok_or("it is truncated")?;
    *rest = after;
    Ok(u16::from_be_bytes(*bytes))
}

/// Reads a marker segment and returns its payload.
fn segment<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], String> {
    let len = usize::from(take_u16(rest)?).checked_sub(2).ok_or("a segment has an invalid length")?;
    let (segment, after) = rest.split_at_checked(len).ok_or("it ends inside a segment")?;
    *rest = after;
    Ok(segment)
}
