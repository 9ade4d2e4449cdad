//! Packs the paths of a shape as the steps from each corner to the next, which mostly take a byte each.

pub(super) const STEPS_PER_PIXEL: i64 = 8;

/// In steps.
pub(super) type Position = [i64; 2];
/// A ring does not repeat its first corner.
pub(super) type Path = Vec<Position>;

/// Seven bits to a byte, the lowest first. The top bit says that more follow.
pub(super) fn write_number(to: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        to.push(number as u8 | 0x80);
        number >>= 7;
    }
    to.push(number as u8);
}

pub(super) fn read_number(from: &mut &[u8]) -> u64 {
    let mut number = 0;
    let mut shift = 0;
    while let Some(byte) = from.split_off_first() {
        number |= u64::from(byte & 0x7f) << shift;
        shift += 7;
        if *byte < 0x80 {
            break;
        }
    }
    number
}

/// `last` is where the first step begins, and moves to the last corner.
pub(super) fn write(to: &mut Vec<u8>, paths: &[Path], last: &mut Position) {
    write_number(to, paths.len() as u64);
    for path in paths {
        write_number(to, path.len() as u64);
        for corner in path {
            for step in [corner[0] - last[0], corner[1] - last[1]] {
                write_number(to, ((step << 1) ^ (step >> 63)) as u64);
            }
            *last = *corner;
        }
    }
}

pub(super) fn read(mut from: &[u8], mut last: Position) -> Vec<Path> {
    (0..read_number(&mut from)).map(|_| read_path(&mut from, &mut last)).collect()
}

pub(super) fn read_path(from: &mut &[u8], last: &mut Position) -> Path {
    let len = read_number(from);
    let next_corner = |_| {
        for coordinate in last.iter_mut() {
            let step = read_number(from) as i64;
            *coordinate += (step >> 1) ^ -(step & 1);
        }
        *last
    };
    (0..len).map(next_corner).collect()
}
