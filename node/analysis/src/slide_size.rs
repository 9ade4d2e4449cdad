//! The size of a slide.

use microtome_slide::Slide;

/// Width and height of a slide in pixels of level 0.
pub(crate) fn size(slide: &Slide) -> (u64, u64) {
    slide.levels().first().map_or((0, 0), |level| (level.width, level.height))
}
