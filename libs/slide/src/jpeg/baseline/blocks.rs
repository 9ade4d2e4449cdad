//! Decodes blocks in batches of a few MCUs. Entropy decoding and the inverse DCT run as separate loops so that they do
//! not compete for registers.

use super::{
    bits::BitReader,
    huffman::END,
    idct::{self, Block, Quanta},
    lookup::{LOOKUPS_PER_REFILL, NOT_IN_TABLE},
    markers::{BaselineHeader, ComponentCodes, HuffmanCache},
    scan::{McuRowSink, SampleRows},
};
use fearless_simd::Simd;

/// Maximum blocks per MCU: four luma and two chroma.
const UNITS_MAX: usize = 6;
/// Maximum blocks per batch.
const BLOCKS_MAX: usize = 64;
/// Index of the last coefficient.
const LAST: usize = 63;
/// Reading a block may also write to the blocks after it, up to this many in total. That saves testing each index.
const WRITTEN_BLOCKS: usize = 5;

/// One block position within an MCU, with its tables.
pub(super) struct McuBlock<'a> {
    component: usize,
    codes: ComponentCodes<'a>,
    quanta: &'a Quanta,
    /// The component's block columns per MCU.
    columns: usize,
    /// This block's column and row among the component's.
    position: (usize, usize),
}

impl<'a> McuBlock<'a> {
    /// Returns the blocks of an MCU in scan order, or `None` if a table is missing.
    pub(super) fn all(header: &'a BaselineHeader, tables: &'a HuffmanCache) -> Option<Vec<Self>> {
        let mut units = Vec::with_capacity(UNITS_MAX);
        for (index, component) in header.components.iter().enumerate() {
            let (codes, quanta) = (tables.codes(component)?, header.quanta(component)?);
            let (columns, rows) = component.blocks;
            for position in (0..columns * rows).map(|block| (block % columns, block / columns)) {
                units.push(McuBlock { component: index, codes, quanta, columns, position });
            }
        }
        Some(units)
    }
}

/// Decoded blocks awaiting the inverse DCT, in scan order.
#[repr(align(64))]
pub(super) struct BlockBatch {
    blocks: [Block; BLOCKS_MAX + WRITTEN_BLOCKS],
    mcus: usize,
    /// For each block of an MCU, a bit mask of the MCUs in which it has only DC. Sorting blocks by these masks avoids a second
    /// unpredictable branch.
    flat: [u64; UNITS_MAX],
}

impl Default for BlockBatch {
    fn default() -> Self {
        Self { blocks: [[0; 64]; BLOCKS_MAX + WRITTEN_BLOCKS], mcus: 0, flat: [0; UNITS_MAX] }
    }
}

impl BlockBatch {
    /// Returns the number of MCUs that fit in a batch.
    pub(super) fn mcu_capacity(units: &[McuBlock<'_>]) -> usize {
        // Fewer than 64, so that a mask of them is a valid shift.
        (BLOCKS_MAX - 1) / units.len().max(1)
    }

    /// Reads the blocks of the next `mcus`.
    #[inline(always)]
    pub(super) fn read(
        &mut self,
        scan: &mut BitReader<'_>,
        units: &[McuBlock<'_>],
        mcus: usize,
        last_dc: &mut [i32; 3],
    ) -> Option<()> {
        // A local copy stays in registers.
        let mut bits = *scan;
        let mut blocks = self.blocks.as_flattened_mut();
        (self.mcus, self.flat) = (mcus, [0; UNITS_MAX]);
        for mcu in 0..mcus {
            for (unit, flat) in units.iter().zip(&mut self.flat) {
                let (block, last_dc) = (blocks.first_chunk_mut()?, &mut last_dc[unit.component]);
                if start(&mut bits, &unit.codes, last_dc)? {
                    *flat |= 1 << mcu;
                } else {
                    read(&mut bits, &unit.codes, block)?;
                }
                block[0] = *last_dc as i16;
                blocks = &mut blocks[64..];
            }
        }
        *scan = bits;
        Some(())
    }

    /// Applies the inverse DCT to the batch, which comes after `earlier_mcus` of the sink's current row.
    #[inline(always)]
    pub(super) fn transform<S: Simd>(
        &self,
        simd: S,
        units: &[McuBlock<'_>],
        earlier_mcus: usize,
        sink: &mut impl McuRowSink,
    ) {
        for (index, (unit, flat)) in units.iter().zip(self.flat).enumerate() {
            let SampleRows { samples, stride, shrink } = sink.rows(unit.component);
            let (side, (column, row)) = (8 >> shrink, unit.position);
            let at = |mcu: usize| (row * stride + (earlier_mcus + mcu) * unit.columns + column) * side;
            let block = |mcu: usize| &self.blocks[(mcu * units.len() + index) % BLOCKS_MAX];
            for mcu in set_bits(!flat & ((1 << self.mcus) - 1)) {
                idct::samples(simd, block(mcu), unit.quanta, shrink, samples, at(mcu), stride);
            }
            for mcu in set_bits(flat) {
                idct::flat(block(mcu)[0], unit.quanta, shrink, samples, at(mcu), stride);
            }
        }
    }
}

#[inline(always)]
fn set_bits(mut mask: u64) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let bit = (mask != 0).then(|| mask.trailing_zeros() as usize);
        mask &= mask.wrapping_sub(1);
        bit
    })
}

/// Skips the next `mcus`, tracking only DC.
#[inline(always)]
pub(super) fn skip_mcus(
    scan: &mut BitReader<'_>,
    units: &[McuBlock<'_>],
    mcus: usize,
    last_dc: &mut [i32; 3],
) -> Option<()> {
    let mut bits = *scan;
    for _ in 0..mcus {
        for unit in units {
            if !start(&mut bits, &unit.codes, &mut last_dc[unit.component])? {
                skip(&mut bits, &unit.codes)?;
            }
        }
    }
    *scan = bits;
    Some(())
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

/// Reads a block's AC coefficients in zigzag order.
#[inline(always)]
fn read(bits: &mut BitReader<'_>, codes: &ComponentCodes<'_>, block: &mut [i16; 64 * WRITTEN_BLOCKS]) -> Option<()> {
    block[..64].fill(0);
    let (lookup, mut at) = (codes.lookup, 0);
    while at < LAST {
        bits.refill();
        for _ in 0..LOOKUPS_PER_REFILL {
            let next = bits.peek();
            let pair = lookup.pair(next);
            let (first_at, end) = (at + usize::from(pair.first_steps), at + usize::from(pair.steps));
            // If there is no second value, the first overwrites this write.
            block[end] = pair.second;
            block[first_at] = pair.first(next);
            if end < LAST {
                at = end;
                bits.skip(pair.len.into());
                continue;
            }
            if first_at == LAST {
                // A second code would belong to the next block.
                bits.skip(pair.first_len());
                return Some(());
            }
            if pair.steps != NOT_IN_TABLE {
                bits.skip(pair.len.into());
                return is_valid_end(end).then_some(());
            }
            bits.refill();
            let (value, steps) = bits.value(codes.ac)?;
            at += steps;
            block[at] = value as i16;
            break;
        }
    }
    is_valid_end(at).then_some(())
}

/// Skips a block's AC coefficients.
#[inline(always)]
fn skip(bits: &mut BitReader<'_>, codes: &ComponentCodes<'_>) -> Option<()> {
    let (lookup, mut at) = (codes.lookup, 0);
    while at < LAST {
        bits.refill();
        for _ in 0..LOOKUPS_PER_REFILL {
            let entry = lookup.skip(bits.peek());
            let end = at + usize::from(entry.steps);
            if end < LAST {
                at = end;
                bits.skip(entry.len.into());
                continue;
            }
            if is_valid_end(end) {
                bits.skip(entry.len.into());
                return Some(());
            }
            bits.refill();
            at += bits.value(codes.ac)?.1;
            break;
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
                block[at] = value as i16;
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
                let mut block = [0; 64 * WRITTEN_BLOCKS];
                let read = start(&mut b, &codes, &mut b_dc)
                    .and_then(|flat| if flat { Some(()) } else { read(&mut b, &codes, &mut block) });
                block[0] = b_dc as i16;
                let skipped = start(&mut c, &codes, &mut c_dc)
                    .and_then(|flat| if flat { Some(()) } else { skip(&mut c, &codes) });
                assert_eq!((read.is_some(), skipped.is_some()), (expected.is_some(), expected.is_some()));
                let Some(expected) = expected else {
                    bad += 1;
                    break;
                };
                assert_eq!(block[..64], expected);
                assert_eq!((b.remaining(), c.remaining()), (a.remaining(), a.remaining()));
                assert_eq!((b_dc, c_dc), (a_dc, a_dc));
                good += 1;
                whole += u32::from(expected[63] != 0);
            }
        }
        assert!(good > 10_000 && bad > 100 && whole > 10, "{good} {bad} {whole}");
    }
}
