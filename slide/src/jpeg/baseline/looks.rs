//! Lookup tables that decode several Huffman codes at once. When most blocks are DC-only or values are short, one
//! lookup per code would dominate the decoding time.

use super::huffman::{END, Symbol, Table, extend};

/// Index width of the table for the start of a block.
const START_BITS: u32 = 10;
/// Index width of the table for AC values.
const PAIR_BITS: u32 = 10;
/// Index width of the table for skipping AC values.
const OVER_BITS: u32 = 11;
/// Maximum bits consumed by one AC lookup: a code that fills the index, plus its value.
pub(super) const LOOK_LEN_MAX: u32 = PAIR_BITS + 15;
/// Index of the last coefficient.
const LAST: usize = 63;

/// Combined lookup tables for one DC and one AC table.
pub(super) struct Looks {
    starts: [Start; 1 << START_BITS],
    pairs: [Pair; 1 << PAIR_BITS],
    overs: [Over; 1 << OVER_BITS],
}

/// The start of a block.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Start {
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
pub(super) struct Pair {
    /// Total bits consumed, or 0 if the first code is too long or is a run of zeros only.
    pub(super) len: u8,
    /// Bits of the first code.
    code: u8,
    /// Bits of the first value.
    size: u8,
    /// Coefficients to advance to the first value, inclusive, or [`END`] for end of block.
    pub(super) steps: u8,
    /// Coefficients to advance to the second value, or 0 if there is none.
    pub(super) more: u8,
    /// The second value.
    pub(super) second: i16,
}

impl Pair {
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
pub(super) struct Over {
    /// Total bits consumed, or 0 if the first code is too long.
    pub(super) len: u8,
    pub(super) steps: u8,
}

impl Looks {
    pub(super) fn new(dc: &Table, ac: &Table) -> Box<Self> {
        let mut looks = Box::new(Self {
            starts: [Start::default(); 1 << START_BITS],
            pairs: [Pair::default(); 1 << PAIR_BITS],
            overs: [Over::default(); 1 << OVER_BITS],
        });
        for (index, start) in (0u64..).zip(&mut looks.starts) {
            let bits = index << (u64::BITS - START_BITS);
            let Some(symbol) = dc.short(bits).filter(|symbol| symbol.len + symbol.size <= START_BITS) else {
                continue;
            };
            let len = symbol.len + symbol.size;
            let end = ac.short(bits << len).filter(|next| next.steps == END && len + next.len <= START_BITS);
            *start = Start {
                difference: symbol.value(bits) as i16,
                len: (len + end.map_or(0, |end| end.len)) as u8,
                flat: end.is_some(),
            };
        }
        for (index, pair) in (0u64..).zip(&mut looks.pairs) {
            let bits = index << (u64::BITS - PAIR_BITS);
            let fits = |symbol: &Symbol| symbol.len <= PAIR_BITS && (symbol.size > 0 || symbol.steps == END);
            let Some(first) = ac.short(bits).filter(fits) else { continue };
            let len = first.len + first.size;
            let fits = |second: &Symbol| first.steps != END && len + second.len + second.size <= PAIR_BITS;
            let second = ac.short(bits << len).filter(fits);
            *pair = Pair {
                len: (len + second.map_or(0, |second| second.len + second.size)) as u8,
                code: first.len as u8,
                size: first.size as u8,
                steps: first.steps as u8,
                more: second.map_or(0, |second| second.steps as u8),
                second: second.map_or(0, |second| second.value(bits << len) as i16),
            };
        }
        for (index, over) in (0u64..).zip(&mut looks.overs) {
            let bits = index << (u64::BITS - OVER_BITS);
            let (mut len, mut steps) = (0, 0);
            // Limit the steps so that they cannot be mistaken for end of block.
            while let Some(symbol) = ac.short(bits << len)
                && len + symbol.len <= OVER_BITS
                && (symbol.steps == END || steps + symbol.steps <= LAST)
            {
                len += symbol.len + symbol.size;
                steps += symbol.steps;
                if symbol.steps == END {
                    break;
                }
            }
            *over = Over { len: len as u8, steps: steps as u8 };
        }
        looks
    }

    #[inline(always)]
    pub(super) fn start(&self, bits: u64) -> Start {
        self.starts[(bits >> (u64::BITS - START_BITS)) as usize]
    }

    #[inline(always)]
    pub(super) fn pair(&self, bits: u64) -> Pair {
        self.pairs[(bits >> (u64::BITS - PAIR_BITS)) as usize]
    }

    #[inline(always)]
    pub(super) fn over(&self, bits: u64) -> Over {
        self.overs[(bits >> (u64::BITS - OVER_BITS)) as usize]
    }
}
