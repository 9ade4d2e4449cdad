//! Short work that somebody waits for. Each node has one slot more for each kind, so that a batch does not hold it up.

use crate::pipeline::{BUILT_IN, INSTALL};
use serde_json::Value;

/// A preview of 4 mm² at 40× has fewer pixels. An analysis needs a second or two for these.
const SMALL_REGION_PIXELS_MAX: f64 = 1e8;

/// They are separate, because an installation may take minutes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuickLane {
    /// A built-in analysis of a small region.
    SmallRegion,
    /// The installation of a pipeline.
    Installation,
}

impl QuickLane {
    /// The number of lanes.
    pub const COUNT: usize = 2;

    /// The lane that a run may take, unless it is part of a batch.
    pub fn of(pipeline: &str, parameters: &Value) -> Option<Self> {
        if pipeline == INSTALL {
            return Some(Self::Installation);
        }
        let region = &parameters["region"];
        let polygons = match region["type"].as_str()? {
            "Polygon" => std::slice::from_ref(&region["coordinates"]),
            _ => region["coordinates"].as_array()?.as_slice(),
        };
        let pixels: f64 = polygons.iter().map(|rings| area_in(&rings[0])).sum();
        let is_built_in = BUILT_IN.iter().any(|(name, _)| *name == pipeline);
        if is_built_in && pixels <= SMALL_REGION_PIXELS_MAX { Some(Self::SmallRegion) } else { None }
    }
}

fn area_in(ring: &Value) -> f64 {
    let points = ring.as_array().map_or(&[][..], Vec::as_slice);
    let mut twice = 0.0;
    for (from, to) in points.iter().zip(points.iter().cycle().skip(1)) {
        let [x1, y1, x2, y2] = [&from[0], &from[1], &to[0], &to[1]].map(|at| at.as_f64().unwrap_or(0.0));
        twice += (x1 - x2) * (y1 + y2);
    }
    twice.abs() / 2.0
}
