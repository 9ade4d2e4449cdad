//! Serialises a block's saturations as a histogram, from which the threshold is computed, and run-length encoded
//! pixels. Pixels are clamped to the range of possible thresholds. Most are outside it, so runs are long.

use super::{Histogram, THRESHOLD_RANGE};
use crate::{
    AnalysisError,
    varint::{VarintReader, damaged, put},
};
use std::ops::Range;

/// Clamps a value without changing the mask for any possible threshold.
fn clipped(value: u8) -> u8 {
    value.clamp(*THRESHOLD_RANGE.start(), *THRESHOLD_RANGE.end() + 1)
}

/// Serialises a block's saturations.
pub(super) fn pack(saturations: &[u8]) -> Vec<u8> {
    let mut histogram: Histogram = [0; 256];
    saturations.iter().for_each(|&value| histogram[usize::from(value)] += 1);
    let mut bytes = Vec::new();
    histogram.iter().for_each(|&count| put(&mut bytes, count));
    for run in saturations.chunk_by(|a, b| clipped(*a) == clipped(*b)) {
        bytes.push(clipped(run[0]));
        put(&mut bytes, run.len() as u64);
    }
    bytes
}

/// Adds a block's histogram and puts its pixels at `across` × `down` of a mask that is `stride` pixels wide.
pub(super) fn unpack(
    bytes: &[u8],
    histogram: &mut Histogram,
    mask: &mut [u8],
    stride: usize,
    across: &Range<usize>,
    down: &Range<usize>,
) -> Result<(), AnalysisError> {
    let mut unpack = VarintReader(bytes);
    let all = across.len() * down.len();
    let mut left = all as u64;
    for sum in histogram {
        let count = unpack.number(left)?;
        left -= count;
        *sum += count;
    }
    if left > 0 {
        return Err(damaged());
    }
    let mut at = 0;
    while at < all {
        let [value] = *unpack.bytes(1)? else { return Err(damaged()) };
        let end = at + unpack.number((all - at) as u64)? as usize;
        if end == at {
            return Err(damaged());
        }
        while at < end {
            let (row, column) = (at / across.len(), at % across.len());
            let len = (across.len() - column).min(end - at);
            mask[(down.start + row) * stride + across.start + column..][..len].fill(value);
            at += len;
        }
    }
    unpack.end()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_trip_preserves_the_mask_for_every_threshold() {
        let saturations: Vec<u8> = (0..35_u8).map(|i| if i < 20 { i } else { i * 7 }).collect();
        let bytes = pack(&saturations);
        let (mut histogram, mut mask) = ([0; 256], vec![1; 10 * 8]);
        unpack(&bytes, &mut histogram, &mut mask, 10, &(2..9), &(1..6)).unwrap();
        assert!(saturations.iter().all(|&value| histogram[usize::from(value)] == 1));
        for (index, &value) in saturations.iter().enumerate() {
            let decoded = mask[(1 + index / 7) * 10 + 2 + index % 7];
            assert!(THRESHOLD_RANGE.clone().all(|threshold| (decoded > threshold) == (value > threshold)), "{value}");
        }
        assert_eq!(mask.iter().filter(|&&value| value == 1).count(), 80 - 35);
    }

    #[test]
    fn malformed_bytes_are_rejected() {
        let good = pack(&[200; 12]);
        let is_accepted = |bytes: &[u8]| unpack(bytes, &mut [0; 256], &mut [0; 12], 4, &(0..4), &(0..3)).is_ok();
        assert!(is_accepted(&good));
        assert!(
            !is_accepted(&good[..good.len() - 1])
                && !is_accepted(&[&good[..], &[1]].concat())
                && !is_accepted(&pack(&[200; 13]))
        );
        let mut empty = good;
        empty.pop();
        empty.push(0);
        assert!(!is_accepted(&empty));
    }
}
