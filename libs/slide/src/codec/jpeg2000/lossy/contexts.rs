//! Chooses the context of a decision from the neighbours of a coefficient (ISO/IEC 15444-1, D.3).
//!
//! A *neighbourhood* has nine bits for the significance of 3 × 3 coefficients, row by row.

use super::arithmetic_decoder::Context;

/// Contexts 0 to 8 are for significance.
const SIGN: u8 = 9;
/// The first of three: a first refinement without and with significant neighbours, and a later one.
pub(super) const REFINEMENT: usize = 14;
pub(super) const RUN: usize = 17;
pub(super) const UNIFORM: usize = 18;
/// Marks an entry of [`SIGNS`] whose decision is the opposite of the sign.
pub(super) const INVERTED: u8 = 0x80;

/// Padded to a power of two, so that indices can be masked.
pub(super) type Contexts = [Context; 32];

/// Table D.7.
pub(super) const INITIAL: Contexts = {
    let mut contexts = [Context::new(0); 32];
    (contexts[0], contexts[RUN], contexts[UNIFORM]) = (Context::new(4), Context::new(3), Context::new(46));
    contexts
};

/// Table D.1, by neighbourhood, for the subbands LL, HL, LH and HH.
pub(super) static SIGNIFICANCE: [[u8; 512]; 4] = {
    let mut tables = [[0; 512]; 4];
    let mut bits = 0_usize;
    while bits < 512 {
        let (across, down) = ((bits & 0b000_101_000).count_ones(), (bits & 0b010_000_010).count_ones());
        let diagonal = (bits & 0b101_000_101).count_ones();
        tables[0][bits] = along_edges(across, down, diagonal);
        tables[1][bits] = along_edges(down, across, diagonal);
        tables[2][bits] = tables[0][bits];
        tables[3][bits] = match (diagonal, across + down) {
            (3.., _) => 8,
            (2, 0) => 6,
            (2, _) => 7,
            (_, straight @ ..2) => (3 * diagonal + straight) as u8,
            _ => 3 * diagonal as u8 + 2,
        };
        bits += 1;
    }
    tables
};

const fn along_edges(along: u32, against: u32, diagonal: u32) -> u8 {
    match (along, against, diagonal) {
        (2, ..) => 8,
        (1, 1.., _) => 7,
        (1, 0, 1..) => 6,
        (1, ..) => 5,
        (_, 1.., _) => 2 + against as u8,
        (.., 2..) => 2,
        _ => diagonal as u8,
    }
}

/// Tables D.2 and D.3. The index has two bits, negative and significant, for the neighbours above, left, right and below.
pub(super) static SIGNS: [u8; 256] = {
    const fn sign(bits: usize) -> i8 {
        [0, 0, 1, -1][bits & 3]
    }
    let mut table = [0; 256];
    let mut bits = 0;
    while bits < 256 {
        let across = (sign(bits >> 2) + sign(bits >> 4)).signum();
        let down = (sign(bits) + sign(bits >> 6)).signum();
        let both = 3 * across + down;
        table[bits] = (SIGN + both.unsigned_abs()) | if both < 0 { INVERTED } else { 0 };
        bits += 1;
    }
    table
};
