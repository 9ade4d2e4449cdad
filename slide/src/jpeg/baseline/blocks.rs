//! Decodes blocks in batches of a few MCUs. Entropy decoding and the inverse DCT run as separate loops so that they do
//! not compete for registers.

use super::{
    bits::BitReader,
    huffman::END,
    idct::{self, Block, POSITIONS, Quanta},
    markers::{BaselineHeader, ComponentCodes, HuffmanCache},
    partial_decoding::{CropPlan, Strips},
};
use fearless_simd::Simd;
use std::{array, ops::Range};

/// Maximum blocks per MCU: four luma and two chroma.
const UNITS_MAX: usize = 6;
/// Maximum blocks per batch.
const BLOCKS_MAX: usize = 8 * UNITS_MAX;
/// Index of the last coefficient.
const LAST: usize = 63;

/// One block position within an MCU, with its tables and the needed block range.
pub(super) struct McuBlock<'a> {
    /// Component index.
    index: usize,
    codes: ComponentCodes<'a>,
    quanta: &'a Quanta,
    /// The component's block columns and rows per MCU. `position` locates this block among them.
    blocks: (usize, usize),
    position: (usize, usize),
    /// Start and length of the needed block columns and rows.
    columns: (usize, usize),
    rows: (usize, usize),
    shrink: u32,
}

impl<'a> McuBlock<'a> {
    /// Returns the blocks of an MCU in scan order, or `None` if a table is missing.
    pub(super) fn all(header: &'a BaselineHeader, tables: &'a HuffmanCache, crop: &CropPlan) -> Option<Vec<Self>> {
        let mut units = Vec::with_capacity(UNITS_MAX);
        for (index, (component, range)) in header.components.iter().zip(&crop.components).enumerate() {
            let (codes, quanta) = (tables.codes(component)?, header.quanta(component)?);
            let blocks = component.blocks;
            for position in 0..blocks.0 * blocks.1 {
                units.push(McuBlock {
                    index,
                    codes,
                    quanta,
                    blocks,
                    position: (position % blocks.0, position / blocks.0),
                    columns: (range.columns.start, range.columns.len()),
                    rows: (range.rows.start, range.rows.len()),
                    shrink: range.shrink,
                });
            }
        }
        Some(units)
    }

    /// Returns the range of needed MCU rows and the end of the needed MCU columns.
    pub(super) fn needed(units: &[Self]) -> (Range<usize>, usize) {
        let first = |(start, _): (usize, usize), of: usize| start / of;
        let end = |(start, len): (usize, usize), of: usize| (start + len).div_ceil(of);
        let first_row = units.iter().map(|unit| first(unit.rows, unit.blocks.1)).min().unwrap_or(0);
        let end_row = units.iter().map(|unit| end(unit.rows, unit.blocks.1)).max().unwrap_or(0);
        let end_column = units.iter().map(|unit| end(unit.columns, unit.blocks.0)).max().unwrap_or(0);
        (first_row..end_row, end_column)
    }

    /// Returns this block's column in the given MCU, relative to the first needed column, or `None` if the block is not
    /// needed.
    #[inline(always)]
    fn column(&self, (column, row): (usize, usize)) -> Option<usize> {
        let column = (column * self.blocks.0 + self.position.0).wrapping_sub(self.columns.0);
        let row = (row * self.blocks.1 + self.position.1).wrapping_sub(self.rows.0);
        (column < self.columns.1 && row < self.rows.1).then_some(column)
    }
}

/// A block's unit index and its column relative to the first needed column.
#[derive(Debug, Clone, Copy, Default)]
struct BlockLocation {
    unit: usize,
    column: usize,
}

/// Decoded blocks awaiting the inverse DCT. DC-only blocks are kept in a separate list, which avoids a second
/// unpredictable branch.
pub(super) struct BlockBatch {
    full: [(BlockLocation, Block); BLOCKS_MAX],
    full_len: usize,
    flat: [(BlockLocation, i32); BLOCKS_MAX],
    flat_len: usize,
}

impl Default for BlockBatch {
    fn default() -> Self {
        let (full, flat) = ((BlockLocation::default(), Block::ZERO), (BlockLocation::default(), 0));
        Self { full: array::from_fn(|_| full.clone()), full_len: 0, flat: [flat; BLOCKS_MAX], flat_len: 0 }
    }
}

impl BlockBatch {
    /// Returns the number of MCUs that fit in a batch.
    pub(super) fn mcu_capacity(units: &[McuBlock<'_>]) -> usize {
        BLOCKS_MAX / units.len().max(1)
    }

    /// Reads the blocks of the MCUs `columns` of a row.
    #[inline(always)]
    pub(super) fn read(
        &mut self,
        scan: &mut BitReader<'_>,
        units: &[McuBlock<'_>],
        (columns, row): (Range<usize>, usize),
        last_dc: &mut [i32; 3],
    ) -> Option<()> {
        // A local copy stays in registers.
        let mut bits = *scan;
        let (mut full_len, mut flat_len) = (0, 0);
        for mcu_column in columns {
            for (index, unit) in units.iter().enumerate() {
                let last_dc = &mut last_dc[unit.index];
                let Some(column) = unit.column((mcu_column, row)) else {
                    skip(&mut bits, &unit.codes, last_dc)?;
                    continue;
                };
                let location = BlockLocation { unit: index, column };
                if start(&mut bits, &unit.codes, last_dc)? {
                    *self.flat.get_mut(flat_len)? = (location, *last_dc);
                    flat_len += 1;
                } else {
                    let (slot, block) = self.full.get_mut(full_len)?;
                    *slot = location;
                    full_len += 1;
                    read(&mut bits, &unit.codes, block)?;
                    // Set DC last, because writes past the end of the block land in its slot.
                    block.set(0, *last_dc);
                }
            }
        }
        (self.full_len, self.flat_len) = (full_len, flat_len);
        *scan = bits;
        Some(())
    }

    /// Applies the inverse DCT to the batch.
    #[inline(always)]
    pub(super) fn transform<S: Simd>(&self, simd: S, units: &[McuBlock<'_>], crop: &CropPlan, strips: &mut Strips) {
        for (location, block) in self.full.iter().take(self.full_len) {
            let Some(unit) = units.get(location.unit) else { continue };
            let (plane, position) = strips.block(crop, unit.index, (location.column, unit.position.1));
            idct::samples(simd, block, unit.quanta, unit.shrink, plane, position);
        }
        for (location, dc) in self.flat.iter().take(self.flat_len) {
            let Some(unit) = units.get(location.unit) else { continue };
            let (plane, position) = strips.block(crop, unit.index, (location.column, unit.position.1));
            idct::flat(*dc, unit.quanta, unit.shrink, plane, position);
        }
    }
}

/// Reads a block's DC difference into `last_dc`. Returns true if it also read the end of the block.
#[inline(always)]
fn start(bits: &mut BitReader<'_>, codes: &ComponentCodes<'_>, last_dc: &mut i32) -> Option<bool> {
    bits.refill();
    let start = codes.lookup.start(bits.peek());
    if start.len == 0 {
        let (difference, _) = bits.value(codes.dc)?;
        *last_dc = last_dc.wrapping_add(difference);
        return Some(false);
    }
    bits.skip(start.len.into());
    *last_dc = last_dc.wrapping_add(start.difference.into());
    Some(start.flat)
}

/// Reads a block's AC coefficients into `block`.
#[inline(always)]
fn read(bits: &mut BitReader<'_>, codes: &ComponentCodes<'_>, block: &mut Block) -> Option<()> {
    block.clear();
    let mut at = 0;
    'block: loop {
        bits.refill();
        for _ in 0..2 {
            let next = bits.peek();
            let pair = codes.lookup.pair(next);
            if pair.len == 0 {
                let (value, steps) = bits.value(codes.ac)?;
                at += steps;
                block.set(POSITIONS[at & 255], value);
                if at < LAST {
                    break;
                }
                break 'block;
            }
            let first_at = at + usize::from(pair.steps);
            at = first_at + usize::from(pair.second_steps);
            // If there is no second value, the first overwrites this write.
            block.set(POSITIONS[at & 255], pair.second.into());
            block.set(POSITIONS[first_at & 255], pair.first(next));
            if at < LAST {
                bits.skip(pair.len.into());
                continue;
            }
            if first_at == LAST && pair.second_steps > 0 {
                // The second code belongs to the next block.
                at = first_at;
                bits.skip(pair.first_len());
            } else {
                bits.skip(pair.len.into());
            }
            break 'block;
        }
    }
    is_valid_end(at).then_some(())
}

/// Skips a block, tracking only DC.
#[inline(always)]
fn skip(bits: &mut BitReader<'_>, codes: &ComponentCodes<'_>, last_dc: &mut i32) -> Option<()> {
    let mut at = if start(bits, codes, last_dc)? { END } else { 0 };
    while at < LAST {
        bits.refill();
        for _ in 0..2 {
            let entry = codes.lookup.skip(bits.peek());
            let to = at + usize::from(entry.steps);
            if entry.len == 0 || (to > LAST && !is_valid_end(to)) {
                bits.refill();
                at += bits.value(codes.ac)?.1;
                break;
            }
            bits.skip(entry.len.into());
            at = to;
            if at >= LAST {
                break;
            }
        }
    }
    is_valid_end(at).then_some(())
}

/// Returns true if `at` is a valid end: exactly the last coefficient, or an end-of-block code before it.
#[inline(always)]
fn is_valid_end(at: usize) -> bool {
    at == LAST || (END..END + LAST).contains(&at)
}

#[cfg(test)]
mod tests {
    use super::{
        super::{bits::EntropySegment, huffman::HuffmanTable, lookup::HuffmanLookup},
        *,
    };

    /// Builds a table with the standard AC code lengths (K.3.2). End of block and small values after short runs get the
    /// short codes.
    fn table() -> HuffmanTable {
        let counts = [0, 2, 1, 3, 3, 2, 4, 3, 5, 5, 4, 4, 0, 0, 1, 125];
        let mut symbols: Vec<u8> = (0..=255).filter(|symbol| (1..=10).contains(&(symbol & 15))).collect();
        symbols.sort_by_key(|symbol| (symbol >> 4) + (symbol & 15));
        symbols.splice(2..2, [0]);
        symbols.splice(30..30, [0xf0]);
        HuffmanTable::new(&[&counts[..], &symbols].concat()).unwrap()
    }

    /// Reference decoder that reads one code at a time.
    fn read_reference(bits: &mut BitReader<'_>, codes: &ComponentCodes<'_>, last_dc: &mut i32) -> Option<[i16; 64]> {
        let mut block = [0; 64];
        bits.refill();
        *last_dc += bits.value(codes.dc)?.0;
        let mut at = 0;
        while at < LAST {
            bits.refill();
            let (value, steps) = bits.value(codes.ac)?;
            at += steps;
            if at <= LAST {
                block[usize::from(POSITIONS[at])] = value as i16;
            }
        }
        block[0] = *last_dc as i16;
        is_valid_end(at).then_some(block)
    }

    #[test]
    fn lookup_decoding_and_skipping_match_the_reference() {
        let dc = HuffmanTable::new(
            &[&[0, 1, 5, 1, 1, 1, 1, 1, 1, 0, 0, 0, 0, 0, 0, 0][..], &[3, 0, 1, 2, 4, 5, 6, 7, 8, 9, 10, 11]].concat(),
        );
        let (dc, ac) = (dc.unwrap(), table());
        let lookup = HuffmanLookup::new(&dc, &ac);
        let codes = ComponentCodes { dc: &dc, ac: &ac, lookup: &lookup };
        let (mut random, mut good, mut bad, mut whole) = (1u64, 0, 0, 0);
        for _ in 0..3000 {
            let bytes: Vec<u8> = (0..200)
                .map(|_| {
                    random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                    // Avoid 0xff, which ends the segment, and favour zero bits, which give small values.
                    ((random >> 40) as u8 & (random >> 50) as u8) | (random >> 33) as u8 & 0x55
                })
                .collect();
            let mut segment = EntropySegment::default();
            segment.fill(&bytes);
            let (mut a, mut b, mut c) = (segment.bits(), segment.bits(), segment.bits());
            let (mut a_dc, mut b_dc, mut c_dc) = (0, 0, 0);
            while a.remaining() > 0 {
                let expected = read_reference(&mut a, &codes, &mut a_dc);
                let mut block = Block::ZERO;
                let read = start(&mut b, &codes, &mut b_dc)
                    .and_then(|flat| if flat { Some(()) } else { read(&mut b, &codes, &mut block) });
                block.set(0, b_dc);
                let skipped = skip(&mut c, &codes, &mut c_dc);
                assert_eq!((read.is_some(), skipped.is_some()), (expected.is_some(), expected.is_some()));
                let Some(expected) = expected else {
                    bad += 1;
                    break;
                };
                assert_eq!(block.coefficients(), expected);
                assert_eq!((b.remaining(), c.remaining()), (a.remaining(), a.remaining()));
                assert_eq!((b_dc, c_dc), (a_dc, a_dc));
                good += 1;
                whole += u32::from(expected[63] != 0);
            }
        }
        assert!(good > 10_000 && bad > 100 && whole > 10, "{good} {bad} {whole}");
    }
}
