//! Validates run parameters against a pipeline's JSON Schema.

use serde_json::Value;

/// Maximum number of errors reported.
const REPORTED_ERRORS_MAX: usize = 5;

/// Validates parameters against the schema.
///
/// # Errors
/// Returns a message that lists up to five invalid parameters with the reason for each.
pub fn validate(form: &Value, parameters: &Value) -> Result<(), String> {
    let schema = jsonschema::validator_for(form)
        .map_err(|error| format!("the pipeline's parameter schema is not valid JSON Schema: {error}"))?;
    let errors: Vec<_> =
        schema.iter_errors(parameters).take(REPORTED_ERRORS_MAX).map(|error| describe_error(&error)).collect();
    if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
}

fn describe_error(error: &jsonschema::ValidationError<'_>) -> String {
    let path = error.instance_path().to_string();
    let path = if path.is_empty() { "parameters".to_owned() } else { format!("parameters{path}") };
    format!("{path}: {error}").chars().filter(|char| !char.is_control()).take(300).collect()
}

/// Returns an error message if a package's parameter schema is invalid.
pub fn schema_error(form: &Value) -> Option<String> {
    jsonschema::validator_for(form).err().map(|error| format!("form.json is not valid JSON Schema: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn invalid_parameters_are_named() {
        let form = json!({
            "type": "object",
            "properties": { "threshold": { "type": "number", "minimum": 0 }, "genome": { "enum": ["hg38"] } },
            "required": ["threshold"],
            "additionalProperties": false,
        });
        assert!(validate(&form, &json!({ "threshold": 1.5, "genome": "hg38" })).is_ok());
        for (parameters, words) in [
            (json!({}), ["parameters", "threshold"]),
            (json!({ "threshold": -1 }), ["parameters/threshold", "-1"]),
            (json!({ "threshold": 1, "genome": "hg19" }), ["parameters/genome", "hg19"]),
            (json!({ "threshold": 1, "speed": 3 }), ["parameters", "speed"]),
        ] {
            let detail = validate(&form, &parameters).unwrap_err();
            assert!(words.iter().all(|word| detail.contains(word)), "{detail}");
        }
        assert!(schema_error(&form).is_none() && schema_error(&json!({ "type": 7 })).is_some());
        // Remote references are not fetched.
        assert!(schema_error(&json!({ "$ref": "http://127.0.0.1:1/x.json" })).is_some());
    }
}
