//! Shows the shapes that get no outline as dots in a grid.

use super::{Bounds, Entry, paths::write_number};

/// In pixels of the screen, unless there would be too many dots.
const SIDE: i64 = 3;
const PLACES_MAX: i64 = 2 << 20;
pub(super) const DOTS_LEN_MAX: usize = 700_000;

pub(super) fn encode(entries: &[&Entry], window: Bounds, downsample: u32) -> Vec<u8> {
    let mut side = SIDE * i64::from(downsample);
    loop {
        if let Some(encoded) = encode_with_side(entries, window, side) {
            return encoded;
        }
        side += side / 3;
    }
}

fn encode_with_side(entries: &[&Entry], window: Bounds, side: i64) -> Option<Vec<u8>> {
    // The grid does not move with the window, so dots keep their places while the view pans.
    let column_of = |x: i32| i64::from(x).div_euclid(side) - i64::from(window.left).div_euclid(side);
    let row_of = |y: i32| i64::from(y).div_euclid(side) - i64::from(window.top).div_euclid(side);
    let columns = column_of(window.right) + 1;
    let places = if entries.is_empty() { 0 } else { columns.saturating_mul(row_of(window.bottom) + 1) };
    if places > PLACES_MAX {
        return None;
    }
    // Each dot draws lots among its shapes. The most frequent class would hide a rare one everywhere.
    let mut winners = vec![0_u64; places as usize];
    for Entry { bounds, paths_at, paint, .. } in entries {
        let x = bounds.left.midpoint(bounds.right).clamp(window.left, window.right);
        let y = bounds.top.midpoint(bounds.bottom).clamp(window.top, window.bottom);
        let winner = &mut winners[(row_of(y) * columns + column_of(x)) as usize];
        *winner = (*winner).max(u64::from(lot(*paths_at)) << 32 | u64::from(*paint));
    }
    let mut encoded = Vec::new();
    let dots = winners.iter().enumerate().filter(|(_, winner)| **winner != 0);
    for number in [side as u64, columns as u64, dots.clone().count() as u64] {
        write_number(&mut encoded, number);
    }
    let mut last = 0;
    for (place, winner) in dots {
        write_number(&mut encoded, (place - last) as u64);
        write_number(&mut encoded, *winner & u64::from(u32::MAX));
        last = place;
    }
    (encoded.len() <= DOTS_LEN_MAX).then_some(encoded)
}

/// Never 0, and unrelated to the order of the file.
const fn lot(seed: u32) -> u32 {
    /// 2³² divided by the golden ratio.
    const FACTOR: u32 = 0x9e37_79b9;
    let mixed = seed.wrapping_mul(FACTOR);
    (mixed ^ mixed >> 15).wrapping_mul(FACTOR) | 1
}
