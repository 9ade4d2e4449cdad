//! Gives a result's values the names that tables, filters and pages know them by.

use super::of_slide::SlideResult;
use crate::{data::records::runs::RunRecord, laboratory::attributes::values::natural_order};
use serde_json::{Value, json};

/// What a result has for the viewer, or in a column of its own.
pub(crate) const NO_FIGURES: [&str; 4] = ["legend", "mask", "overlay", "warnings"];
/// What every result has, besides its figures.
pub(crate) const RUN_COLUMNS: [&str; 6] = ["state", "reason", "warnings", "computed_at", "outdated", "run"];

/// Returns the values below `value`, each under `name` and its own. Nested objects get dotted names.
pub(crate) fn flattened(name: String, value: Value) -> Vec<(String, Value)> {
    let Value::Object(fields) = value else { return vec![(name, value)] };
    fields.into_iter().flat_map(|(own, value)| flattened(format!("{name}.{own}"), value)).collect()
}

/// Returns a result without what is for the viewer.
pub(crate) fn only_figures(mut result: Value) -> Value {
    if let Some(fields) = result.as_object_mut() {
        fields.retain(|name, value| value.is_number() || !NO_FIGURES.contains(&name.as_str()));
    }
    result
}

pub(crate) fn warnings_of(run: &RunRecord) -> Value {
    let Some(stated) = run.result.as_ref().and_then(|result| result.get("warnings")) else { return Value::Null };
    let mut texts = Vec::new();
    for one in stated.as_array().map_or(std::slice::from_ref(stated), Vec::as_slice) {
        texts.push(one.as_str().map_or_else(|| one.to_string(), str::to_owned));
    }
    if texts.is_empty() { Value::Null } else { texts.join(" ").into() }
}

impl SlideResult {
    /// Returns its values under the titles that they have in a table, behind the name of the analysis.
    pub(crate) fn into_figures(mut self) -> Vec<(String, Value)> {
        self.run.warn_of(&self.outdated);
        let run = &self.run;
        let own = [
            json!(run.state),
            json!(run.reason_with_last_error()),
            warnings_of(run),
            json!(run.ended_at),
            json!(!self.outdated.is_empty()),
            json!(self.id),
        ];
        let mut values: Vec<_> = RUN_COLUMNS.into_iter().map(str::to_owned).zip(own).collect();
        let Some(result) = self.run.result else { return values };
        let mut figures = flattened("result".to_owned(), only_figures(result));
        figures.sort_by(|(one, _), (other, _)| natural_order(one, other));
        for (name, value) in figures {
            let short = name.strip_prefix("result.").filter(|short| !RUN_COLUMNS.contains(short));
            values.push((short.unwrap_or(&name).to_owned(), value));
        }
        values
    }
}
