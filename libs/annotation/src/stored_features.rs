//! Gives out stored features with valid shapes. The API stores a feature as it is sent, also with crossing outlines.

use crate::{
    collector::has_cells_to_separate,
    feature::NUCLEUS,
    geometry::{Geometry, PLANE, Shape},
    properties::CLASS,
};
use serde_json::{Map, Value, json};

/// Replaces each invalid shape by the area that it means.
pub fn repair_stored(feature: &mut Map<String, Value>) {
    change_shapes(feature, &repair);
}

/// Like [`repair_stored`], but keeps touching cells apart, and adds `offset` to all coordinates.
pub fn prepare_for_export(feature: &mut Map<String, Value>, offset: [i64; 2]) {
    change_shapes(feature, &|shape| {
        shape.shift(offset);
        (!has_cells_to_separate(shape) && repair(shape)) || offset != [0; 2]
    });
}

/// What can be a part of the region of a class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClassMember {
    /// An outline.
    Drawn,
    /// A square that a classifier has judged.
    Tile,
}

/// Empty if it has none. QuPath's derived classes are written like `Tumor: Positive`.
pub(crate) fn class_of(feature: &Value) -> String {
    let class = &feature["properties"][CLASS];
    let derived: Vec<_> = class["names"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    class["name"].as_str().map_or_else(|| derived.join(": "), str::to_owned)
}

/// `None` unless a feature has an area and this class, in any letter case. Cells and other detections do not count.
pub fn member_of_class(feature: &Value, class: &str) -> Option<ClassMember> {
    let properties = &feature["properties"];
    let name = class_of(feature);
    let has_area =
        matches!(feature["geometry"]["type"].as_str(), Some("Polygon" | "MultiPolygon" | "GeometryCollection"));
    if !has_area || name.trim().to_lowercase() != class.trim().to_lowercase() {
        return None;
    }
    match properties["objectType"].as_str() {
        Some("cell" | "detection") => None,
        Some("tile") => Some(ClassMember::Tile),
        _ => Some(ClassMember::Drawn),
    }
}

/// Returns all areas of a feature's geometry as one `Polygon` or `MultiPolygon`.
pub fn region_of(feature: &Value) -> Option<Value> {
    let (mut unread, mut polygons, mut plane) = (vec![&feature["geometry"]], Vec::new(), None);
    while let Some(json) = unread.pop() {
        plane = plane.or(json.get(PLANE));
        match json["geometries"].as_array() {
            Some(parts) => unread.extend(parts),
            None => polygons.extend_from_slice(Geometry::from_json(json).ok()?.shape.polygons()),
        }
    }
    let mut region = Geometry::from(Shape::of_polygons(polygons));
    region.other_members.extend(plane.map(|plane| (PLANE.to_owned(), plane.clone())));
    repair(&mut region.shape);
    (region.shape.point_count() > 0).then(|| json!(region))
}

/// Leaves a shape that cannot be repaired, or of which nothing would remain.
fn repair(shape: &mut Shape) -> bool {
    let mut valid = shape.clone();
    let is_repaired = matches!(valid.repair(), Ok(Some(_))) && valid.point_count() > 0;
    if is_repaired {
        *shape = valid;
    }
    is_repaired
}

/// `change` returns whether it has changed the shape.
fn change_shapes(feature: &mut Map<String, Value>, change: &dyn Fn(&mut Shape) -> bool) {
    for (key, value) in feature {
        if key == "geometry" || key == NUCLEUS {
            change_geometry(value, change);
        } else if key == "properties"
            && let Some(Value::Array(children)) = value.get_mut("childObjects")
        {
            children.iter_mut().filter_map(Value::as_object_mut).for_each(|child| change_shapes(child, change));
        }
    }
}

fn change_geometry(json: &mut Value, change: &dyn Fn(&mut Shape) -> bool) {
    if let Some(Value::Array(parts)) = json.get_mut("geometries") {
        parts.iter_mut().for_each(|part| change_geometry(part, change));
    } else if let Ok(mut geometry) = Geometry::from_json(json)
        && change(&mut geometry.shape)
    {
        *json = json!(geometry);
    }
}
