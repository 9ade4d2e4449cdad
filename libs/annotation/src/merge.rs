//! Compares an imported annotation with a stored one, allowing for what QuPath and geopandas do to an export.

use crate::{
    area::Area,
    feature::Feature,
    geometry::{Geometry, PLANE, Point},
    properties::{CLASS, COLOUR, IS_LOCKED, MEASUREMENTS, NAME, OBJECT_TYPE, Properties, nested_in_text},
};
use serde_json::Value;

/// In pixels. QuPath rounds to two decimals.
pub(crate) const TOLERANCE: f64 = 0.011;
/// QuPath draws an ellipse anew from its extent.
const ELLIPSE_TOLERANCE: f64 = 0.1;
/// QuPath keeps measurements in 32 bits.
const NUMBER_TOLERANCE: f64 = f32::EPSILON as f64;
/// Both programs keep these, so somebody has removed one that is missing.
const SURVIVING: [&str; 5] = [NAME, CLASS, COLOUR, MEASUREMENTS, IS_LOCKED];
const CLASS_COLOUR: &str = "classification.color";

/// Returns the imported annotation with what it has lost on its way, or `None` if that is the stored one.
pub(crate) fn changed(mut new: Feature, stored: &Feature, may_replace: bool) -> Option<Feature> {
    let has_same_shape = is_same_shape(&new.geometry, &stored.geometry);
    let plane = new.geometry.other_members.remove(PLANE).or_else(|| stored.geometry.other_members.get(PLANE).cloned());
    if has_same_shape {
        new.geometry = stored.geometry.clone();
    }
    new.geometry.other_members.extend(plane.map(|plane| (PLANE.to_owned(), plane)));
    let fits = |nucleus: &Geometry| has_same_shape || new.geometry.shape.extent().contains(&nucleus.shape.extent());
    new.nucleus = new.nucleus.or_else(|| stored.nucleus.clone().filter(fits));
    for (key, value) in &stored.properties {
        if new.properties.get(key).map_or(!SURVIVING.contains(&key.as_str()), |given| is_same_value(given, value)) {
            new.properties.insert(key.clone(), value.clone());
        }
    }
    new.properties.retain(|key, value| !value.is_null() || stored.properties.get(key) == Some(value));
    new.other_members = stored.other_members.clone().into_iter().chain(new.other_members).collect();
    new.id.clone_from(&stored.id);

    let [mut given, kept] = [&new, stored].map(comparable);
    // QuPath gives every class a colour, which is no reason to refuse a file.
    if !may_replace && !kept.contains_key(CLASS_COLOUR) {
        given.remove(CLASS_COLOUR);
    }
    let has_same_nucleus = match (&new.nucleus, &stored.nucleus) {
        (Some(one), Some(other)) => is_same_shape(one, other),
        (one, other) => one.is_none() && other.is_none(),
    };
    let is_same = has_same_shape
        && has_same_nucleus
        && new.geometry.plane() == stored.geometry.plane()
        && new.other_members == stored.other_members
        && is_same_value(&given.into(), &kept.into());
    (!is_same).then_some(new)
}

/// Whether an annotation with an unknown id is a stored one that has lost its id.
pub(crate) fn is_same_annotation(new: &Feature, stored: &Feature) -> bool {
    let [given, kept] = [new, stored].map(comparable);
    // No plane is QuPath's first one, but geopandas drops the plane with the id.
    let plane = new.geometry.plane().or(stored.geometry.plane().filter(|_| new.is_anonymous));
    [NAME, CLASS, OBJECT_TYPE].iter().all(|key| given.get(*key) == kept.get(*key))
        && given
            .iter()
            .all(|(key, value)| key == CLASS_COLOUR || kept.get(key).is_none_or(|kept| is_same_value(value, kept)))
        && plane.unwrap_or_default() == stored.geometry.plane().unwrap_or_default()
        && is_same_shape(&new.geometry, &stored.geometry)
}

/// The properties without defaults, and with one spelling of classes and measurements.
fn comparable(feature: &Feature) -> Properties {
    let mut properties = feature.properties.clone();
    if let Some(class) = properties.remove(CLASS) {
        let names = class["names"]
            .as_array()
            .map(|names| names.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(": "));
        properties.insert(CLASS.to_owned(), names.map_or_else(|| class[NAME].clone(), Value::from));
        properties.insert(CLASS_COLOUR.to_owned(), class[COLOUR].clone());
    }
    if let Some(Value::Array(list)) = properties.get(MEASUREMENTS)
        && let Some(by_name) = list.iter().map(|item| Some((item[NAME].as_str()?, item["value"].clone()))).collect()
    {
        properties.insert(MEASUREMENTS.to_owned(), by_name);
    }
    properties.retain(|key, value| match key.as_str() {
        OBJECT_TYPE => *value != "annotation",
        IS_LOCKED => *value != false,
        _ => !value.is_null() && *value != "" && !value.as_object().is_some_and(Properties::is_empty),
    });
    properties
}

fn is_same_value(given: &Value, stored: &Value) -> bool {
    match (given, stored) {
        (Value::Number(one), Value::Number(other)) if one.is_f64() || other.is_f64() => {
            let [one, other] = [one, other].map(|number| number.as_f64().unwrap_or_default());
            one == other || (other.fract() != 0.0 && (one - other).abs() <= NUMBER_TOLERANCE * other.abs())
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_same_value(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.keys().chain(other.keys()).all(|key| is_same_value(&given[key], &stored[key]))
        }
        // A column with gaps or mixed values changes its type.
        (Value::Number(number), Value::Bool(flag)) => number.as_f64() == Some(f64::from(*flag)),
        (Value::String(text), Value::Bool(_) | Value::Number(_)) => text.eq_ignore_ascii_case(&stored.to_string()),
        (Value::String(_), Value::Array(_) | Value::Object(_)) => {
            nested_in_text(given).is_some_and(|given| is_same_value(&given, stored))
        }
        _ => given == stored,
    }
}

fn is_same_shape(one: &Geometry, other: &Geometry) -> bool {
    let are_ellipses = one.is_ellipse() && other.is_ellipse();
    let (one, other, tolerance) = (&one.shape, &other.shape, if are_ellipses { ELLIPSE_TOLERANCE } else { TOLERANCE });
    let are_near = |one: &[Point], other: &[Point]| {
        one.len() == other.len() && one.iter().zip(other).all(|(one, other)| one.is_near(other, tolerance))
    };
    // A ring may start at another corner, or run the other way.
    let have_same_area = || Area::of(one.polygons())?.is_near(&Area::of(other.polygons())?, tolerance);
    one.dimensions() == other.dimensions()
        && are_near(&one.extent().ring(), &other.extent().ring())
        && (are_ellipses
            || are_near(&one.paths().concat(), &other.paths().concat())
            || (one.dimensions() == 2 && have_same_area().unwrap_or(false)))
}
