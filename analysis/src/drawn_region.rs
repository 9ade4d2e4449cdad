//! A drawn region to which an analysis is limited.

use serde_json::Value;
use std::ops::Range;

/// Edges are sorted into this many horizontal bands, so that a test looks at few of them.
const BANDS: usize = 512;

type Point = [f64; 2];

/// The inside of a polygon or several, in pixels of level 0. Holes follow the even-odd rule.
#[derive(Debug, Clone, PartialEq)]
pub struct Region {
    min: Point,
    max: Point,
    bands: Vec<Vec<(Point, Point)>>,
}

impl Region {
    /// Reads a GeoJSON `Polygon` or `MultiPolygon`.
    ///
    /// # Errors
    /// Says why the geometry encloses no area.
    pub fn from_geojson(geometry: &Value) -> Result<Self, String> {
        let coordinates = match geometry["type"].as_str() {
            Some("Polygon") => Value::Array(vec![geometry["coordinates"].clone()]),
            Some("MultiPolygon") => geometry["coordinates"].clone(),
            _ => return Err("the region must be a GeoJSON Polygon or MultiPolygon".to_owned()),
        };
        let polygons: Vec<Vec<Vec<Vec<f64>>>> = serde_json::from_value(coordinates)
            .map_err(|error| format!("the region's coordinates are not valid: {error}"))?;
        let mut edges = Vec::new();
        for ring in polygons.iter().flatten() {
            let points: Option<Vec<Point>> = ring.iter().map(|position| position.first_chunk().copied()).collect();
            let points = points
                .filter(|points| points.len() >= 3)
                .ok_or("each ring of the region needs three points with x and y")?;
            edges.extend(points.iter().copied().zip(points.iter().copied().cycle().skip(1)));
        }
        let corner = |pick: fn(f64, f64) -> f64| {
            [0, 1].map(|axis| edges.iter().map(|(point, _)| point[axis]).reduce(pick).unwrap_or(0.0))
        };
        let mut region = Self { min: corner(f64::min), max: corner(f64::max), bands: vec![Vec::new(); BANDS] };
        if region.min[0] >= region.max[0] || region.min[1] >= region.max[1] {
            return Err("the region is empty".to_owned());
        }
        for (from, to) in edges {
            for band in region.band(from[1].min(to[1]))..=region.band(from[1].max(to[1])) {
                region.bands[band].push((from, to));
            }
        }
        Ok(region)
    }

    fn band(&self, y: f64) -> usize {
        (((y - self.min[1]) / (self.max[1] - self.min[1]) * BANDS as f64) as usize).min(BANDS - 1)
    }

    /// Whether the centre of a pixel is inside, in an image whose pixels are `scale` pixels of level 0 wide.
    pub(crate) fn contains(&self, column: u32, row: u32, scale: f64) -> bool {
        let [x, y] = [column, row].map(|at| (f64::from(at) + 0.5) * scale);
        let crosses = |([x1, y1], [x2, y2]): &&(Point, Point)| {
            (*y1 > y) != (*y2 > y) && x < x1 + (y - y1) / (y2 - y1) * (x2 - x1)
        };
        self.bands[self.band(y)].iter().filter(crosses).count() % 2 == 1
    }

    /// Whether a rectangle of level 0 overlaps the region's bounding box.
    pub(crate) fn may_overlap(&self, x: &Range<u64>, y: &Range<u64>) -> bool {
        [x, y]
            .iter()
            .enumerate()
            .all(|(axis, side)| side.start as f64 <= self.max[axis] && self.min[axis] <= side.end as f64)
    }
}
