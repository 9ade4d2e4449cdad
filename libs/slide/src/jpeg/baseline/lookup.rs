//! Lookup tables that decode several Huffman codes at once. When most blocks are DC-only or values are short, one
//! lookup per code would dominate the decoding time.

use super::{
    bits::REFILL_BITS,
    huffman::{END, HuffmanTable, Symbol},
};

/// Index width of the table for the start of a block.
const START_BITS: u32 = 10;
/// Index width of the table for AC values.
const PAIR_BITS: u32 = 10;
/// Index width of the table for skipping AC values.
const SKIP_BITS: u32 = 11;
/// AC lookups that may follow each other without a refill of the bit reader.
pub(super) const LOOKUPS_PER_REFILL: u32 = 3;
/// Maximum bits consumed by one AC lookup.
const LOOKUP_LEN_MAX: u32 = REFILL_BITS / LOOKUPS_PER_REFILL;
/// The steps of an entry whose first code has to be decoded without the table. They lead past any valid end of a block.
pub(super) const NOT_IN_TABLE: u8 = u8::MAX;
/// Index of the last coefficient.
const LAST: usize = 63;

/// Combined lookup tables for one DC and one AC table.
pub(super) struct HuffmanLookup {
    starts: [DcEntry; 1 << START_BITS],
    pairs: [AcPairEntry; 1 << PAIR_BITS],
    skips: [SkipEntry; 1 << SKIP_BITS],
}

/// The start of a block.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct DcEntry {
    /// DC difference.
    pub(super) difference: i16,
    /// Total bits consumed, or 0 if the DC code and value do not fit in the index.
    pub(super) len: u8,
    /// True if end of block follows.
    pub(super) flat: bool,
}

/// One or two AC values. The first code and the sign of its value fit in the index, but the value may extend past it.
#[derive(Debug, Clone, Copy)]
#[repr(align(8))]
pub(super) struct AcPairEntry {
    /// Total bits consumed.
    pub(super) len: u8,
    /// The right shift of 64 bits that leaves the first code and its value.
    first_shift: u8,
    /// Coefficients to advance to the first value, inclusive, or [`END`] for end of block.
    pub(super) first_steps: u8,
    /// The same for both values.
    pub(super) steps: u8,
    /// The first value minus the bits of its code and itself.
    first_offset: i16,
    pub(super) second: i16,
}

impl AcPairEntry {
    const MISSING: Self =
        Self { len: 0, first_shift: 0, first_steps: NOT_IN_TABLE, steps: NOT_IN_TABLE, first_offset: 0, second: 0 };

    /// Bits of the first value and its code.
    #[inline(always)]
    pub(super) fn first_len(self) -> u32 {
        u64::BITS - u32::from(self.first_shift)
    }

    /// Extracts the first value from the bits used for the lookup.
    #[inline(always)]
    pub(super) fn first(self, bits: u64) -> i16 {
        ((bits >> (self.first_shift & 63)) as i16).wrapping_add(self.first_offset)
    }
}

/// Skips all codes that fit in the index. The last value's bits may extend past it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SkipEntry {
    /// Total bits consumed.
    pub(super) len: u8,
    pub(super) steps: u8,
}

impl HuffmanLookup {
    pub(super) fn new(dc: &HuffmanTable, ac: &HuffmanTable) -> Box<Self> {
        let mut lookup = Box::new(Self {
            starts: [DcEntry::default(); 1 << START_BITS],
            pairs: [AcPairEntry::MISSING; 1 << PAIR_BITS],
            skips: [SkipEntry::default(); 1 << SKIP_BITS],
        });
        for (index, start) in (0u64..).zip(&mut lookup.starts) {
            let bits = index << (u64::BITS - START_BITS);
            let Some(symbol) = dc.short(bits).filter(|symbol| symbol.len + symbol.size <= START_BITS) else {
                continue;
            };
            let len = symbol.len + symbol.size;
            let end = ac.short(bits << len).filter(|next| next.steps == END && len + next.len <= START_BITS);
            *start = DcEntry {
                difference: symbol.value(bits) as i16,
                len: (len + end.map_or(0, |end| end.len)) as u8,
                flat: end.is_some(),
            };
        }
        for (index, pair) in (0u64..).zip(&mut lookup.pairs) {
            let bits = index << (u64::BITS - PAIR_BITS);
            let fits =
                |first: &Symbol| first.len + first.size.min(1) <= PAIR_BITS && first.len + first.size <= LOOKUP_LEN_MAX;
            let Some(first) = ac.short(bits).filter(fits) else { continue };
            let len = first.len + first.size;
            let fits = |second: &Symbol| first.steps != END && len + second.len + second.size <= PAIR_BITS;
            let second = ac.short(bits << len).filter(fits);
            let first_shift = u64::BITS - len;
            *pair = AcPairEntry {
                len: (len + second.map_or(0, |second| second.len + second.size)) as u8,
                first_shift: first_shift as u8,
                first_steps: first.steps as u8,
                steps: (first.steps + second.map_or(0, |second| second.steps)) as u8,
                first_offset: (first.value(bits) - (bits >> first_shift) as i32) as i16,
                second: second.map_or(0, |second| second.value(bits << len) as i16),
            };
        }
        for (index, skip) in (0u64..).zip(&mut lookup.skips) {
            let bits = index << (u64::BITS - SKIP_BITS);
            let (mut len, mut steps) = (0, 0);
            // Limit the steps so that they cannot be mistaken for end of block.
            while let Some(symbol) = ac.short(bits << len)
                && len + symbol.len <= SKIP_BITS
                && len + symbol.len + symbol.size <= LOOKUP_LEN_MAX
                && (symbol.steps == END || steps + symbol.steps <= LAST)
            {
                len += symbol.len + symbol.size;
                steps += symbol.steps;
                if symbol.steps == END {
                    break;
                }
            }
            *skip = SkipEntry { len: len as u8, steps: if len == 0 { NOT_IN_TABLE } else { steps as u8 } };
        }
        lookup
    }

    #[inline(always)]
    pub(super) fn start(&self, bits: u64) -> DcEntry {
        self.starts[(bits >> (u64::BITS - START_BITS)) as usize]
    }

    #[inline(always)]
    pub(super) fn pair(&self, bits: u64) -> AcPairEntry {
        self.pairs[(bits >> (u64::BITS - PAIR_BITS)) as usize]
    }

    #[inline(always)]
    pub(super) fn skip(&self, bits: u64) -> SkipEntry {
        self.skips[(bits >> (u64::BITS - SKIP_BITS)) as usize]
    }
}
