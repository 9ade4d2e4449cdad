//! A drawn region to which an analysis is limited.

use microtome_annotation::{Geometry, ReadError};
use microtome_slide::Slide;
use serde_json::{Value, json};
use std::ops::Range;

/// Edges are sorted into horizontal bands, so that a test looks at few of them.
const BANDS_MAX: f64 = 4096.0;
/// A tall edge is in many bands. With many of those there are fewer bands.
const BAND_ENTRIES_MAX: f64 = 2e6;

type Point = [f64; 2];

/// The inside of a polygon or several, in pixels of level 0.
#[derive(Debug, Clone, PartialEq)]
pub struct Region {
    /// In pixels of level 0.
    area: f64,
    plane: Option<[usize; 2]>,
    min: Point,
    max: Point,
    bands: Vec<Vec<(Point, Point)>>,
}

impl Region {
    /// The part of the slide that a geometry encloses.
    ///
    /// # Errors
    /// Fails if it covers nothing of the slide.
    pub fn new(geometry: &Geometry, slide: &Slide) -> Result<Self, ReadError> {
        let top = &slide.levels()[0];
        let borders = geometry.borders_on_slide(top.width, top.height)?;
        let edges: Vec<_> = borders
            .iter()
            .flat_map(|ring| ring.array_windows())
            .map(|[from, to]| ([from.x, from.y], [to.x, to.y]))
            .collect();
        let [min, max] = [f64::min, f64::max]
            .map(|pick| [0, 1].map(|axis| edges.iter().map(|(point, _)| point[axis]).reduce(pick).unwrap_or(0.0)));
        let edges_per_row = edges.iter().map(|(from, to)| (to[1] - from[1]).abs()).sum::<f64>() / (max[1] - min[1]);
        let mut region = Self {
            // Holes run the other way round.
            area: edges.iter().map(|(from, to)| (from[0] - to[0]) * (from[1] + to[1])).sum::<f64>().abs() / 2.0,
            plane: geometry.plane(),
            min,
            max,
            bands: vec![Vec::new(); (BAND_ENTRIES_MAX / edges_per_row).clamp(1.0, BANDS_MAX) as usize],
        };
        for (from, to) in edges {
            for band in region.band(from[1].min(to[1]))..=region.band(from[1].max(to[1])) {
                region.bands[band].push((from, to));
            }
        }
        Ok(region)
    }

    /// As QuPath writes it in a geometry.
    pub(crate) fn plane(&self) -> Option<Value> {
        self.plane.map(|[z, t]| json!({ "c": -1, "z": z, "t": t }))
    }

    pub(crate) const fn area(&self) -> f64 {
        self.area
    }

    /// The least and the greatest coordinates.
    pub(crate) const fn corners(&self) -> [Point; 2] {
        [self.min, self.max]
    }

    pub(crate) fn mm2(&self, slide: &Slide) -> Option<f64> {
        slide.mpp().map(|(x, y)| self.area * x * y / 1e6)
    }

    fn band(&self, y: f64) -> usize {
        (((y - self.min[1]) / (self.max[1] - self.min[1]) * self.bands.len() as f64) as usize).min(self.bands.len() - 1)
    }

    pub(crate) fn contains_point(&self, [x, y]: Point) -> bool {
        let crosses = |([x1, y1], [x2, y2]): &&(Point, Point)| {
            (*y1 > y) != (*y2 > y) && x < x1 + (y - y1) / (y2 - y1) * (x2 - x1)
        };
        self.bands[self.band(y)].iter().filter(crosses).count() % 2 == 1
    }

    /// Whether a rectangle of level 0 lies in the region, or near one of its edges.
    pub(crate) fn may_overlap(&self, x: &Range<u64>, y: &Range<u64>) -> bool {
        let [start, end] = [[x.start, y.start], [x.end, y.end]].map(|corner| corner.map(|at| at as f64));
        let is_near = |(from, to): &(Point, Point)| {
            (0..2).all(|axis| start[axis] <= from[axis].max(to[axis]) && from[axis].min(to[axis]) <= end[axis])
        };
        is_near(&(self.min, self.max))
            && (self.contains_point(start)
                || self.bands[self.band(start[1])..=self.band(end[1])].iter().flatten().any(is_near))
    }
}
