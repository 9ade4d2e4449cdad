//! Lookup tables that decode several Huffman codes at once. When most blocks are DC-only or values are short, one
//! lookup per code would dominate the decoding time.

use super::huffman::{END, HuffmanTable, Symbol, extend};

/// Index width of the table for the start of a block.
const START_BITS: u32 = 10;
/// Index width of the table for AC values.
const PAIR_BITS: u32 = 10;
/// Index width of the table for skipping AC values.
const SKIP_BITS: u32 = 11;
/// Maximum bits consumed by one AC lookup: a code that fills the index, plus its value.
pub(super) const LOOKUP_LEN_MAX: u32 = PAIR_BITS + 15;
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

/// One or two AC values. The first code fits in the index, but its value bits may extend past it.
#[derive(Debug, Clone, Copy, Default)]
#[repr(align(8))]
pub(super) struct AcPairEntry {
    /// Total bits consumed, or 0 if the first code is too long or is a run of zeros only.
    pub(super) len: u8,
    /// Bits of the first code.
    code: u8,
    /// Bits of the first value.
    size: u8,
    /// Coefficients to advance to the first value, inclusive, or [`END`] for end of block.
    pub(super) steps: u8,
    /// Coefficients to advance to the second value, or 0 if there is none.
    pub(super) second_steps: u8,
    /// The second value.
    pub(super) second: i16,
}

impl AcPairEntry {
    /// Bits of the first value and its code.
    #[inline(always)]
    pub(super) fn first_len(self) -> u32 {
        u32::from(self.code) + u32::from(self.size)
    }

    /// Extracts the first value from the bits used for the lookup. The result is unspecified for end of block.
    #[inline(always)]
    pub(super) fn first(self, bits: u64) -> i32 {
        extend(bits << (self.code & 63), self.size.into())
    }
}

/// Skips all codes that fit in the index. The last value's bits may extend past it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SkipEntry {
    /// Total bits consumed, or 0 if the first code is too long.
    pub(super) len: u8,
    pub(super) steps: u8,
}

impl HuffmanLookup {
    pub(super) fn new(dc: &HuffmanTable, ac: &HuffmanTable) -> Box<Self> {
        let mut lookup = Box::new(Self {
            starts: [DcEntry::default(); 1 << START_BITS],
            pairs: [AcPairEntry::default(); 1 << PAIR_BITS],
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
            let fits = |symbol: &Symbol| symbol.len <= PAIR_BITS && (symbol.size > 0 || symbol.steps == END);
            let Some(first) = ac.short(bits).filter(fits) else { continue };
            let len = first.len + first.size;
            let fits = |second: &Symbol| first.steps != END && len + second.len + second.size <= PAIR_BITS;
            let second = ac.short(bits << len).filter(fits);
            *pair = AcPairEntry {
                len: (len + second.map_or(0, |second| second.len + second.size)) as u8,
                code: first.len as u8,
                size: first.size as u8,
                steps: first.steps as u8,
                second_steps: second.map_or(0, |second| second.steps as u8),
                second: second.map_or(0, |second| second.value(bits << len) as i16),
            };
        }
        for (index, skip) in (0u64..).zip(&mut lookup.skips) {
            let bits = index << (u64::BITS - SKIP_BITS);
            let (mut len, mut steps) = (0, 0);
            // Limit the steps so that they cannot be mistaken for end of block.
            while let Some(symbol) = ac.short(bits << len)
                && len + symbol.len <= SKIP_BITS
                && (symbol.steps == END || steps + symbol.steps <= LAST)
            {
                len += symbol.len + symbol.size;
                steps += symbol.steps;
                if symbol.steps == END {
                    break;
                }
            }
            *skip = SkipEntry { len: len as u8, steps: steps as u8 };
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
