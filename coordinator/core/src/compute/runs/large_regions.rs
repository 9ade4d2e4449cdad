//! A traced outline may exceed the limit of a run's other parameters. Lists leave out its coordinates.

use microtome_proto::limits::RUN_PARAMETERS_LEN_MAX;
use serde_json::{Value, json};

/// Empties the regions among parameters that exceed the limit.
pub fn without_large_regions(mut parameters: Value) -> Value {
    let has_region = parameters.as_object().is_some_and(|all| all.values().any(is_region));
    if has_region && parameters.to_string().len() > RUN_PARAMETERS_LEN_MAX {
        for (_, region) in parameters.as_object_mut().into_iter().flatten().filter(|(_, value)| is_region(value)) {
            region["coordinates"] = json!([]);
        }
    }
    parameters
}

pub(crate) fn is_region(parameter: &Value) -> bool {
    matches!(parameter["type"].as_str(), Some("Polygon" | "MultiPolygon"))
}
