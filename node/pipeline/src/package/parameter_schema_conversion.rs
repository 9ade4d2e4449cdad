//! Converts parameter schemas from JSON Schema draft 03, which Pirus packages use, to draft 07.

use serde_json::{Map, Value, json};

/// Keywords that map property names to schemas.
const BY_NAME: &[&str] = &["properties", "patternProperties", "definitions"];
/// Keywords whose value may be a schema or a list of schemas.
const SUBSCHEMA_KEYWORDS: &[&str] =
    &["items", "additionalItems", "additionalProperties", "extends", "allOf", "anyOf", "oneOf", "not"];
const TARGET_DRAFT: &str = "http://json-schema.org/draft-07/schema#";
/// Pirus placeholders for generated lists, and the equivalent `enumFrom` values.
const PLACEHOLDERS: &[(&str, &str)] = &[("__PIRUS_INPUT_FILES__", "inputs"), ("__PIRUS_DB_", "databases")];

/// Converts a draft 03 schema, in which `required` is a flag on each property. Returns other schemas unchanged.
///
/// # Errors
/// Returns a message that names the property that cannot be converted.
pub(super) fn convert(form: Value) -> Result<Value, String> {
    let declares_draft_03 = form["$schema"].as_str().is_some_and(|draft| draft.contains("draft-03"));
    if !declares_draft_03 && !is_draft_03(&form) {
        return Ok(form);
    }
    let (mut form, _) = schema(form, "")?;
    if let Some(form) = form.as_object_mut() {
        form.insert("$schema".to_owned(), json!(TARGET_DRAFT));
    }
    Ok(form)
}

/// Whether `required` appears anywhere as a boolean.
fn is_draft_03(form: &Value) -> bool {
    let Value::Object(schema) = form else { return false };
    schema.get("required").is_some_and(Value::is_boolean)
        || BY_NAME.iter().filter_map(|key| schema.get(*key)?.as_object()).any(|named| named.values().any(is_draft_03))
        || SUBSCHEMA_KEYWORDS.iter().filter_map(|key| schema.get(*key)).any(|within| match within {
            Value::Array(all) => all.iter().any(is_draft_03),
            one => is_draft_03(one),
        })
}

/// Converts the schema of the property `name`. Also returns whether the property is required.
fn schema(old: Value, name: &str) -> Result<(Value, bool), String> {
    let Value::Object(old) = old else { return Ok((old, false)) };
    let refuse = |key: &str, reason: &str| {
        let place = if name.is_empty() { "the parameter schema".to_owned() } else { format!("the property '{name}'") };
        Err(format!("{place}: '{key}' {reason}"))
    };
    let (mut new, mut is_required) = (Map::new(), false);
    let mut required: Vec<Value> = Vec::new();
    let mut all_of: Vec<Value> = Vec::new();
    let is_true = |key: &str| old.get(key) == Some(&Value::Bool(true));
    for (key, value) in &old {
        let value = value.clone();
        match (key.as_str(), value) {
            ("required", Value::Bool(is)) => is_required = is,
            ("required", Value::Array(names)) => required.extend(names),
            ("required", _) => return refuse(key, "must be true or false"),
            ("$schema" | "id", Value::String(_)) => {}
            ("type", Value::String(any)) if any == "any" => {}
            ("type", Value::Array(types)) if types.iter().any(|one| one == "any") => {}
            ("type", Value::Array(types)) if types.iter().any(Value::is_object) => {
                new.insert("anyOf".to_owned(), types_of(types, name)?);
            }
            ("disallow", types) => {
                let types = if let Value::Array(types) = types { types } else { vec![types] };
                new.insert("not".to_owned(), json!({ "anyOf": types_of(types, name)? }));
            }
            ("extends", Value::Array(others)) => {
                for other in others {
                    all_of.push(schema(other, name)?.0);
                }
            }
            ("extends", other) => all_of.push(schema(other, name)?.0),
            ("divisibleBy", by) => drop(new.insert("multipleOf".to_owned(), by)),
            ("exclusiveMinimum" | "exclusiveMaximum", Value::Bool(is)) => {
                let bound = key.replace("exclusiveM", "m");
                match old.get(&bound) {
                    Some(value) if is => drop(new.insert(key.clone(), value.clone())),
                    None if is => return refuse(key, &format!("needs '{bound}'")),
                    _ => {}
                }
            }
            ("minimum", _) if is_true("exclusiveMinimum") => {}
            ("maximum", _) if is_true("exclusiveMaximum") => {}
            ("enum", Value::String(list)) => match PLACEHOLDERS.iter().find(|(start, _)| list.starts_with(start)) {
                Some((_, from)) => drop(new.insert("enumFrom".to_owned(), json!(from))),
                None => return refuse(key, &format!("is '{}', but must be a list of values", list.escape_debug())),
            },
            ("dependencies", Value::Object(dependencies)) => {
                let mut all = Map::new();
                for (of, needs) in dependencies {
                    let needs = if needs.is_string() { json!([needs]) } else { schema(needs, &of)?.0 };
                    all.insert(of, needs);
                }
                new.insert(key.clone(), Value::Object(all));
            }
            (by_name, Value::Object(named)) if BY_NAME.contains(&by_name) => {
                let mut all = Map::new();
                for (property, described) in named {
                    let (described, is_required) = schema(described, &property)?;
                    if is_required && by_name == "properties" {
                        required.push(json!(property));
                    }
                    all.insert(property, described);
                }
                new.insert(key.clone(), Value::Object(all));
            }
            (within, Value::Array(schemas)) if SUBSCHEMA_KEYWORDS.contains(&within) => {
                let schemas: Result<Vec<_>, _> = schemas.into_iter().map(|one| schema(one, name)).collect();
                new.insert(key.clone(), schemas?.into_iter().map(|(one, _)| one).collect());
            }
            (within, one) if SUBSCHEMA_KEYWORDS.contains(&within) => {
                drop(new.insert(key.clone(), schema(one, name)?.0));
            }
            (_, value) => drop(new.insert(key.clone(), value)),
        }
    }
    if !required.is_empty() {
        new.insert("required".to_owned(), Value::Array(required));
    }
    if !all_of.is_empty() {
        new.insert("allOf".to_owned(), Value::Array(all_of));
    }
    Ok((Value::Object(new), is_required))
}

/// Converts a mixed list of type names and schemas to a list of schemas.
fn types_of(types: Vec<Value>, name: &str) -> Result<Value, String> {
    let one = |one: Value| match one {
        Value::String(any) if any == "any" => Ok(json!({})),
        Value::String(named) => Ok(json!({ "type": named })),
        other => schema(other, name).map(|(other, _)| other),
    };
    types.into_iter().map(one).collect::<Result<Vec<_>, _>>().map(Value::Array)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses the example schema from Pirus, without its descriptions.
    #[test]
    fn a_pirus_schema_is_converted_to_draft_07() {
        let old = json!({
            "$schema": "http://json-schema.org/draft-03/schema#",
            "type": "object",
            "properties": {
                "file1": { "type": "string", "enum": "__PIRUS_INPUT_FILES__", "required": true },
                "ref": { "type": "string", "enum": "__PIRUS_DB_ALL__", "required": false },
                "confirm": { "type": "boolean", "default": true },
                "duration": { "type": "integer", "required": true, "minimum": 0, "exclusiveMinimum": true, "divisibleBy": 5 },
            },
        });
        let new = json!({
            "$schema": TARGET_DRAFT,
            "type": "object",
            "properties": {
                "file1": { "type": "string", "enumFrom": "inputs" },
                "ref": { "type": "string", "enumFrom": "databases" },
                "confirm": { "type": "boolean", "default": true },
                "duration": { "type": "integer", "exclusiveMinimum": 0, "multipleOf": 5 },
            },
            "required": ["duration", "file1"],
        });
        let mut actual = convert(old).unwrap();
        actual["required"].as_array_mut().unwrap().sort_by_key(ToString::to_string);
        assert_eq!(actual, new);
        assert_eq!(convert(new.clone()).unwrap(), new, "a draft 07 schema is unchanged");
    }

    #[test]
    fn nested_required_flags_are_detected_without_a_declared_draft() {
        let old = json!({ "properties": {
            "stain": { "type": "object", "properties": { "name": { "type": "any", "required": true } } },
            "required": { "type": ["string", { "type": "array", "items": { "type": "string", "required": true } }] },
        } });
        let new = convert(old).unwrap();
        assert_eq!(
            new["properties"]["stain"],
            json!({
                "type": "object", "properties": { "name": {} }, "required": ["name"],
            })
        );
        assert_eq!(
            new["properties"]["required"],
            json!({
                "anyOf": [{ "type": "string" }, { "type": "array", "items": { "type": "string" } }],
            })
        );
        assert!(new["required"].is_null());
    }

    #[test]
    fn a_conversion_error_names_the_property() {
        let of = |property: Value| {
            convert(json!({ "properties": { "threshold": property, "other": { "required": true } } })).unwrap_err()
        };
        for (property, words) in [
            (json!({ "required": "yes" }), "'required' must be true or false"),
            (json!({ "exclusiveMaximum": true }), "needs 'maximum'"),
            (json!({ "enum": "__OTHER__" }), "'__OTHER__'"),
        ] {
            let rejection = of(property);
            assert!(rejection.contains("'threshold'") && rejection.contains(words), "{rejection}");
        }
    }
}
