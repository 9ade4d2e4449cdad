//! Finds the shape at a place, and lists its measurements.

use super::{
    Bounds, Entry, Kind, Role, ShapeIndex,
    paths::{Position, STEPS_PER_PIXEL},
};
use crate::properties::{self, CLASS, COLOUR, IS_LOCKED, MEASUREMENTS, OBJECT_TYPE, Properties};
use microtome_proto::shapes::{ShapeDetails, ShapePlace};
use serde_json::Value;

const CORNERS_MAX: usize = 10_000;

type Pixels = [f64; 2];

impl ShapeIndex {
    /// Returns the smallest shape at the place, so that a cell within a region can be chosen.
    pub fn shape_at(&self, place: ShapePlace) -> Option<ShapeDetails> {
        let reach = i32::from(place.tolerance);
        let bounds = Bounds {
            left: place.x.saturating_sub(reach),
            top: place.y.saturating_sub(reach),
            right: place.x.saturating_add(reach),
            bottom: place.y.saturating_add(reach),
        };
        let at = [place.x, place.y].map(f64::from);
        let hits = self.touching(bounds).filter_map(|entry| {
            let distance = self.distance(entry, at);
            // A cell under the pointer comes before a smaller one beside it.
            let rank = f64::from(entry.bounds.longer_side()) + if distance > 0.0 { 64.0 + distance } else { 0.0 };
            (distance <= f64::from(reach)).then_some((rank, entry))
        });
        let (_, entry) = hits.min_by(|one, other| one.0.total_cmp(&other.0))?;
        let paths = self.paths_in_pixels(entry);
        let mut details = ShapeDetails::default();
        details.class = entry.class.into();
        if paths.iter().map(Vec::len).sum::<usize>() <= CORNERS_MAX {
            details.paths = paths;
        }
        if let Some(properties) = self.properties.get(entry.object).and_then(|text| serde_json::from_str(&text).ok()) {
            details.measurements = measurements_of(properties);
            details.has_all_measurements = true;
        }
        Some(details)
    }

    /// Rings are closed.
    fn paths_in_pixels(&self, entry: &Entry) -> Vec<Vec<Pixels>> {
        let in_pixels = |corner: &Position| corner.map(|steps| steps as f64 / STEPS_PER_PIXEL as f64);
        let repeated = usize::from(entry.kind == Kind::Area);
        self.paths_of(entry).iter().map(|path| path.iter().chain(&path[..repeated]).map(in_pixels).collect()).collect()
    }

    /// 0 within an area.
    fn distance(&self, entry: &Entry, at: Pixels) -> f64 {
        let mut paths = self.paths_in_pixels(entry);
        if entry.role == Role::CellWithNucleus {
            paths.truncate(1);
        }
        let edges = paths.iter().flat_map(|path| path.iter().zip(path[..1].iter().chain(path)));
        if entry.kind == Kind::Area
            && edges.clone().filter(|(from, to)| passes_right_of(**from, **to, at)).count() % 2 == 1
        {
            return 0.0;
        }
        edges.map(|(from, to)| distance_to_edge(*from, *to, at)).fold(f64::MAX, f64::min)
    }
}

fn passes_right_of(from: Pixels, to: Pixels, [x, y]: Pixels) -> bool {
    (from[1] > y) != (to[1] > y) && x < from[0] + (y - from[1]) / (to[1] - from[1]) * (to[0] - from[0])
}

fn distance_to_edge(from: Pixels, to: Pixels, [x, y]: Pixels) -> f64 {
    let across = to[0] - from[0];
    let down = to[1] - from[1];
    let squared_len = (across * across + down * down).max(f64::MIN_POSITIVE);
    let along = (((x - from[0]) * across + (y - from[1]) * down) / squared_len).clamp(0.0, 1.0);
    (from[0] + along * across - x).hypot(from[1] + along * down - y)
}

/// Scripts often write measurements as properties of their own, and QuPath once wrote them as a list.
fn measurements_of(mut properties: Properties) -> Vec<[String; 2]> {
    properties::normalise(&mut properties);
    let measurements: Vec<(String, Value)> = match properties.remove(MEASUREMENTS) {
        Some(Value::Object(by_name)) => by_name.into_iter().collect(),
        Some(Value::Array(list)) => list.iter().map(|item| (text_of(&item["name"]), item["value"].clone())).collect(),
        _ => Vec::new(),
    };
    properties.retain(|key, value| {
        ![CLASS, COLOUR, OBJECT_TYPE, IS_LOCKED].contains(&key.as_str()) && !value.is_object() && !value.is_array()
    });
    properties.into_iter().chain(measurements).map(|(name, value)| [name, text_of(&value)]).collect()
}

fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
