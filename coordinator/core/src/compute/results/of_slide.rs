//! Chooses a slide's result of each analysis, for each region. Another version or other parameters make another analysis.

use super::{
    outdated::{Judge, Outdated},
    regions::RegionName,
};
use crate::{
    compute::{
        pipelines::resolve::{resolve_pipeline, without_version},
        runs::large_regions::is_region,
    },
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::Materials,
            runs::{RunRecord, Runs},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::listing::runs_on::runs_on,
    people::access::{Action, Resource, Subject},
};
use microtome_proto::{MaterialId, RunId, pipeline::BUILT_IN, run::RunState, search::MaterialKind};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Longer parameters are abridged in the name of an analysis.
const LABEL_CHARS_MAX: usize = 60;
/// The viewer gives this name to its trials on the visible area, in `score_preview.tsx`.
const PREVIEW_NAME: &str = "Preview of thresholds";

pub(crate) struct SlideResult {
    /// Such as `ihc` or `ihc(dab_weak=0.3)`.
    pub(crate) analysis: String,
    pub(crate) id: RunId,
    pub(crate) run: RunRecord,
    /// Empty if it is current.
    pub(crate) outdated: Vec<Outdated>,
}

impl SlideResult {
    /// The lowest stands for the slide. A repeat without a result does not hide an earlier one of the same outline.
    fn rank(&self) -> [bool; 3] {
        let has_other_outline = self.outdated.iter().any(|reason| matches!(reason, Outdated::Region(_)));
        [has_other_outline, self.run.state != RunState::Done, !self.outdated.is_empty()]
    }
}

/// Remembers what many slides share.
#[derive(Default)]
pub(crate) struct ResultFinder {
    /// Leaves out other pipelines, or other analyses if it has parameters.
    pipeline: Option<String>,
    /// The schema of each pipeline's parameters.
    forms: BTreeMap<String, Value>,
    judge: Judge,
    /// The runs that were met, but belong to no single slide.
    pub(crate) of_several_slides: BTreeSet<RunId>,
    /// Whether the last slide has a run with other inputs. Who reads that depends on more than the slide.
    pub(crate) has_met_companions: bool,
    /// For the name of a pipeline, its newest version.
    newest: BTreeMap<String, Option<String>>,
}

impl ResultFinder {
    pub(crate) fn new(pipeline: Option<String>) -> Self {
        Self { pipeline, ..Self::default() }
    }

    /// Of runs that rank alike, the newest counts.
    pub(crate) fn results_of(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        slide: &MaterialId,
    ) -> Result<Vec<SlideResult>, StateError> {
        let mut ids = runs_on(view, slide)?;
        ids.sort_by_cached_key(key_encoding::run_newest_first);
        self.has_met_companions = false;
        let mut chosen = BTreeMap::<_, SlideResult>::new();
        for id in ids {
            let Some(run) = view.get_record::<Runs>(&id)? else { continue };
            if !self.is_wanted(&run) {
                continue;
            }
            self.has_met_companions |= run.inputs.len() > 1;
            if !caller.may(view, Action::Read, Resource::Run(&run))? {
                continue;
            }
            let Some(analysed) = slide_of(view, &run)? else {
                self.of_several_slides.insert(id);
                continue;
            };
            if analysed != slide {
                continue;
            }
            let key = (self.analysis(view, caller, &run)?, RegionName::of(&run).identity());
            if self.pipeline.as_ref().is_some_and(|wanted| wanted.contains('(') && *wanted != key.0) {
                continue;
            }
            let newer = chosen.get(&key).map(SlideResult::rank);
            if newer == Some([false; 3]) {
                continue;
            }
            let result = SlideResult { analysis: key.0.clone(), outdated: self.judge.reasons(view, &run)?, id, run };
            if newer.is_none_or(|newer| result.rank() < newer) {
                chosen.insert(key, result);
            }
        }
        Ok(chosen.into_values().collect())
    }

    /// Returns the name of the analysis without its version, unless its pipeline has a newer one or is gone.
    pub(crate) fn steady_name(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        result: &SlideResult,
    ) -> Result<Option<String>, StateError> {
        let pipeline = &result.run.pipeline;
        let name = without_version(pipeline);
        // An installed `ihc` must not share its columns with the built-in one.
        if name == pipeline || BUILT_IN.iter().any(|(own, _)| *own == name) {
            return Ok(Some(result.analysis.clone()));
        }
        if !self.newest.contains_key(name) {
            let newest = resolve_pipeline(view, caller, name)?;
            self.newest.insert(name.to_owned(), newest.map(|found| found.title()));
        }
        if self.newest[name].as_ref() != Some(pipeline) {
            return Ok(None);
        }
        Ok(Some(result.analysis.replacen(pipeline, name, 1)))
    }

    fn is_wanted(&self, run: &RunRecord) -> bool {
        let names = [run.pipeline.as_str(), without_version(&run.pipeline)];
        run.name != PREVIEW_NAME
            && run.shard_of().is_none()
            && run.options.input_folder.is_none()
            && run.options.task.is_none()
            && self.pipeline.as_deref().is_none_or(|wanted| names.contains(&wanted.split('(').next().unwrap_or(wanted)))
    }

    /// A parameter with its default is as good as none.
    fn analysis(&mut self, view: &dyn StateReader, caller: &Subject, run: &RunRecord) -> Result<String, StateError> {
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
            return Ok(run.pipeline.clone());
        }
        if label.chars().count() > LABEL_CHARS_MAX {
            label = format!("{label:.LABEL_CHARS_MAX$}… {:.8}", blake3::hash(label.as_bytes()).to_hex().as_str());
        }
        Ok(format!("{}({label})", run.pipeline))
    }
}

/// The input whose result a run is: its only slide, or the first of a pair, because a mask is a picture too.
pub(crate) fn slide_of<'a>(view: &dyn StateReader, run: &'a RunRecord) -> Result<Option<&'a MaterialId>, StateError> {
    if let [only] = &run.inputs[..] {
        return Ok(Some(only));
    }
    let mut slides = Vec::new();
    for input in &run.inputs {
        if view.get_record::<Materials>(input)?.is_some_and(|file| file.kind() == MaterialKind::Slide) {
            slides.push(input);
        }
        if slides.len() > 1 && run.inputs.len() > 2 {
            return Ok(None);
        }
    }
    Ok(slides.first().copied())
}

/// `1` and `1.0` are the same parameter.
fn text_of(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string().trim_end_matches(".0").to_owned(),
    }
}
