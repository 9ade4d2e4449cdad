//! Replacements that are laid over a file's bytes while they are read.

use super::{Hidden, Identifier, plan};
use crate::{ReadAt, Slide, SlideError, error::Result, tiff::Patch};
use std::{collections::BTreeSet, io, ops::Range, sync::Arc};

/// Turns a file into a redacted one of the same length and format, whose tiles are at the same offsets.
#[derive(Debug, Clone)]
pub struct Overlay(Arc<Replacements>);

#[derive(Debug)]
struct Replacements {
    /// Sorted and disjoint. All other bytes become 0.
    kept: Vec<Range<u64>>,
    /// Sorted and disjoint. They take precedence over `kept`.
    patches: Vec<Patch>,
}

impl Overlay {
    /// Computes the overlay of a slide. Reads its tags and tile tables.
    ///
    /// # Errors
    /// `Unsupported` if the file cannot be edited with certainty, as for all formats that are not based on TIFF.
    /// Otherwise like [`Slide::open`].
    pub fn new(source: &Arc<dyn ReadAt>, hidden: Hidden) -> Result<Self> {
        Self::with_identifiers(source, hidden).map(|(overlay, _)| overlay)
    }

    pub(super) fn with_identifiers(source: &Arc<dyn ReadAt>, hidden: Hidden) -> Result<(Self, BTreeSet<Identifier>)> {
        let original = Slide::open(Arc::clone(source))?;
        let plan::Plan { kept, mut patches, removed } = plan::plan(source.as_ref(), &original, hidden)?;
        patches.sort_unstable();
        patches.dedup();
        if patches.windows(2).any(|pair| end(&pair[0]) > pair[1].0) {
            return Err(SlideError::Unsupported("its tags overlap".into()));
        }
        let overlay = Self(Arc::new(Replacements { kept, patches }));
        let redacted = match Slide::open(overlay.over(Arc::clone(source))) {
            Err(error @ SlideError::Io(_)) => return Err(error),
            opened => opened.ok(),
        };
        if redacted.is_some_and(|redacted| has_same_image(&original, &redacted)) {
            Ok((overlay, removed))
        } else {
            Err(SlideError::Unsupported("it cannot be read in the same way without the hidden parts".into()))
        }
    }

    /// Returns the redacted file.
    pub fn over(&self, source: Arc<dyn ReadAt>) -> Arc<dyn ReadAt> {
        Arc::new(Redacted { source, overlay: self.clone() })
    }

    /// Returns the bytes of memory that the overlay takes.
    pub fn memory_len(&self) -> usize {
        let patches: usize = self.0.patches.iter().map(|patch| size_of::<Patch>() + patch.1.len()).sum();
        size_of_val(&self.0.kept[..]) + patches
    }

    /// Redacts bytes that were read at `offset`.
    pub fn apply(&self, bytes: &mut [u8], offset: u64) {
        let (Replacements { kept, patches }, limit) = (&*self.0, offset + bytes.len() as u64);
        let index = |at: u64| (at.clamp(offset, limit) - offset) as usize;
        let mut done = 0;
        let kept = &kept[kept.partition_point(|range| range.end <= offset)..];
        for range in kept.iter().take_while(|range| range.start < limit) {
            bytes[done..index(range.start)].fill(0);
            done = index(range.end);
        }
        bytes[done..].fill(0);
        let patches = &patches[patches.partition_point(|patch| end(patch) <= offset)..];
        for patch @ (at, replacement) in patches.iter().take_while(|(at, _)| *at < limit) {
            let target = &mut bytes[index(*at)..index(end(patch))];
            target.copy_from_slice(&replacement[offset.saturating_sub(*at) as usize..][..target.len()]);
        }
    }
}

fn end((at, bytes): &Patch) -> u64 {
    at + bytes.len() as u64
}

fn has_same_image(original: &Slide, redacted: &Slide) -> bool {
    let first_tile = |slide: &Slide| slide.stored_range(0, 0, 0).ok();
    original.vendor() == redacted.vendor()
        && original.levels() == redacted.levels()
        && first_tile(original) == first_tile(redacted)
        && (original.mpp(), original.objective_power()) == (redacted.mpp(), redacted.objective_power())
        && (original.focal_planes(), original.time_points()) == (redacted.focal_planes(), redacted.time_points())
        && original.channels() == redacted.channels()
}

struct Redacted {
    source: Arc<dyn ReadAt>,
    overlay: Overlay,
}

impl ReadAt for Redacted {
    fn len(&self) -> u64 {
        self.source.len()
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.source.read_exact_at(buf, offset)?;
        self.overlay.apply(buf, offset);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_range_is_a_part_of_the_same_redacted_file() {
        let patches = vec![(0, b"A".to_vec()), (3, b"BCD".to_vec()), (11, b"E".to_vec())];
        let overlay = Overlay(Arc::new(Replacements { kept: vec![2..4, 7..10], patches }));
        let (original, expected) = (b"abcdefghijkl", b"A\0cBCD\0hij\0E");
        for start in 0..=original.len() {
            for end in start..=original.len() {
                let mut bytes = original[start..end].to_vec();
                overlay.apply(&mut bytes, start as u64);
                assert_eq!(bytes, expected[start..end], "{start}..{end}");
            }
        }
    }
}
