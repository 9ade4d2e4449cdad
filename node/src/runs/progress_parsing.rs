//! Parses progress sent to the notification URL, as in `curl "$NOTIFY_URL?progress=0.5&label=reading"`. The same fields
//! can be posted as JSON or as a form. Programs written for Pirus send `{"progress": {"min": 0, "max": 20, "value": 5,
//! "label": "…"}}`.

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};

/// A program's progress and current activity.
#[derive(Debug, Default, PartialEq)]
pub(super) struct ProgressNotice {
    /// 0 to 1.
    pub(super) progress: Option<f64>,
    pub(super) label: String,
}

impl ProgressNotice {
    /// Parses a request's query and body. Ignores invalid fields, so that a bad progress report cannot fail a program.
    pub(super) fn parse(query: &str, body: &[u8]) -> Self {
        let mut fields = pairs(query);
        match serde_json::from_slice(body) {
            Ok(Value::Object(object)) => fields.extend(object),
            Ok(progress @ (Value::Number(_) | Value::String(_))) => {
                drop(fields.insert("progress".to_owned(), progress));
            }
            _ => fields.extend(str::from_utf8(body).map(pairs).unwrap_or_default()),
        }
        let (progress, inner) = match fields.get("progress") {
            Some(Value::Object(range)) => {
                let bound = |key: &str, default: f64| range.get(key).and_then(number).unwrap_or(default);
                let (min, max) = (bound("min", 0.0), bound("max", 100.0));
                let value = range.get("value").and_then(number).map(|value| (value - min) / (max - min));
                (value, range.get("label").or(range.get("message")))
            }
            // More than 1 is a percentage.
            Some(value) => (number(value).map(|value| if value > 1.0 { value / 100.0 } else { value }), None),
            None => (None, None),
        };
        let label = [fields.get("status"), fields.get("label").or(fields.get("message")).or(inner)];
        let label: Vec<_> =
            label.into_iter().flatten().filter_map(Value::as_str).filter(|text| !text.is_empty()).collect();
        let progress = progress.filter(|value| value.is_finite()).map(|value| value.clamp(0.0, 1.0));
        Self { progress, label: label.join(": ") }
    }
}

fn number(value: &Value) -> Option<f64> {
    value.as_f64().or_else(|| {
        let text = value.as_str()?.trim();
        let percent = text.strip_suffix('%');
        let value: f64 = percent.unwrap_or(text).trim().parse().ok()?;
        Some(if percent.is_some() { value / 100.0 } else { value })
    })
}

/// `application/x-www-form-urlencoded`.
fn pairs(text: &str) -> Map<String, Value> {
    let decoded = |text: &str| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().trim().to_owned();
    let pairs = text.split('&').filter_map(|pair| pair.split_once('='));
    pairs.map(|(name, value)| (decoded(name), Value::String(decoded(value)))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_progress_formats_are_parsed() {
        let of_pirus = r#"{"progress" : {"min":"0", "max":"20", "value":"5", "label" : "5 / 20"}}"#;
        for (query, body, progress, label) in [
            ("progress=0.5&label=reading+the%20slide", "", Some(0.5), "reading the slide"),
            ("progress=50", "", Some(0.5), ""),
            ("progress=1%25", "", Some(0.01), ""),
            ("", of_pirus, Some(0.25), "5 / 20"),
            ("", r#"{"status" : "FINISHING"}"#, None, "FINISHING"),
            ("", r#"{"progress": 0.25, "status": "busy", "label": "row 1"}"#, Some(0.25), "busy: row 1"),
            ("", "progress=75&label=a", Some(0.75), "a"),
            ("", "30", Some(0.3), ""),
            ("", r#"{"progress": {"min": 1, "max": 1, "value": 1}}"#, None, ""),
            ("x", "\u{0}", None, ""),
        ] {
            let expected = ProgressNotice { progress, label: label.to_owned() };
            assert_eq!(ProgressNotice::parse(query, body.as_bytes()), expected, "{query} {body}");
        }
    }
}
