//! Compares the API's answers with those that a released version gave about the same data.

use serde_json::Value;

/// Fields with the address of a node, which has changed.
const ADDRESSES: [&str; 2] = ["url", "readers"];

/// Later versions may add fields.
pub fn assert_kept(before: &Value, now: &Value, place: &str) {
    match (before, now) {
        (Value::Object(fields), Value::Object(_)) => {
            for (name, value) in fields.iter().filter(|(name, _)| !ADDRESSES.contains(&name.as_str())) {
                assert_kept(value, &now[name], &format!("{place}.{name}"));
            }
        }
        (Value::Array(items), Value::Array(present)) if items.len() == present.len() => {
            for (index, item) in items.iter().enumerate() {
                assert_kept(item, &present[index], &format!("{place}[{index}]"));
            }
        }
        _ => assert_eq!(before, now, "{place}"),
    }
}
