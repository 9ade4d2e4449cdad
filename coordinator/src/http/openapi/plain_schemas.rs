//! Rewrites JSON Schemas into equivalent forms that generators of clients understand.
//!
//! `test_generated_clients.py` tries the result with openapi-python-client and openapi-typescript.

use schemars::{
    Schema,
    transform::{RecursiveTransform, Transform as _},
};
use serde_json::{Map, Value, json};

/// Lists the meanings of an `enum`'s values, in their order. Several generators know this extension.
pub(super) const MEANINGS: &str = "x-enum-descriptions";

/// Rewrites a schema and all that it contains.
pub(super) fn plain_schema(mut value: Value) -> Value {
    if let Ok(schema) = <&mut Schema>::try_from(&mut value) {
        RecursiveTransform(rewrite).transform(schema);
    }
    value
}

/// Rewrites the named schemas, and gives a name to each object among their alternatives.
pub(super) fn plain_definitions(definitions: &Map<String, Value>) -> Map<String, Value> {
    let mut all = Map::new();
    for (name, schema) in definitions {
        let mut schema = plain_schema(schema.clone());
        for alternative in schema.get_mut("oneOf").and_then(Value::as_array_mut).into_iter().flatten() {
            let Some(variant) = variant_name(alternative) else { continue };
            let own_name = format!("{name}{variant}");
            if !definitions.contains_key(&own_name) && !all.contains_key(&own_name) {
                let reference = json!({ "$ref": format!("#/components/schemas/{own_name}") });
                all.insert(own_name, std::mem::replace(alternative, reference));
            }
        }
        all.insert(name.clone(), schema);
    }
    all
}

/// `Slide` for an object with `"kind": "slide"`, and for one whose only field is `slide`.
fn variant_name(alternative: &Value) -> Option<String> {
    let fields = alternative["properties"].as_object()?;
    let tag = fields.values().find_map(|field| match field["enum"].as_array()?.as_slice() {
        [only] => only.as_str(),
        _ => None,
    });
    let name = match tag {
        Some(tag) => tag,
        None if fields.len() == 1 => fields.keys().next()?,
        None => return None,
    };
    let capitalised = |word: &str| {
        let mut letters = word.chars();
        letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect::<String>()
    };
    Some(name.split(['_', '-']).map(capitalised).collect())
}

fn rewrite(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else { return };
    // openapi-python-client refuses `const` in a header, and tries only the first one among alternatives.
    if let Some(only) = schema.remove("const") {
        schema.insert("enum".to_owned(), json!([only]));
    }
    merge_words(schema);
    move_defaults_into_texts(schema);
    describe_map(schema);
}

/// Makes one `enum` of alternatives that are all words.
fn merge_words(schema: &mut Map<String, Value>) {
    let Some(alternatives) = schema.get("oneOf").and_then(Value::as_array) else { return };
    let mut words = Vec::new();
    let mut meanings = Vec::new();
    for alternative in alternatives {
        let own = match (alternative.get("const"), alternative["enum"].as_array()) {
            (Some(only), _) => std::slice::from_ref(only),
            (None, Some(several)) => several.as_slice(),
            (None, None) => return,
        };
        for word in own {
            let Some(word) = word.as_str() else { return };
            words.push(word.to_owned());
            meanings.push(alternative["description"].as_str().unwrap_or_default().to_owned());
        }
    }
    schema.remove("oneOf");
    schema.insert("type".to_owned(), json!("string"));
    schema.insert("enum".to_owned(), json!(words));
    schema.insert(MEANINGS.to_owned(), json!(meanings));
}

/// openapi-typescript takes a field with a `default` for one that is always present, also in a request.
fn move_defaults_into_texts(schema: &mut Map<String, Value>) {
    let required = schema.get("required").and_then(Value::as_array).cloned().unwrap_or_default();
    for (name, field) in schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten() {
        let Some(default) = field.as_object_mut().and_then(|field| field.remove("default")) else { continue };
        if !default.is_null() && !required.iter().any(|required| required == name) {
            let text = format!("{} If absent: `{default}`.", field["description"].as_str().unwrap_or_default());
            field["description"] = json!(text.trim_start());
        }
    }
}

/// openapi-python-client silently drops the entries of a map that is described with `patternProperties`.
fn describe_map(schema: &mut Map<String, Value>) {
    if schema.contains_key("properties") || schema.get("additionalProperties") != Some(&Value::Bool(false)) {
        return;
    }
    let Some(patterns) = schema.get("patternProperties").and_then(Value::as_object) else { return };
    let mut patterns = patterns.clone().into_iter();
    let Some((pattern, values)) = patterns.next() else { return };
    if patterns.next().is_none() {
        schema.remove("patternProperties");
        schema.insert("propertyNames".to_owned(), json!({ "pattern": pattern }));
        schema.insert("additionalProperties".to_owned(), values);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_become_one_enum_with_their_meanings() {
        let states = json!({ "oneOf": [{ "enum": ["up", "down"] }, { "const": "gone", "description": "Removed." }] });
        let expected = json!({ "type": "string", "enum": ["up", "down", "gone"], MEANINGS: ["", "", "Removed."] });
        assert_eq!(plain_schema(json!({ "items": states })), json!({ "items": expected }));
    }

    #[test]
    fn a_default_moves_into_the_text_of_an_optional_field() {
        let field = json!({ "default": 1, "description": "A count." });
        let schema = json!({ "properties": { "default": field, "size": field }, "required": ["size"] });
        let expected = json!({
            "default": { "description": "A count. If absent: `1`." },
            "size": { "description": "A count." },
        });
        assert_eq!(plain_schema(schema)["properties"], expected);
    }

    #[test]
    fn a_map_keeps_the_pattern_of_its_keys() {
        let map = json!({ "patternProperties": { "^n-": { "type": "integer" } }, "additionalProperties": false });
        let expected = json!({ "propertyNames": { "pattern": "^n-" }, "additionalProperties": { "type": "integer" } });
        assert_eq!(plain_schema(map), expected);
    }

    #[test]
    fn objects_among_alternatives_get_free_names() {
        let tagged = json!({ "properties": { "kind": { "const": "slide" }, "barcode": {} } });
        let wrapped = json!({ "properties": { "any_of": {} } });
        let taken = json!({ "properties": { "note": {} } });
        let all = plain_definitions(&Map::from_iter([
            ("Item".to_owned(), json!({ "oneOf": [{ "const": "nothing" }, tagged, wrapped, taken] })),
            ("ItemNote".to_owned(), json!({ "type": "string" })),
        ]));
        let expected = json!([
            { "enum": ["nothing"] },
            { "$ref": "#/components/schemas/ItemSlide" },
            { "$ref": "#/components/schemas/ItemAnyOf" },
            taken,
        ]);
        assert_eq!(all["Item"]["oneOf"], expected);
        assert_eq!(all["ItemAnyOf"], wrapped);
        assert_eq!(all["ItemNote"], json!({ "type": "string" }));
    }
}
