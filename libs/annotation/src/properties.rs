//! Brings names, classes and colours into the form that QuPath writes since version 0.4.

use crate::formats::json_objects;
use serde_json::{Map, Value, json};

pub(crate) type Properties = Map<String, Value>;

pub(crate) const NAME: &str = "name";
pub(crate) const CLASS: &str = "classification";
pub(crate) const COLOUR: &str = "color";
pub(crate) const OBJECT_TYPE: &str = "objectType";
pub(crate) const MEASUREMENTS: &str = "measurements";
pub(crate) const METADATA: &str = "metadata";
pub(crate) const IS_LOCKED: &str = "isLocked";

/// QuPath 0.2 wrote an object's type as its id.
pub(crate) fn type_of_old_id(id: &str) -> Option<&'static str> {
    Some(match id {
        "PathAnnotationObject" => "annotation",
        "PathDetectionObject" => "detection",
        "PathCellObject" => "cell",
        "PathTileObject" => "tile",
        "TMACoreObject" => "tmaCore",
        "PathRootObject" => "root",
        _ => return None,
    })
}

pub(crate) fn normalise(properties: &mut Properties) {
    // A table has every column in every row.
    properties.retain(|key, value| {
        !value.is_null()
            || ![NAME, CLASS, COLOUR, OBJECT_TYPE, MEASUREMENTS, METADATA, IS_LOCKED].contains(&key.as_str())
    });
    rename(properties, "object_type", OBJECT_TYPE);
    normalise_colour(properties);
    for (key, value) in properties.iter_mut() {
        if [CLASS, MEASUREMENTS, METADATA].contains(&key.as_str())
            && let Some(nested) = nested_in_text(value)
        {
            *value = nested;
        }
        match (key.as_str(), &mut *value) {
            (NAME, Value::Number(number)) => *value = number.to_string().into(),
            (IS_LOCKED, Value::Number(number)) => *value = (number.as_f64() != Some(0.0)).into(),
            (IS_LOCKED, Value::String(text)) => *value = text.eq_ignore_ascii_case("true").into(),
            (CLASS, Value::Object(class)) => normalise_colour(class),
            (CLASS, Value::String(name)) => *value = json!({ NAME: name }),
            (CLASS, Value::Number(number)) => *value = json!({ NAME: number.to_string() }),
            (CLASS, Value::Array(names)) => *value = json!({ "names": names }),
            _ => {}
        }
    }
}

fn rename(members: &mut Properties, old: &str, new: &str) {
    if let Some(value) = members.remove(old).filter(|value| !value.is_null()) {
        members.entry(new).or_insert(value);
    }
}

fn normalise_colour(members: &mut Properties) {
    rename(members, "colorRGB", COLOUR);
    if let Some(value) = members.get_mut(COLOUR) {
        let packed = value.as_f64().map(|number| unpack_colour(number as i64));
        if let Some(colour) = packed.or_else(|| colour_of_text(value.as_str()?)) {
            *value = json!(colour);
        }
    }
}

/// Reads `0xRRGGBB`.
pub(crate) fn unpack_colour(packed: i64) -> [u8; 3] {
    let [.., red, green, blue] = packed.to_be_bytes();
    [red, green, blue]
}

/// Reads `#RRGGBB`, or three numbers as Python and numpy print them.
pub(crate) fn colour_of_text(text: &str) -> Option<[u8; 3]> {
    if let Some(digits) = text.strip_prefix('#') {
        return i64::from_str_radix(digits, 16).ok().filter(|_| digits.len() == 6).map(unpack_colour);
    }
    let numbers = text.split(['[', ']', '(', ')', ',', ' ']).filter(|part| !part.is_empty());
    numbers.map(|number| number.parse().ok()).collect::<Option<Vec<u8>>>()?.try_into().ok()
}

/// geopandas may write an object or a list as text, in JSON or as Python prints it.
pub(crate) fn nested_in_text(value: &Value) -> Option<Value> {
    let text = value.as_str().filter(|text| text.starts_with(['{', '[']))?;
    json_objects::parse_value(text).or_else(|| json_objects::parse_value(&python_to_json(text)))
}

fn python_to_json(text: &str) -> String {
    const WORDS: [(&str, &str); 5] =
        [("True", "true"), ("False", "false"), ("None", "null"), ("nan", "NaN"), ("inf", "Infinity")];
    let (mut json, mut quote, mut rest) = (String::new(), None, text);
    while let Some(next) = rest.chars().next() {
        let same = &rest[..next.len_utf8()];
        let (old, new) = match (quote, next) {
            (None, '\'' | '"') => {
                quote = Some(next);
                (same, "\"")
            }
            (Some(open), _) if open == next => {
                quote = None;
                (same, "\"")
            }
            _ => {
                let table: &[_] = if quote.is_some() {
                    &[("\\\\", "\\\\"), ("\\'", "'"), ("\\x", "\\u00"), ("\"", "\\\"")]
                } else {
                    &WORDS
                };
                table.iter().copied().find(|(old, _)| rest.starts_with(old)).unwrap_or((same, same))
            }
        };
        json.push_str(new);
        rest = &rest[old.len()..];
    }
    json
}
