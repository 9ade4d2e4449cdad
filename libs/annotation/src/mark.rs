//! Measures what a person has drawn.

use crate::{
    geometry::{Extent, Geometry, Point, Shape},
    stored_features::class_of,
};
use serde_json::Value;

/// An annotation that is no cell, tile or other detection.
#[derive(Debug)]
pub struct Mark {
    /// Its name, if it has one.
    pub name: Option<String>,
    /// Its class, if it has one.
    pub class: Option<String>,
    /// Its comment, if it has one.
    pub comment: Option<String>,
    /// All its areas as one valid shape, and then its lines and points.
    shapes: Vec<Shape>,
}

/// Each is `None` if the mark has no such part.
#[derive(Debug, Default, PartialEq)]
pub struct MarkSize {
    /// Without its holes.
    pub area: Option<f64>,
    /// With that of its holes.
    pub perimeter: Option<f64>,
    /// Of its lines.
    pub length: Option<f64>,
}

impl Mark {
    /// Returns `None` for a detection.
    pub fn of(feature: &Value) -> Option<Self> {
        let properties = &feature["properties"];
        if matches!(properties["objectType"].as_str(), Some("cell" | "detection" | "tile")) {
            return None;
        }
        let mut unread = vec![&feature["geometry"]];
        let mut polygons = Vec::new();
        let mut others = Vec::new();
        while let Some(json) = unread.pop() {
            if let Some(parts) = json["geometries"].as_array() {
                unread.extend(parts);
            } else if let Ok(Geometry { shape, .. }) = Geometry::from_json(json) {
                polygons.extend_from_slice(shape.polygons());
                others.extend(Some(shape).filter(|shape| shape.dimensions() < 2));
            }
        }
        let mut area = Shape::of_polygons(polygons);
        // The area of outlines that cannot be untangled is unknown.
        let mut shapes = if area.repair().is_ok() { vec![area] } else { Vec::new() };
        shapes.extend(others);
        shapes.retain(|shape| shape.point_count() > 0);
        let name = properties["name"].as_str().map(str::to_owned);
        let comment = properties["metadata"]["ANNOTATION_DESCRIPTION"].as_str().map(str::to_owned);
        Some(Self { name, comment, class: Some(class_of(feature)).filter(|class| !class.is_empty()), shapes })
    }

    /// `area`, `line` or `point`.
    pub fn kind(&self) -> Option<&'static str> {
        let dimensions = self.shapes.iter().map(Shape::dimensions).max()?;
        Some(["point", "line", "area"][usize::from(dimensions)])
    }

    /// The number of its single points.
    pub fn points(&self) -> Option<usize> {
        self.with_dimensions(0).map(Shape::point_count).reduce(|one, other| one + other)
    }

    /// The centre of the upright rectangle around it.
    pub fn centre(&self) -> Option<Point> {
        if self.shapes.is_empty() {
            return None;
        }
        Some(Extent::around(self.shapes.iter().flat_map(Shape::paths).flatten()).centre())
    }

    /// Takes the width and the height of a pixel.
    pub fn size(&self, (across, down): (f64, f64)) -> MarkSize {
        let length = |shape: &Shape| -> f64 {
            let edges = shape.paths().into_iter().flat_map(|path| path.windows(2));
            edges.map(|edge| ((edge[1].x - edge[0].x) * across).hypot((edge[1].y - edge[0].y) * down)).sum()
        };
        MarkSize {
            area: total(self.with_dimensions(2).map(|shape| area_of(shape) * across * down)),
            perimeter: total(self.with_dimensions(2).map(length)),
            length: total(self.with_dimensions(1).map(length)),
        }
    }

    fn with_dimensions(&self, dimensions: u8) -> impl Iterator<Item = &Shape> {
        self.shapes.iter().filter(move |shape| shape.dimensions() == dimensions)
    }
}

fn total(parts: impl Iterator<Item = f64>) -> Option<f64> {
    let sum = parts.reduce(|one, other| one + other)?;
    Some((sum * 1e3).round() / 1e3)
}

fn area_of(shape: &Shape) -> f64 {
    let mut area = 0.0;
    for (position, ring) in shape.polygons().iter().flat_map(|polygon| polygon.iter().enumerate()) {
        let doubled: f64 = ring.windows(2).map(|edge| (edge[0].x - edge[1].x) * (edge[0].y + edge[1].y)).sum();
        area += if position == 0 { doubled.abs() / 2.0 } else { -doubled.abs() / 2.0 };
    }
    area
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn mark(kind: &str, coordinates: &Value) -> Mark {
        Mark::of(&json!({ "geometry": { "type": kind, "coordinates": coordinates } })).unwrap()
    }

    #[test]
    fn sizes_follow_the_pixel_in_each_direction() {
        let frame =
            json!([[[0, 0], [40, 0], [40, 20], [0, 20], [0, 0]], [[10, 5], [20, 5], [20, 15], [10, 15], [10, 5]]]);
        let size = mark("Polygon", &frame).size((0.5, 2.0));
        assert_eq!(size, MarkSize { area: Some(700.0), perimeter: Some(170.0), length: None });
        let line = mark("LineString", &json!([[0, 0], [6, 2]]));
        assert_eq!((line.kind(), line.size((0.5, 2.0)).length), (Some("line"), Some(5.0)));
        assert_eq!(mark("MultiPoint", &json!([[0, 0], [6, 2]])).points(), Some(2));
    }

    #[test]
    fn both_halves_of_a_crossed_outline_count() {
        let crossed = mark("Polygon", &json!([[[0, 0], [10, 10], [10, 0], [0, 10], [0, 0]]]));
        assert_eq!(crossed.size((1.0, 1.0)).area, Some(50.0));
        assert!(Mark::of(&json!({ "properties": { "objectType": "cell" } })).is_none());
    }
}
