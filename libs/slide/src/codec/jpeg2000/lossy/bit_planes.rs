//! Decodes the coefficients of a code-block from its coding passes (ISO/IEC 15444-1, annex D).
//!
//! The passes scan stripes of four rows, column by column. One word holds the flags of such a column, three bits apart, so
//! that the words of three columns interleave into a *window*. The coefficients that a pass codes are found with bit
//! operations, because mispredicted branches would otherwise take most of the time.

use super::{
    arithmetic_decoder::ArithmeticDecoder,
    contexts::{Contexts, INITIAL, INVERTED, REFINEMENT, RUN, SIGNIFICANCE, SIGNS, UNIFORM},
    packets::{CodeBlock, Subband},
};

/// Largest width and height of a code-block.
pub(super) const SIDE_MAX: usize = 64;
/// More bit planes would not fit into an `f32`.
const PLANES_MAX: u32 = 23;
const STRIPES: usize = SIDE_MAX / 4;

/// Positions of the flags in a word. Significance, at 0, and signs also cover the row above and the row below the stripe.
const NEGATIVE: u32 = 20;
const VISITED: u32 = 40;
const REFINED: u32 = 52;
/// One flag for each of four or six rows.
const FOUR_ROWS: u64 = 0o1111;
const SIX_ROWS: u64 = 0o11_1111;
const ALL_FLAGS: u64 = SIX_ROWS | SIX_ROWS << NEGATIVE | FOUR_ROWS << VISITED | FOUR_ROWS << REFINED;
/// Offset in a window from a coefficient's upper left neighbour to itself.
const CENTRE: u32 = 4;
const EIGHT_NEIGHBOURS: u64 = 0o757;

/// The options of a coding style that change the passes.
#[derive(Clone, Copy)]
pub(super) struct PassOptions {
    pub(super) resets_contexts: bool,
    pub(super) has_segmentation_symbols: bool,
}

pub(super) struct BitPlanes {
    /// The words of each stripe's columns, with an unused stripe and column on all sides.
    words: [[u64; SIDE_MAX + 2]; STRIPES + 2],
    /// For each stripe, a bit for each column whose word has a significant coefficient.
    occupied: [u64; STRIPES + 2],
    /// The coefficients, in quantisation steps.
    values: [[f32; SIDE_MAX]; SIDE_MAX],
    contexts: Contexts,
}

/// The parameters of one coding pass over one stripe.
#[derive(Clone, Copy)]
struct Stripe {
    index: usize,
    /// The rows that exist, as flags.
    rows: u64,
    width: usize,
    significance: &'static [u8; 512],
    /// The value of the bit plane.
    unit: f32,
}

impl BitPlanes {
    pub(super) fn new() -> Box<Self> {
        let (words, values) = ([[0; SIDE_MAX + 2]; STRIPES + 2], [[0.0; SIDE_MAX]; SIDE_MAX]);
        Box::new(Self { words, occupied: [0; STRIPES + 2], values, contexts: INITIAL })
    }

    /// Returns the block's rows, or `None` if it is invalid or has too many bit planes.
    #[inline(always)]
    pub(super) fn decode(
        &mut self,
        block: &CodeBlock,
        band: &Subband,
        options: PassOptions,
    ) -> Option<&[[f32; SIDE_MAX]]> {
        let (width, height) = (block.columns.len(), block.rows.len());
        let planes = band.planes.checked_sub(block.empty_planes).filter(|planes| *planes <= PLANES_MAX)?;
        if block.passes + 2 > 3 * planes {
            return None;
        }
        self.words[..height.div_ceil(4) + 2].fill([0; SIDE_MAX + 2]);
        self.values[..height].fill([0.0; SIDE_MAX]);
        (self.occupied, self.contexts) = ([0; STRIPES + 2], INITIAL);
        let mut decoder = ArithmeticDecoder::new(&block.data);
        // The first bit plane has only the last of the three passes.
        for pass in 2..block.passes + 2 {
            let (unit, significance) = ((1 << (planes - 1 - pass / 3)) as f32, &SIGNIFICANCE[band.orientation]);
            for index in 0..height.div_ceil(4).min(STRIPES) {
                let rows = FOUR_ROWS >> (3 * (4 * index + 4).saturating_sub(height));
                let stripe = Stripe { index, rows, width, significance, unit };
                match pass % 3 {
                    0 => self.propagate_significance(&mut decoder, stripe),
                    1 => self.refine_magnitudes(&mut decoder, stripe),
                    _ => self.clean_up(&mut decoder, stripe),
                }
            }
            if options.has_segmentation_symbols && pass % 3 == 2 {
                // Not checked, because OpenJPEG sometimes cuts the last symbol short.
                self.uniform_bits(&mut decoder, 4);
            }
            if options.resets_contexts {
                self.contexts = INITIAL;
            }
        }
        Some(&self.values[..height])
    }

    /// Codes the coefficients that are not significant but have a significant neighbour.
    #[inline(always)]
    fn propagate_significance(&mut self, decoder: &mut ArithmeticDecoder<'_>, stripe: Stripe) {
        let (occupied, existing) = (self.occupied[stripe.index + 1], u64::MAX >> (SIDE_MAX - stripe.width));
        let mut columns = (occupied | occupied << 1 | occupied >> 1) & existing;
        while columns != 0 {
            let x = columns.trailing_zeros() as usize;
            columns &= columns - 1;
            let mut window = self.window(stripe, x);
            let (in_row, insignificant) = (window | window >> 1 | window >> 2, !(window >> CENTRE) & stripe.rows);
            let mut rows = (in_row | in_row >> 3 | in_row >> 6) & insignificant;
            while rows != 0 {
                let row = rows.trailing_zeros();
                rows &= rows - 1;
                window |= 2 << VISITED << row;
                if self.is_significant(decoder, stripe, window >> row) {
                    window |= self.decode_sign(decoder, stripe, window, x, row);
                    rows |= 8 << row & insignificant;
                    columns |= 2 << x & existing;
                }
            }
            self.store(stripe, x, window);
        }
    }

    /// Codes the next bit of the coefficients that were significant before this bit plane.
    #[inline(always)]
    fn refine_magnitudes(&mut self, decoder: &mut ArithmeticDecoder<'_>, stripe: Stripe) {
        let mut columns = self.occupied[stripe.index + 1];
        while columns != 0 {
            let x = columns.trailing_zeros() as usize;
            columns &= columns - 1;
            let window = self.window(stripe, x);
            let mut rows = window >> CENTRE & !(window >> (VISITED + 1)) & FOUR_ROWS;
            self.words[stripe.index + 1][x + 1] |= rows << REFINED;
            while rows != 0 {
                let row = rows.trailing_zeros();
                rows &= rows - 1;
                let around = window >> row;
                let kind = (around >> REFINED & 2).max(u64::from(around & EIGHT_NEIGHBOURS != 0));
                let is_set = decoder.decide(&mut self.contexts[REFINEMENT + kind as usize]);
                let value = self.value(stripe, x, row);
                *value += negated_if(!is_set ^ value.is_sign_negative(), 0.5 * stripe.unit);
            }
        }
    }

    /// Codes the coefficients that the other two passes have left out.
    #[inline(always)]
    fn clean_up(&mut self, decoder: &mut ArithmeticDecoder<'_>, stripe: Stripe) {
        for x in 0..stripe.width.min(SIDE_MAX) {
            let mut window = self.window(stripe, x);
            let mut rows = !(window >> CENTRE | window >> (VISITED + 1)) & stripe.rows;
            if window & (7 * SIX_ROWS) == 0 && stripe.rows == FOUR_ROWS {
                if !decoder.decide_predictable(&mut self.contexts[RUN]) {
                    continue;
                }
                let row = 3 * self.uniform_bits(decoder, 2);
                window |= self.decode_sign(decoder, stripe, window, x, row);
                rows &= !1 << row;
            }
            while rows != 0 {
                let row = rows.trailing_zeros();
                rows &= rows - 1;
                if self.is_significant(decoder, stripe, window >> row) {
                    window |= self.decode_sign(decoder, stripe, window, x, row);
                }
            }
            self.store(stripe, x, window & !(FOUR_ROWS << (VISITED + 1)));
        }
    }

    #[inline(always)]
    fn is_significant(&mut self, decoder: &mut ArithmeticDecoder<'_>, stripe: Stripe, around: u64) -> bool {
        decoder.decide(&mut self.contexts[usize::from(stripe.significance[around as usize & 511] & 31)])
    }

    /// Sets a coefficient that has become significant to the middle of its range. Returns its flags for the window.
    #[inline(always)]
    fn decode_sign(
        &mut self,
        decoder: &mut ArithmeticDecoder<'_>,
        stripe: Stripe,
        window: u64,
        x: usize,
        row: u32,
    ) -> u64 {
        let entry = SIGNS[(window >> row & 0xaa | window >> (NEGATIVE + 1) >> row & 0x55) as usize];
        let is_negative = decoder.decide(&mut self.contexts[usize::from(entry & 31)]) ^ (entry & INVERTED != 0);
        *self.value(stripe, x, row) = negated_if(is_negative, 1.5 * stripe.unit);
        (1 | u64::from(is_negative) << NEGATIVE) << CENTRE << row
    }

    #[inline(always)]
    fn uniform_bits(&mut self, decoder: &mut ArithmeticDecoder<'_>, count: u32) -> u32 {
        let mut bits = 0;
        for _ in 0..count {
            bits = bits << 1 | u32::from(decoder.decide(&mut self.contexts[UNIFORM]));
        }
        bits
    }

    #[inline(always)]
    fn window(&self, stripe: Stripe, x: usize) -> u64 {
        let words = &self.words[stripe.index + 1];
        words[x] | words[x + 1] << 1 | words[x + 2] << 2
    }

    /// Stores the middle column of a window, and copies its outer rows to the adjacent stripes.
    #[inline(always)]
    fn store(&mut self, stripe: Stripe, x: usize, window: u64) {
        let (word, row) = (window >> 1 & ALL_FLAGS, 1 | 1 << NEGATIVE);
        let (first, last) = (word >> 3 & row, word >> 12 & row);
        self.words[stripe.index][x + 1] |= first << 15;
        self.words[stripe.index + 1][x + 1] = word;
        self.words[stripe.index + 2][x + 1] |= last;
        self.occupied[stripe.index] |= (first & 1) << x;
        self.occupied[stripe.index + 1] |= u64::from(word & SIX_ROWS != 0) << x;
        self.occupied[stripe.index + 2] |= (last & 1) << x;
    }

    /// `row` is the position of its flag: 0, 3, 6 or 9.
    #[inline(always)]
    fn value(&mut self, stripe: Stripe, x: usize, row: u32) -> &mut f32 {
        &mut self.values[4 * stripe.index + (row.wrapping_neg() & 3) as usize][x]
    }
}

#[inline(always)]
fn negated_if(condition: bool, value: f32) -> f32 {
    f32::from_bits(value.to_bits() ^ u32::from(condition) << 31)
}
