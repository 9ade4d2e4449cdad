//! What every analysis of a slide starts from: the size of its pixels, the colour of its glass, and where its tissue is.
//!
//! It is a function of the slide alone, so shards, the check of a scan, the viewer and programs all find the same. An
//! [`overview`] finds the glass, and skips what is surely nothing else. The rest is sorted [`block`] by block, in cells of a
//! fixed size.

mod block;
mod cells;
mod doubts;
mod edges;
mod fat;
mod findings;
mod glass;
pub(crate) mod holes;
mod ink;
mod mask;
mod memo;
mod overview;
mod reading;
pub(crate) mod scales;
mod surfaces;

pub use findings::Calibration;
pub(crate) use findings::HIDDEN_GLASS;
pub(crate) use glass::Background;
pub use memo::CalibrationMemo;
pub(crate) use surfaces::{GLASS_TINT_MAX, Surface};
