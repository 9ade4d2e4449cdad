//! Renders JSON Schemas as short HTML descriptions.

use super::plain_schemas::MEANINGS;
use serde_json::{Map, Value};
use std::{
    borrow::Cow,
    fmt::{self, Write as _},
};

/// Renders every named schema with its fields.
pub(super) fn render(out: &mut String, schemas: &Map<String, Value>) -> fmt::Result {
    for (name, schema) in schemas {
        write!(out, "<section class=\"entry\" id=\"form-{name}\"><code>{name}</code>")?;
        if let Some(text) = schema.get("description").and_then(Value::as_str) {
            write!(out, " <span class=\"muted\">{}</span>", inline_html(text))?;
        }
        match schema.get("properties").and_then(Value::as_object) {
            Some(fields) => table(out, schema, fields)?,
            None if schema.get(MEANINGS).is_some() => meanings(out, schema)?,
            None => write!(out, "<p>{}</p>", kind(schema))?,
        }
        out.write_str("</section>")?;
    }
    Ok(())
}

fn meanings(out: &mut String, schema: &Value) -> fmt::Result {
    let list = |name: &str| schema[name].as_array().into_iter().flatten().map(plain);
    out.write_str("<table><tr><th>Value</th><th></th></tr>")?;
    for (value, meaning) in list("enum").zip(list(MEANINGS)) {
        write!(out, "<tr><td><code>{}</code></td><td>{}</td></tr>", escaped(&value), inline_html(&meaning))?;
    }
    out.write_str("</table>")
}

fn table(out: &mut String, schema: &Value, fields: &Map<String, Value>) -> fmt::Result {
    let required = schema.get("required").and_then(Value::as_array);
    out.write_str("<table><tr><th>Field</th><th>Type</th><th></th></tr>")?;
    for (name, field) in fields {
        let is_required = required.is_some_and(|names| names.iter().any(|required| required == name));
        let optional = if is_required { "" } else { " <span class=\"muted\">(optional)</span>" };
        let text = field.get("description").and_then(Value::as_str).unwrap_or_default();
        let name = escaped(name);
        write!(
            out,
            "<tr><td><code>{name}</code></td><td>{}</td><td>{}{optional}</td></tr>",
            kind(field),
            inline_html(text)
        )?;
    }
    out.write_str("</table>")
}

/// Summarises a schema in HTML. Named schemas become links.
pub(super) fn kind(schema: &Value) -> String {
    let text = |name: &str| schema.get(name).map(|value| escaped(&plain(value)).into_owned());
    if let Some(name) = schema.get("$ref").and_then(Value::as_str).and_then(|path| path.rsplit('/').next()) {
        return format!("<a href=\"#form-{name}\">{name}</a>");
    }
    if let Some(values) = schema.get("enum").and_then(Value::as_array) {
        return values.iter().map(|value| escaped(&plain(value)).into_owned()).collect::<Vec<_>>().join(", ");
    }
    if schema["format"] == "binary" {
        return "bytes".to_owned();
    }
    if let Some(choices) = schema.get("anyOf").or(schema.get("oneOf")).and_then(Value::as_array) {
        let summaries = choices.iter().filter(|choice| choice["type"] != "null").map(kind);
        return summaries.collect::<Vec<_>>().join(", ");
    }
    if let Some(items) = schema.get("items") {
        return format!("list of {}", kind(items));
    }
    let name = match schema.get("type") {
        Some(Value::Array(types)) => types.iter().find(|name| **name != "null").map(plain).unwrap_or_default(),
        Some(name) => plain(name),
        None => "anything".to_owned(),
    };
    match (text("minimum"), text("maximum"), text("pattern"), text("format")) {
        (Some(from), Some(to), ..) => format!("{name}, {from} to {to}"),
        (Some(from), None, ..) => format!("{name} from {from}"),
        (None, Some(to), ..) => format!("{name} to {to}"),
        (.., Some(pattern), _) => format!("{name}, <code>{pattern}</code>"),
        (.., Some(format)) if name == "string" => format!("{name}, {format}"),
        _ => name,
    }
}

/// Formats strings without quotes and other values as JSON.
pub(super) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Escapes the text and renders backtick spans as `<code>`.
pub(super) fn inline_html(text: &str) -> String {
    let parts = escaped(text);
    let mut is_code = false;
    let mut out = String::with_capacity(parts.len());
    for (index, part) in parts.split('`').enumerate() {
        if index > 0 {
            is_code = !is_code;
            out.push_str(if is_code { "<code>" } else { "</code>" });
        }
        out.push_str(part);
    }
    if is_code {
        out.push_str("</code>");
    }
    out
}

pub(super) fn escaped(text: &str) -> Cow<'_, str> {
    if !text.contains(['&', '<', '>', '"']) {
        return text.into();
    }
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;").into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn schemas_are_summarised() {
        for (schema, expected) in [
            (json!({ "$ref": "#/components/schemas/Run" }), "<a href=\"#form-Run\">Run</a>"),
            (json!({ "type": ["integer", "null"], "minimum": 1, "maximum": 16 }), "integer, 1 to 16"),
            (json!({ "anyOf": [{ "$ref": "#/x/Drain" }, { "type": "null" }] }), "<a href=\"#form-Drain\">Drain</a>"),
            (json!({ "oneOf": [{ "enum": ["up"] }, { "enum": ["down"] }] }), "up, down"),
            (json!({ "type": "string", "format": "binary" }), "bytes"),
            (json!({ "type": "array", "items": { "type": "string" } }), "list of string"),
            (json!({ "type": "string", "pattern": "^<$" }), "string, <code>^&lt;$</code>"),
            (json!({}), "anything"),
        ] {
            assert_eq!(kind(&schema), expected);
        }
    }
}
