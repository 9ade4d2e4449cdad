//! Turns a request and its selected files into a new batch.

use super::{
    input_folder_summary::{FolderScan, folder_required},
    reuse::{dedup_key, find_previous_run},
    steps::unfit,
};
use crate::{
    compute::{
        pipelines::resolve::ResolvedPipeline,
        selection::{Selected, Selector},
    },
    data::{
        commands::pipelines::NewBatch,
        encoding::{key_encoding, stored_records::StateError},
        records::{
            batches::NewBacklog,
            materials::Materials,
            runs::RunOptions,
            schedules::{HandledArrivals, OwedArrivals},
        },
        state::{
            pagination::PresentError,
            reader::{SharedState, StateReader, TableReader as _},
        },
    },
    laboratory::search::rows::{DescriptionReader, SelectedFile},
    people::access::{
        decision::decide,
        question::{Action, Decision, Resource},
        subject::Subject,
    },
};
use microtome_proto::{
    MaterialId, ScheduleId,
    batch::CreateBatch,
    limits::{BATCH_FILES_MAX, BATCH_INPUTS_MAX, BATCH_LEN_MAX, INPUT_FOLDER_FILES_MAX},
    material::Owner,
    path_prefix::may_end_within_a_name,
    pipeline::Inputs,
    selection::Selection,
};
use std::collections::BTreeSet;

/// Files per read of the state.
const STEP: usize = 1_000;

/// Keeps the log entry small. The next occurrence notes the others.
const HANDLED_MAX: usize = 5_000;

#[derive(Debug)]
pub struct BatchSelection {
    pub caller: Subject,
    request: CreateBatch,
    options: RunOptions,
    /// Number of inputs that the pipeline accepts.
    pub(crate) inputs: Inputs,
    request_hash: String,
    /// A schedule's batch has only what is left to do. Any other has all files, with their earlier results.
    pub schedule: Option<ScheduleId>,
    /// Number of files that a schedule leaves out because an identical run is finished or in progress.
    done_before: usize,
    pub backlog: NewBacklog,
    /// Set if the pipeline takes a folder.
    folder: Option<FolderScan>,
    pub handled: HandledArrivals,
    /// See [`crate::data::records::schedules::ScheduleRecord::leaves_out_missing`].
    pub(crate) negation_takes_missing: bool,
}

impl BatchSelection {
    pub fn new(caller: Subject, mut request: CreateBatch, options: RunOptions, pipeline: &ResolvedPipeline) -> Self {
        request.pipeline = pipeline.title();
        let request_hash = blake3::hash(serde_json::json!(request).to_string().as_bytes()).to_hex().to_string();
        let folder = options.input_folder.as_ref().map(|_| FolderScan::default());
        request.together |= folder.is_some();
        // A file that was named by its id fails, so that the mistake is seen.
        let takes_only_slides = request.inputs.is_empty() && !request.together && pipeline.takes_only_slides();
        Self {
            caller,
            request,
            options,
            inputs: pipeline.inputs(),
            request_hash,
            schedule: None,
            done_before: 0,
            backlog: NewBacklog { takes_only_slides, ..NewBacklog::default() },
            folder,
            handled: HandledArrivals::default(),
            negation_takes_missing: false,
        }
    }

    /// Returns `None` if the request lists its inputs.
    pub fn selection(&self) -> Option<Selection> {
        if self.request.space.is_none() && self.request.filter.is_none() {
            return None;
        }
        let CreateBatch { space, prefix, whole_names, filter, .. } = &self.request;
        let mut selection = Selection::new(space.clone(), Some(prefix.clone()), filter.clone());
        selection.whole_names = Some(*whole_names);
        Some(selection)
    }

    /// Returns what selects the files for a schedule, or `None` if the request lists its inputs.
    pub fn scheduled_selector(&self) -> Result<Option<Selector>, PresentError> {
        let Some(selection) = self.selection() else { return Ok(None) };
        let mut selector = Selector::new(&selection)?;
        selector.is_scheduled = true;
        selector.filter.negation_takes_missing = self.negation_takes_missing;
        Ok(Some(selector))
    }

    /// Takes the files of [`Self::selection`], if there is one. It may take long.
    pub fn collect(&mut self, state: &impl SharedState, mut selected: Selected) -> Result<(), StateError> {
        if self.selection().is_none() && self.uses_backlog() {
            return self.look_up_listed(state);
        }
        // The digest of a folder depends on this order.
        selected.files.sort_unstable_by(|one, other| (&one.path, one.sequence).cmp(&(&other.path, other.sequence)));
        selected.files.retain(|file| file.has_key || self.folder.is_none());
        for files in selected.files.chunks(STEP) {
            state.briefly(|view| files.iter().try_for_each(|file| self.add(view, &file.id, file.sequence)))?;
        }
        // They come last, so that one that leaves during the selection is not missed.
        self.add_owed(state)?;
        if let Some(scan) = &self.folder
            && let Some(space) = &self.request.space
        {
            let mut prefix = self.request.prefix.clone();
            // The node lists all keys that begin with it.
            if self.request.whole_names
                && may_end_within_a_name(&prefix)
                && selected.files.iter().all(|file| file.path != prefix)
            {
                prefix.push('/');
            }
            let (folder, largest) = scan.finish(space, &prefix);
            self.options.input_folder = Some(Box::new(folder));
            self.request.inputs = Vec::from_iter(largest);
        }
        if self.request.together && !self.request.force && !self.request.inputs.is_empty() {
            self.request.inputs.sort_unstable();
            if self.schedule.is_some() && state.briefly(|view| self.is_done(view, &self.request.inputs))? {
                self.done_before = self.folder.as_ref().map_or(self.request.inputs.len(), FolderScan::files);
                self.request.inputs.clear();
            }
        }
        Ok(())
    }

    /// A short list of inputs gets its runs at once.
    fn uses_backlog(&self) -> bool {
        let is_open_ended = self.selection().is_some() || self.backlog.class_parameter.is_some();
        !self.request.together && (is_open_ended || self.request.inputs.len() > BATCH_INPUTS_MAX)
    }

    /// A file that is gone gets a number that no file has, and is counted as skipped.
    fn look_up_listed(&mut self, state: &impl SharedState) -> Result<(), StateError> {
        for id in &self.request.inputs {
            let record = state.briefly(|view| view.get_record::<Materials>(id))?;
            self.backlog.sequences.push(record.map_or(u64::MAX, |record| record.sequence));
        }
        Ok(())
    }

    fn add(&mut self, view: &dyn StateReader, id: &MaterialId, sequence: u64) -> Result<(), StateError> {
        // Otherwise the batch's steps look at the file, so that a request for a million is answered quickly.
        if self.schedule.is_some() || !self.uses_backlog() {
            let Some(record) = view.get_record::<Materials>(id)? else { return Ok(()) };
            if let Some(reason) = unfit(view, id, &record, &self.request.pipeline, self.backlog.takes_only_slides)? {
                *self.backlog.skipped.entry(reason.to_owned()).or_default() += 1;
                return Ok(());
            }
            if let Some(folder) = &mut self.folder {
                folder.add(id.clone(), &record);
                return Ok(());
            }
        }
        if self.schedule.is_some()
            && !self.request.force
            && !self.request.together
            && self.is_done(view, std::slice::from_ref(id))?
        {
            self.done_before += 1;
        } else {
            self.request.inputs.push(id.clone());
            self.backlog.sequences.push(sequence);
        }
        Ok(())
    }

    fn is_done(&self, view: &dyn StateReader, inputs: &[MaterialId]) -> Result<bool, StateError> {
        let key = dedup_key(&self.request.pipeline, &self.request.parameters, &self.options, inputs);
        Ok(find_previous_run(view, &key)?.is_some())
    }

    /// Adds the files that have left the schedule's space since it was created.
    fn add_owed(&mut self, state: &impl SharedState) -> Result<(), StateError> {
        let Some(schedule) = self.schedule.clone() else { return Ok(()) };
        let Ok(Some(selector)) = self.scheduled_selector() else { return Ok(()) };
        let taken: BTreeSet<_> = self.backlog.sequences.iter().copied().collect();
        let prefix = key_encoding::numbered(schedule.as_str());
        let mut places = DescriptionReader::default();
        let mut after = None;
        while let Some(key) = state.briefly(|view| view.scan_keys::<OwedArrivals>(&prefix, after.as_ref()).next()) {
            let (_, id) = after.insert(key?);
            state.briefly(|view| {
                // One that the filter leaves out stays owed, because its attributes may come later.
                if self.is_due(view, id)?
                    && let Some(file) = SelectedFile::load(view, &self.caller, id, &mut places)?
                    && selector.matches(&file)
                    && !taken.contains(&file.sequence)
                {
                    self.add(view, id, file.sequence)?;
                }
                Ok::<_, StateError>(())
            })?;
        }
        Ok(())
    }

    /// Returns whether an owed file needs a run now, and notes it if it never will.
    fn is_due(&mut self, view: &dyn StateReader, id: &MaterialId) -> Result<bool, StateError> {
        let CreateBatch { pipeline, parameters, force, .. } = &self.request;
        let input = std::slice::from_ref(id);
        let previous = find_previous_run(view, &dedup_key(pipeline, parameters, &self.options, input))?;
        let is_analysed = !force && previous.is_some_and(|(_, state)| state.is_final());
        let record = view.get_record::<Materials>(id)?.filter(|record| !record.is_deleted());
        let list = match record {
            Some(record) if !is_analysed && record.spec.lineage.completed_by.is_none() => {
                if record.is_trashed() {
                    return Ok(false);
                }
                // A run on a folder reads only what lies in it.
                if self.folder.is_none()
                    && self.caller.may(view, Action::Analyse, Resource::Work(input, &self.options))?
                {
                    return Ok(true);
                }
                if record.spec.terms.space.is_some() { &mut self.handled.done } else { &mut self.handled.skipped }
            }
            _ => &mut self.handled.done,
        };
        if list.len() < HANDLED_MAX {
            list.push(id.clone());
        }
        Ok(false)
    }

    /// Decides on the first of the selected work. Each run is checked again before it starts.
    pub fn decide(&self, view: &dyn StateReader) -> Result<Decision, StateError> {
        let first = self.request.inputs.chunks(BATCH_INPUTS_MAX).next().unwrap_or_default();
        decide(view, &self.caller, Action::Analyse, Resource::Work(first, &self.options))
    }

    /// Builds the batch.
    ///
    /// # Errors
    /// Returns a message for the user if no batch can be created.
    pub fn batch(mut self, owner: Option<Owner>) -> Result<NewBatch, String> {
        self.check_count()?;
        if self.uses_backlog() {
            let backlog = Some(std::mem::take(&mut self.backlog));
            return Ok(NewBatch { inputs: Vec::new(), backlog, ..self.into_unchecked_batch(owner) });
        }
        let batch = self.into_unchecked_batch(owner);
        let runs = if batch.together { 1 } else { batch.inputs.len() };
        let each = serde_json::json!([batch.parameters, batch.options]).to_string().len();
        if each * runs > BATCH_LEN_MAX {
            return Err(format!(
                "parameters and databases take {each} bytes per run, which is too much for a batch of {runs} runs"
            ));
        }
        Ok(batch)
    }

    fn check_count(&self) -> Result<(), String> {
        let CreateBatch { pipeline, inputs, together, space, .. } = &self.request;
        let Inputs { min, max } = self.inputs;
        let count = inputs.len();
        let may_be_empty =
            if *together { self.selection().is_none() } else { self.schedule.is_none() && self.uses_backlog() };
        Err(if self.folder.is_some() && space.is_none() {
            folder_required(pipeline)
        } else if self.folder.as_ref().is_some_and(|folder| folder.files() > INPUT_FOLDER_FILES_MAX) {
            format!("the folder has more than {INPUT_FOLDER_FILES_MAX} files: use a longer 'prefix'")
        } else if count == 0 && self.done_before > 0 {
            let files = if self.done_before == 1 { "file is" } else { "files are" };
            format!("{NOTHING_TO_DO}: {} {files} already processed or in progress", self.done_before)
        } else if count == 0 && !may_be_empty {
            NO_MATERIALS.to_owned()
        } else if *together && count > BATCH_INPUTS_MAX {
            format!(
                "there are more than {BATCH_INPUTS_MAX} files: use a longer 'prefix', or a pipeline with 'input_folder = true'"
            )
        } else if *together && !(min as usize..=max as usize).contains(&count) {
            format!("{count} files selected, but a run of '{pipeline}' takes {min} to {max}")
        } else if count > BATCH_FILES_MAX {
            format!("{count} files selected, but a batch takes {BATCH_FILES_MAX}: divide them by a prefix or a filter")
        } else {
            return Ok(());
        })
    }

    /// Builds the batch without validating its inputs. Used to find the batch of a repeated request.
    pub fn into_unchecked_batch(self, owner: Option<Owner>) -> NewBatch {
        let CreateBatch {
            pipeline,
            name,
            inputs,
            parameters,
            force,
            notify,
            notify_failures_only,
            together,
            group_size,
            ..
        } = self.request;
        NewBatch {
            name: name.unwrap_or_else(|| pipeline.clone()),
            pipeline,
            inputs,
            parameters,
            options: self.options,
            force,
            retry_failed: false,
            backlog: None,
            run_parameters: Vec::new(),
            owner,
            notify,
            notify_failures_only,
            together,
            group_size,
            request_hash: self.request_hash,
        }
    }
}

// How the harmless reasons begin. The cluster state of earlier versions has these texts too.
pub(crate) const NOTHING_TO_DO: &str = "nothing to do";

pub(crate) const NO_MATERIALS: &str = "no materials to process";
