//! The MQ decoder (ISO/IEC 15444-1, annex C). Its registers are left-aligned in 64 bits, so that it reads several bytes at
//! once and renormalises with one shift.

use std::hint::select_unpredictable;

/// Bits below the 16 that decisions depend on.
const LOOKAHEAD_MAX: i32 = 48;
const PROBABILITY_BITS: u64 = !0 << LOOKAHEAD_MAX;
/// Position of the more probable symbol in a [`Context`].
const SYMBOL_SHIFT: u32 = 16;

/// Table C.2: the probability of the less probable symbol, and the next state after the more and the less probable one.
#[rustfmt::skip]
const STATES: [(u16, u8, u8); 47] = [
    (0x5601, 1, 1), (0x3401, 2, 6), (0x1801, 3, 9), (0x0ac1, 4, 12), (0x0521, 5, 29), (0x0221, 38, 33),
    (0x5601, 7, 6), (0x5401, 8, 14), (0x4801, 9, 14), (0x3801, 10, 14), (0x3001, 11, 17), (0x2401, 12, 18),
    (0x1c01, 13, 20), (0x1601, 29, 21), (0x5601, 15, 14), (0x5401, 16, 14), (0x5101, 17, 15), (0x4801, 18, 16),
    (0x3801, 19, 17), (0x3401, 20, 18), (0x3001, 21, 19), (0x2801, 22, 19), (0x2401, 23, 20), (0x2201, 24, 21),
    (0x1c01, 25, 22), (0x1801, 26, 23), (0x1601, 27, 24), (0x1401, 28, 25), (0x1201, 29, 26), (0x1101, 30, 27),
    (0x0ac1, 31, 28), (0x09c1, 32, 29), (0x08a1, 33, 30), (0x0521, 34, 31), (0x0441, 35, 32), (0x02a1, 36, 33),
    (0x0221, 37, 34), (0x0141, 38, 35), (0x0111, 39, 36), (0x0085, 40, 37), (0x0049, 41, 38), (0x0025, 42, 39),
    (0x0015, 43, 40), (0x0009, 44, 41), (0x0005, 45, 42), (0x0001, 45, 43), (0x5601, 46, 46),
];

/// Four entries for each state and symbol: the context itself, then after the more and after the less probable symbol.
static TRANSITIONS: [Context; 512] = {
    let mut transitions = [Context(0); 512];
    let mut index = 0;
    while index < 2 * STATES.len() {
        let (state, symbol) = (index / 2, index % 2);
        let (_, likely, unlikely) = STATES[state];
        transitions[4 * index] = Context::with_symbol(state, symbol);
        transitions[4 * index + 1] = Context::with_symbol(likely as usize, symbol);
        transitions[4 * index + 2] =
            Context::with_symbol(unlikely as usize, symbol ^ matches!(state, 0 | 6 | 14) as usize);
        index += 1;
    }
    transitions
};

/// A probability estimate: the probability in the high bits, the more probable symbol, and the index in [`TRANSITIONS`].
#[derive(Clone, Copy)]
pub(super) struct Context(u64);

impl Context {
    pub(super) const fn new(state: usize) -> Self {
        Self::with_symbol(state, 0)
    }

    const fn with_symbol(state: usize, symbol: usize) -> Self {
        Self((STATES[state].0 as u64) << LOOKAHEAD_MAX | (symbol << SYMBOL_SHIFT | (8 * state + 4 * symbol)) as u64)
    }

    #[inline(always)]
    fn symbol(self) -> bool {
        self.0 >> SYMBOL_SHIFT & 1 == 1
    }
}

#[derive(Clone, Copy)]
pub(super) struct ArithmeticDecoder<'a> {
    /// The standard's registers A and C.
    interval: u64,
    code: u64,
    /// Valid bits of `code` below its highest 16.
    lookahead: i32,
    /// The unread bytes. A 0xff is read together with the byte after it.
    rest: &'a [u8],
}

impl<'a> ArithmeticDecoder<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        let mut decoder = Self { interval: 1 << 63, code: 0, lookahead: -15, rest: bytes };
        decoder.refill();
        decoder
    }

    /// Decodes a decision without branching on it.
    #[inline(always)]
    pub(super) fn decide(&mut self, context: &mut Context) -> bool {
        let (before, lower) = (*context, context.0 & PROBABILITY_BITS);
        let (upper, is_lower) = (self.interval - lower, self.code < lower);
        let is_unlikely = is_lower ^ (upper < lower);
        let interval = select_unpredictable(is_lower, lower, upper);
        let code = select_unpredictable(is_lower, self.code, self.code.wrapping_sub(lower));
        let shift = interval.leading_zeros() & 63;
        *context = TRANSITIONS[(before.0 as usize + usize::from(shift > 0) + usize::from(is_unlikely)) & 511];
        (self.interval, self.code) = (interval << shift, code << shift);
        self.lookahead -= shift as i32;
        if self.lookahead < 16 {
            self.refill();
        }
        before.symbol() ^ is_unlikely
    }

    /// Like [`Self::decide`], but quicker for a decision that is nearly always the same.
    #[inline(always)]
    pub(super) fn decide_predictable(&mut self, context: &mut Context) -> bool {
        let lower = context.0 & PROBABILITY_BITS;
        let upper = self.interval - lower;
        if self.code < lower || upper >> 63 == 0 {
            return self.decide(context);
        }
        (self.interval, self.code) = (upper, self.code - lower);
        context.symbol()
    }

    #[inline(always)]
    fn refill(&mut self) {
        while self.lookahead <= LOOKAHEAD_MAX - 16 {
            let (value, bits, used) = match *self.rest {
                [first @ ..=0xfe, second @ ..=0xfe, ..] => (u64::from(u16::from_be_bytes([first, second])), 16, 2),
                [byte @ ..=0xfe, ..] => (u64::from(byte), 8, 1),
                // The byte after 0xff has seven bits, and may carry into it.
                [0xff, next @ ..0x90, ..] => ((0xff << 7) + u64::from(next), 15, 2),
                // Ones follow a marker or the end.
                _ => (0xffff, 16, 0),
            };
            self.lookahead += bits;
            self.code = self.code.wrapping_add(value << (LOOKAHEAD_MAX - self.lookahead));
            self.rest = &self.rest[used..];
        }
    }
}
