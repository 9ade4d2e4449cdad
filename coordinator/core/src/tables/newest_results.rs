//! Finds a file's newest result of each analysis. Other versions or parameters make another analysis, so that no column mixes them.

use super::{Finding, Line, Region, is_region, region_in};
use crate::{
    access::{Action, Resource, Subject},
    batches::steps::without_version,
    listing::records::{InScope, ListScope},
    pipelines::resolve::resolve_pipeline,
    runs::records::{RunRecord, Runs},
    selection::rows::SelectedFile,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{RunId, run::RunState};
use serde_json::Value;
use std::collections::BTreeMap;

/// Longer parameters are abridged in the titles of columns.
const LABEL_CHARS_MAX: usize = 60;
/// The viewer gives this name to its trials on the visible area, in `score_preview.tsx`.
const PREVIEW_NAME: &str = "Preview of thresholds";

pub(super) struct NewestResults {
    pipeline: Option<String>,
    /// The schema of each pipeline's parameters.
    forms: BTreeMap<String, Value>,
}

impl NewestResults {
    pub(super) const fn new(pipeline: Option<String>) -> Self {
        Self { pipeline, forms: BTreeMap::new() }
    }

    pub(super) fn line(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        file: &SelectedFile,
    ) -> Result<Line, StateError> {
        let mut newest = BTreeMap::<_, (RunId, RunRecord)>::new();
        for entry in view.scan_records::<InScope>(&key_encoding::text(&ListScope::RunsOn(&file.id).text()), None) {
            let Ok(id) = entry?.1.parse() else { continue };
            let Some(run) = view.get_record::<Runs>(&id)? else { continue };
            if !self.is_wanted(&run) || !caller.may(view, Action::Read, Resource::Run(&run))? {
                continue;
            }
            let mut region = Region::of(&run);
            // A renamed annotation is the same region.
            if !region.id.is_empty() {
                region.name.clear();
            }
            let key = (self.prefix(view, caller, &run)?, region);
            // A repeat that has no result does not hide the earlier one.
            let stands_in_for = |later: &RunRecord| {
                later.state != RunState::Done && run.state == RunState::Done && region_in(later) == region_in(&run)
            };
            if newest.get(&key).is_none_or(|(_, later)| stands_in_for(later)) {
                newest.insert(key, (id, run));
            }
        }
        let findings = newest.into_iter().map(|((prefix, _), (id, run))| (prefix, Finding::Run(id, Box::new(run))));
        Ok(Line {
            inputs: vec![file.id.clone()],
            name: file.name.clone(),
            file: Some(file.clone()),
            findings: findings.collect(),
        })
    }

    /// The result of several files belongs in no row.
    fn is_wanted(&self, run: &RunRecord) -> bool {
        let names = [run.pipeline.as_str(), without_version(&run.pipeline)];
        run.inputs.len() == 1
            && run.name != PREVIEW_NAME
            && run.options.input_folder.is_none()
            && run.options.task.is_none()
            && self.pipeline.as_deref().is_none_or(|wanted| names.contains(&wanted))
    }

    /// Returns `ihc.` or `ihc(dab_weak=0.3).`. A parameter with its default is as good as none.
    fn prefix(&mut self, view: &dyn StateReader, caller: &Subject, run: &RunRecord) -> Result<String, StateError> {
        if !self.forms.contains_key(&run.pipeline) {
            let form = resolve_pipeline(view, caller, &run.pipeline)?.map(|pipeline| pipeline.parameter_schema());
            self.forms.insert(run.pipeline.clone(), form.unwrap_or_default());
        }
        let mut own = Vec::new();
        for (name, value) in run.parameters.as_object().into_iter().flatten() {
            let default = &self.forms[&run.pipeline]["properties"][name]["default"];
            if !is_region(value) && text_of(value) != text_of(default) {
                own.push(format!("{name}={}", text_of(value)));
            }
        }
        own.sort();
        let mut label = own.join(" ");
        if label.is_empty() {
            return Ok(format!("{}.", run.pipeline));
        }
        if label.chars().count() > LABEL_CHARS_MAX {
            label = format!("{label:.LABEL_CHARS_MAX$}… {:.8}", blake3::hash(label.as_bytes()).to_hex().as_str());
        }
        Ok(format!("{}({label}).", run.pipeline))
    }
}

/// Whether a table shows a later run on other areas of the same class in place of `earlier`, which `wanted` would repeat.
pub(crate) fn is_superseded(view: &dyn StateReader, earlier: &RunId, wanted: &RunRecord) -> Result<bool, StateError> {
    let region = Region::of(wanted);
    if region.name.is_empty() || !region.id.is_empty() {
        return Ok(false);
    }
    let Some(slide) = wanted.inputs.first() else { return Ok(false) };
    for entry in view.scan_records::<InScope>(&key_encoding::text(&ListScope::RunsOn(slide).text()), None) {
        let Ok(id) = entry?.1.parse::<RunId>() else { continue };
        if id == *earlier {
            break;
        }
        if let Some(later) = view.get_record::<Runs>(&id)?
            && later.pipeline == wanted.pipeline
            && Region::of(&later) == region
            && region_in(&later) != region_in(wanted)
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// `1` and `1.0` are the same parameter.
fn text_of(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string().trim_end_matches(".0").to_owned(),
    }
}
