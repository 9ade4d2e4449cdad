//! The samples that are encoded together.

use crate::ycbcr_image::MCU_SIDE;
use fearless_simd::Simd;

/// The samples of an MCU, centred on 0, in rows of 16. Luma comes first, followed by Cb and Cr side by side.
#[repr(align(64))]
pub(super) struct Mcu(pub(super) [[f32; MCU_SIDE]; MCU_SIDE * 3 / 2]);

/// An image that can be encoded.
pub(super) trait McuSource {
    /// Samples are multiplied by this, because they are computed in integers.
    const SAMPLE_SCALE: f64;

    /// Loads the MCU at `left`, `top`.
    fn fill<S: Simd>(&self, simd: S, left: usize, top: usize, mcu: &mut Mcu);
}
