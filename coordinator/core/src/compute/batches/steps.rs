//! Plans what becomes of the next items of a batch's backlog.

use super::backlog::OpenPages;
use crate::{
    compute::{pipelines::resolve::without_version, runs::lost_rights::stopped},
    data::{
        commands::pipelines::{BatchStep, Fate},
        encoding::stored_records::StateError,
        records::{
            batches::{Backlog, BatchRecord, Batches},
            materials::{MaterialRecord, Materials, MaterialsByAge},
            runs::{RunRecord, Runs, WaitingRuns},
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{
        question::{Action, Resource},
        subject::Subject,
    },
    storage::materials::kind::looks_like_slide,
};
use microtome_proto::{
    BatchId, MaterialId, Timestamp,
    limits::{BATCH_INPUTS_MAX, BATCH_LEN_MAX, RUNS_WAITING_MAX},
    material::Content,
    pipeline::BUILT_IN,
    search::MaterialKind,
};

/// The unfinished runs of a batch while the queue is half full. The other half is for new work.
const CROWDED_WINDOW: usize = 16;

// Why a file gets no run. A batch counts what precedes a colon.
pub(crate) const NO_SLIDE: &str = "not a slide";

pub(crate) const OWN_OUTPUT: &str = "a result of this pipeline";

pub(crate) const GONE: &str = "deleted since it was selected";

const UNREADABLE: &str = "no longer readable for the submitter";

pub const NO_REGION: &str = "no region of the class";

pub struct PlannedStep {
    pub step: BatchStep,
    pub record: BatchRecord,
    pub submitter: Subject,
    /// The files that look like no slides, and that no node has read yet.
    pub doubtful: Vec<MaterialId>,
}

/// Returns `None` while the batch has to wait.
pub fn plan(view: &dyn StateReader, id: &BatchId, at: Timestamp) -> Result<Option<PlannedStep>, StateError> {
    let Some(record) = view.get_record::<Batches>(id)? else { return Ok(None) };
    let Some(backlog) = record.backlog.clone() else { return Ok(None) };
    let items = due_items(view, &record, &backlog)?;
    if items.is_empty() {
        return Ok(None);
    }
    let step = BatchStep { batch: id.clone(), number: backlog.steps, items: Vec::new(), stop: None };
    let mut planned = PlannedStep { step, record, submitter: Subject::anonymous(), doubtful: Vec::new() };
    match Subject::of_grant(view, planned.record.owner.as_ref(), &planned.record.parent, at)? {
        Ok(submitter) => planned.submitter = submitter,
        Err(refusal) => {
            planned.step.stop = Some(stopped(refusal));
            return Ok(Some(planned));
        }
    }
    let mut pages = OpenPages::new(id, &backlog);
    for item in items {
        let fate = planned.fate(view, &backlog, &pages.sequences(view, item)?)?;
        planned.step.items.push((item, fate));
    }
    Ok(Some(planned))
}

fn due_items(view: &dyn StateReader, record: &BatchRecord, backlog: &Backlog) -> Result<Vec<u32>, StateError> {
    let is_crowded = view.scan_keys::<WaitingRuns>(&[], None).nth(RUNS_WAITING_MAX / 2).is_some();
    let window = if is_crowded { CROWDED_WINDOW } else { BATCH_INPUTS_MAX };
    let own = record.runs.open().saturating_sub(backlog.items_left()) as usize;
    let run_len = serde_json::json!([record.parameters, backlog.options]).to_string().len();
    let room = window.saturating_sub(own).min(BATCH_LEN_MAX / run_len + 1);
    let mut items = Vec::new();
    // Few large steps cost less than a step for each run that ends.
    if own > window / 2 {
        return Ok(items);
    }
    for (item, run) in &backlog.deferred {
        if view.get_record::<Runs>(run)?.is_none_or(|run| run.state.is_final()) {
            items.push(*item);
        }
    }
    items.extend((backlog.next..backlog.items).take(window.saturating_sub(backlog.deferred.len())));
    items.truncate(room);
    Ok(items)
}

impl PlannedStep {
    fn fate(&mut self, view: &dyn StateReader, backlog: &Backlog, sequences: &[u64]) -> Result<Fate, StateError> {
        let skip = |reason: &str| Ok(Fate::Skip(reason.to_owned()));
        let mut inputs = Vec::new();
        for sequence in sequences {
            let Some((id, file)) = file_at(view, *sequence)? else { return skip(GONE) };
            if !self.submitter.may(view, Action::Analyse, Resource::Material(&id, &file))? {
                return skip(UNREADABLE);
            }
            if let Some(reason) = unfit(view, &id, &file, &self.record.pipeline, backlog.takes_only_slides)? {
                return skip(reason);
            }
            if backlog.takes_only_slides && file.kind() == MaterialKind::Other {
                self.doubtful.push(id.clone());
            }
            inputs.push(id);
        }
        if inputs.is_empty() { skip(GONE) } else { Ok(Fate::Run { inputs, parameters: Vec::new() }) }
    }
}

/// Returns a file unless it is deleted or in the trash.
pub fn file_at(view: &dyn StateReader, sequence: u64) -> Result<Option<(MaterialId, MaterialRecord)>, StateError> {
    if let Some(id) = view.get_record::<MaterialsByAge>(&sequence)?
        && let Some(file) = view.get_record::<Materials>(&id)?
        && !file.is_deleted()
        && !file.is_trashed()
    {
        return Ok(Some((id, file)));
    }
    Ok(None)
}

/// Says why a pipeline cannot take a file. Its own outputs would be processed endlessly.
pub(super) fn unfit(
    view: &dyn StateReader,
    id: &MaterialId,
    file: &MaterialRecord,
    pipeline: &str,
    takes_only_slides: bool,
) -> Result<Option<&'static str>, StateError> {
    let mut is_other = file.content == Some(Content::Other);
    if let Some(origin) = &file.origin {
        let run = view.get_record::<Runs>(&origin.run)?;
        if run.as_ref().is_some_and(|run| without_version(&run.pipeline) == without_version(pipeline)) {
            return Ok(Some(OWN_OUTPUT));
        }
        // No node inspects results.
        is_other = !looks_like_slide(&file.spec.media_type, &file.spec.name)
            || run.is_some_and(|run| is_picture_of_result(&run, id));
    }
    Ok(if takes_only_slides && is_other { Some(NO_SLIDE) } else { None })
}

/// Whether an image only shows a result on its slide. No built-in analysis makes other images.
fn is_picture_of_result(run: &RunRecord, id: &MaterialId) -> bool {
    if BUILT_IN.iter().any(|(name, _)| *name == run.pipeline) {
        return true;
    }
    let Some(output) = run.outputs.iter().find(|output| output.material == *id) else { return false };
    matches!(output.name.trim_end_matches(".png").rsplit('-').next(), Some("mask" | "overlay"))
}

pub(crate) fn has_all_inputs(view: &dyn StateReader, inputs: &[MaterialId]) -> Result<bool, StateError> {
    for input in inputs {
        if view.get_record::<Materials>(input)?.is_none_or(|input| input.is_deleted() || input.is_trashed()) {
            return Ok(false);
        }
    }
    Ok(true)
}
