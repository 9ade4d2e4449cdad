//! Finds the shapes of a large GeoJSON file by place, so that a viewer fetches only those in view.

mod builder;
mod details;
mod dots;
mod paths;
mod property_store;
#[cfg(test)]
mod tests;
mod window;

use microtome_proto::shapes::ShapeCounts;
use property_store::PropertyStore;
use std::collections::HashMap;

/// So many neighbouring entries share a rectangle, which a search tests first.
const GROUP_LEN: usize = 128;

/// All shapes of a file, in about a fifth of its size.
pub struct ShapeIndex {
    counts: ShapeCounts,
    /// From the largest size class to the smallest, and by place within each.
    entries: Vec<Entry>,
    groups: Vec<Bounds>,
    paths: Vec<u8>,
    /// Of the annotations, by the number of their object.
    names: HashMap<u32, String>,
    names_len: usize,
    properties: PropertyStore,
}

impl ShapeIndex {
    /// The numbers of shapes in the whole file.
    pub const fn counts(&self) -> &ShapeCounts {
        &self.counts
    }

    /// The bytes that it takes in memory.
    pub fn memory_len(&self) -> usize {
        self.entries.len() * size_of::<Entry>() + self.paths.len() + self.names_len + self.properties.memory_len()
    }

    fn touching(&self, bounds: Bounds) -> impl Iterator<Item = &Entry> {
        let groups = self.groups.iter().zip(self.entries.chunks(GROUP_LEN));
        let near = groups.filter(move |(group, _)| group.touches(bounds)).flat_map(|(_, entries)| entries);
        near.filter(move |entry| entry.bounds.touches(bounds))
    }

    fn paths_of(&self, entry: &Entry) -> Vec<paths::Path> {
        paths::read(&self.paths[entry.paths_at as usize..], entry.bounds.corner())
    }
}

/// The numbers are those of a window's encoding.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Point = 0,
    Line = 1,
    Area = 2,
}

struct Entry {
    bounds: Bounds,
    paths_at: u32,
    object: u32,
    /// Twice the index of the class, or twice the shape's own colour plus 1.
    paint: u32,
    class: u16,
    kind: Kind,
    role: Role,
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Annotation,
    Detection,
    /// Its first path is its outline, and the others are no holes.
    CellWithNucleus,
}

/// In whole pixels. Both edges belong to it.
#[derive(Clone, Copy)]
struct Bounds {
    left: i32,
    top: i32,
    right: i32,
    bottom: i32,
}

impl Bounds {
    const EMPTY: Self = Self { left: i32::MAX, top: i32::MAX, right: i32::MIN, bottom: i32::MIN };

    fn of_point([x, y]: paths::Position) -> Self {
        let left = x.div_euclid(paths::STEPS_PER_PIXEL) as i32;
        let top = y.div_euclid(paths::STEPS_PER_PIXEL) as i32;
        Self { left, top, right: left, bottom: top }
    }

    fn union(self, other: Self) -> Self {
        Self {
            left: self.left.min(other.left),
            top: self.top.min(other.top),
            right: self.right.max(other.right),
            bottom: self.bottom.max(other.bottom),
        }
    }

    const fn touches(self, other: Self) -> bool {
        self.left <= other.right && other.left <= self.right && self.top <= other.bottom && other.top <= self.bottom
    }

    fn corner(self) -> paths::Position {
        [self.left, self.top].map(|pixels| i64::from(pixels) * paths::STEPS_PER_PIXEL)
    }

    fn longer_side(self) -> u32 {
        self.right.abs_diff(self.left).max(self.bottom.abs_diff(self.top))
    }

    /// Shapes of the class `n` are smaller than 2ⁿ pixels.
    fn size_class(self) -> u32 {
        u32::BITS - self.longer_side().leading_zeros()
    }
}
