//! Finds the bytes 0xff in a scan, each of which is followed by a zero or starts a marker (T.81, F.1.2.3).

use fearless_simd::{Simd, SimdBase, u8x64};

/// Copies bytes up to the first 0xff or the end of `from`, and returns their number. `to` must not be shorter than
/// `from`. Its bytes after the copied ones may be overwritten.
#[inline(always)]
pub(crate) fn copy_until_ff<S: Simd>(simd: S, from: &[u8], to: &mut [u8]) -> usize {
    let mut copied = 0;
    for (from, to) in from.as_chunks::<64>().0.iter().zip(to.as_chunks_mut::<64>().0) {
        let bytes = u8x64::from_slice(simd, from);
        bytes.store_slice(to);
        let found = simd.to_bitmask_mask8x64(bytes.simd_eq(0xff));
        if found != 0 {
            return copied + found.trailing_zeros() as usize;
        }
        copied += 64;
    }
    let len = from[copied..].iter().take_while(|&&byte| byte != 0xff).count();
    to[copied..][..len].copy_from_slice(&from[copied..][..len]);
    copied + len
}
