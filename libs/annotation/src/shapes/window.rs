//! Encodes the shapes in a window in a limited number of bytes. docs/reference/viewer.md describes the encoding.

use super::{
    Bounds, Entry, Kind, Role, ShapeIndex, dots,
    paths::{self, Path, Position, STEPS_PER_PIXEL, write_number},
};
use microtome_proto::shapes::ShapeWindow;

const OUTLINES_MAX: usize = 50_000;
pub(super) const OUTLINES_LEN_MAX: usize = 1_200_000;
/// In pixels of the screen. Smaller shapes are dots, unless the window has few shapes.
const OUTLINE_SIDE_MIN: u64 = 4;
const FEW_SHAPES: usize = 2_000;
/// An annotation with up to so many corners is sent whole, so that the viewer can measure it.
const WHOLE_CORNERS_MAX: usize = 200;
const IS_WHOLE_ANNOTATION: u64 = 4;

impl ShapeIndex {
    /// Returns the outlines of the larger shapes, as far as they fit, and dots for all others.
    pub fn window(&self, window: ShapeWindow) -> Vec<u8> {
        let bounds = Bounds {
            left: window.x,
            top: window.y,
            right: window.x.saturating_add_unsigned(window.width),
            bottom: window.y.saturating_add_unsigned(window.height),
        };
        let downsample = window.downsample.max(1);
        let entries: Vec<&Entry> = self.touching(bounds).collect();
        let mut outlines = Vec::new();
        let mut outlined = 0;
        let mut last = bounds.corner();
        // Shapes of one size are treated alike, or a part of the view would look emptier than it is.
        for alike in entries.chunk_by(|one, other| one.bounds.size_class() == other.bounds.size_class()) {
            let size_class = alike[0].bounds.size_class();
            let is_small = size_class > 0 && 1 << size_class <= OUTLINE_SIDE_MIN * u64::from(downsample);
            if (is_small && entries.len() > FEW_SHAPES) || outlined + alike.len() > OUTLINES_MAX {
                break;
            }
            let len_before = outlines.len();
            for entry in alike {
                if outlines.len() <= OUTLINES_LEN_MAX {
                    self.write_outline(&mut outlines, entry, bounds, downsample, &mut last);
                }
            }
            if outlines.len() > OUTLINES_LEN_MAX {
                outlines.truncate(len_before);
                break;
            }
            outlined += alike.len();
        }
        let mut encoded = dots::encode(&entries[outlined..], bounds, downsample);
        encoded.append(&mut outlines);
        encoded
    }

    fn write_outline(&self, to: &mut Vec<u8>, entry: &Entry, window: Bounds, downsample: u32, last: &mut Position) {
        let mut paths = self.paths_of(entry);
        let name = self.names.get(&entry.object).map_or("", String::as_str);
        // Pipelines seldom say that their cells are detections.
        let has_caption = !name.is_empty() || self.entries.len() <= FEW_SHAPES;
        let is_whole = has_caption
            && entry.role == Role::Annotation
            && paths.iter().map(Vec::len).sum::<usize>() <= WHOLE_CORNERS_MAX;
        if !is_whole && entry.kind != Kind::Point {
            for path in &mut paths {
                *path = simplified(path, window, downsample);
            }
        }
        write_number(to, entry.kind as u64 + if is_whole { IS_WHOLE_ANNOTATION } else { 0 });
        write_number(to, entry.paint.into());
        write_number(to, name.len() as u64);
        to.extend_from_slice(name.as_bytes());
        paths::write(to, &paths, last);
    }
}

/// Leaves out the corners that make no difference on the screen.
fn simplified(path: &[Position], window: Bounds, downsample: u32) -> Path {
    let step_min = if downsample > 1 { i64::from(downsample) * STEPS_PER_PIXEL } else { 0 };
    let beyond = |corner: Position| {
        let at = Bounds::of_point(corner);
        u8::from(at.left < window.left)
            | u8::from(at.left > window.right) << 1
            | u8::from(at.top < window.top) << 2
            | u8::from(at.top > window.bottom) << 3
    };
    let mut kept = Path::with_capacity(path.len());
    for (nth, &corner) in path.iter().enumerate() {
        if let (Some(&last), Some(&next)) = (kept.last(), path.get(nth + 1)) {
            let is_close = (corner[0] - last[0]).abs().max((corner[1] - last[1]).abs()) < step_min;
            if is_close || beyond(last) & beyond(corner) & beyond(next) != 0 {
                continue;
            }
        }
        kept.push(corner);
    }
    kept
}
