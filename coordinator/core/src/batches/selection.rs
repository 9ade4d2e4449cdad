//! Selects the inputs of a batch and skips those that have a previous result.

use super::{
    input_folder_summary::{FolderScan, folder_required},
    records::RunsByDedupKey,
};
use crate::{
    access::{Action, Decision, Resource, Subject, decide},
    annotations::records::AnnotationTotals,
    cluster::records::has_grants,
    materials::records::{MaterialRecord, Materials},
    pipelines::commands::NewBatch,
    runs::records::{RunOptions, Runs},
    schedules::{
        obstacles::{NO_MATERIALS, NOTHING_TO_DO},
        owed::{HandledArrivals, OwedArrivals},
    },
    spaces::records::{FilesByKey, MaterialsBySpace},
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{
    MaterialId, RunId, ScheduleId,
    batch::CreateBatch,
    limits::{BATCH_INPUTS_MAX, BATCH_LEN_MAX, INPUT_FOLDER_FILES_MAX},
    material::Owner,
    pipeline::Inputs,
    run::RunState,
};
use unicode_normalization::UnicodeNormalization as _;

/// Number of files scanned per step.
const STEP: usize = 1_000;
/// Keeps the log entry small. The next occurrence notes the others.
const HANDLED_MAX: usize = 5_000;

/// Returns a hash that identifies a computation: pipeline, parameters, databases, inputs and destination.
pub fn dedup_key(
    pipeline: &str,
    parameters: &serde_json::Value,
    options: &RunOptions,
    inputs: &[MaterialId],
) -> String {
    let inputs = match inputs {
        [input] => serde_json::json!(input),
        inputs => serde_json::json!(inputs),
    };
    let mut hashed = vec![
        serde_json::json!(pipeline),
        parameters.clone(),
        serde_json::json!(options.package),
        serde_json::json!(options.databases),
        inputs,
    ];
    hashed.extend(options.to.iter().map(|to| serde_json::json!(to)));
    hashed.extend(options.input_folder.iter().map(|folder| serde_json::json!(folder)));
    blake3::hash(serde_json::Value::from(hashed).to_string().as_bytes()).to_hex().to_string()
}

/// Returns the latest run with this deduplication key, and its state. A run that failed because of its input counts,
/// since it would fail again. A run that was stopped, or whose outputs were deleted does not.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn find_previous_run<V: StateReader + ?Sized>(
    view: &V,
    dedup_key: &str,
) -> Result<Option<(RunId, RunState)>, StateError> {
    let Some(id) = view.get_record::<RunsByDedupKey>(&dedup_key.to_owned())? else { return Ok(None) };
    let Some(run) = view.get_record::<Runs>(&id)? else { return Ok(None) };
    if run.was_stopped() && has_grants(view)? {
        return Ok(None);
    }
    for output in &run.outputs {
        if view.get_record::<Materials>(&output.material)?.is_none_or(|material| material.is_deleted()) {
            return Ok(None);
        }
    }
    Ok(Some((id, run.state)))
}

/// A resumable scan over files of a space.
#[derive(Debug)]
enum FileScan {
    /// Files whose keys start with `prefix`.
    UnderKeys { prefix: String, after: Option<(String, String)> },
    /// Uploads without a key.
    WithoutKey { after: Option<(String, u64)> },
    /// Files that have left their keys since a schedule was created.
    Owed { schedule: ScheduleId, after: Option<(ScheduleId, MaterialId)> },
}

impl FileScan {
    /// Returns the next [`STEP`] files, or fewer at the end.
    fn next(&mut self, view: &dyn StateReader, space: &str) -> Result<Vec<MaterialId>, StateError> {
        match self {
            Self::UnderKeys { prefix, after } => {
                let prefix = [key_encoding::text(space), prefix.as_bytes().to_vec()].concat();
                let found = view.scan_records::<FilesByKey>(&prefix, after.as_ref()).take(STEP);
                let found = found.collect::<Result<Vec<_>, _>>()?;
                *after = found.last().map(|(key, _)| key.clone());
                Ok(found.into_iter().map(|(_, id)| id).collect())
            }
            Self::Owed { schedule, after } => {
                let prefix = key_encoding::numbered(schedule.as_str());
                let found = view
                    .scan_keys::<OwedArrivals>(&prefix, after.as_ref())
                    .take(STEP)
                    .collect::<Result<Vec<_>, _>>()?;
                *after = found.last().cloned();
                Ok(found.into_iter().map(|(_, id)| id).collect())
            }
            Self::WithoutKey { after } => {
                let prefix = key_encoding::text(space);
                let found = view.scan_records::<MaterialsBySpace>(&prefix, after.as_ref()).take(STEP);
                let found = found.collect::<Result<Vec<_>, _>>()?;
                *after = found.last().map(|(key, _)| key.clone());
                Ok(found.into_iter().map(|(_, id)| id).collect())
            }
        }
    }

    /// Returns whether a scanned material qualifies. Without a key, only complete uploads do, not run outputs.
    fn includes(&self, record: &MaterialRecord) -> bool {
        let is_upload = record.blake3.is_some() && record.origin.is_none() && record.package_of.is_none();
        match self {
            Self::UnderKeys { .. } | Self::Owed { .. } => true,
            Self::WithoutKey { .. } => {
                record.spec.terms.key.is_none() && is_upload && !record.is_deleted() && record.trashed_until.is_none()
            }
        }
    }
}

/// Collects the inputs of a batch. A space is scanned in steps because it may have millions of files and a scan blocks
/// other users of the state.
#[derive(Debug)]
pub struct BatchSelection {
    caller: Subject,
    request: CreateBatch,
    options: RunOptions,
    /// Number of inputs that the pipeline accepts.
    inputs: Inputs,
    /// Hash of the request.
    request_hash: String,
    /// Number of files skipped because an identical run is finished or in progress.
    skipped: usize,
    /// Remaining scans.
    scans: Vec<FileScan>,
    /// Set if the pipeline takes a folder.
    folder: Option<FolderScan>,
    /// Whether a space's files without annotations are left out.
    pub only_annotated: bool,
    pub handled: HandledArrivals,
}

impl BatchSelection {
    /// Starts a selection. The pipeline name in the request must include the version.
    pub fn new(caller: Subject, request: CreateBatch, options: RunOptions, inputs: Inputs) -> Self {
        let hashed = serde_json::json!(request).to_string();
        let request_hash = blake3::hash(hashed.as_bytes()).to_hex().to_string();
        // Match the prefix in both Unicode normalisation forms.
        let mut prefixes: Vec<String> = vec![request.prefix.nfd().collect(), request.prefix.nfc().collect()];
        prefixes.dedup();
        let mut scans = Vec::new();
        let folder = options.input_folder.is_some().then(FolderScan::default);
        let request = CreateBatch { together: request.together || folder.is_some(), ..request };
        if request.space.is_some() {
            scans.extend(
                (request.prefix.is_empty() && folder.is_none()).then_some(FileScan::WithoutKey { after: None }),
            );
            scans.extend(prefixes.into_iter().map(|prefix| FileScan::UnderKeys { prefix, after: None }));
        }
        Self {
            caller,
            request,
            options,
            inputs,
            request_hash,
            skipped: 0,
            scans,
            folder,
            only_annotated: false,
            handled: HandledArrivals::default(),
        }
    }

    /// Adds the files that a schedule is owed. They come last, so that one that leaves during the selection is not missed.
    pub fn include_owed(&mut self, schedule: &ScheduleId) {
        self.scans.insert(0, FileScan::Owed { schedule: schedule.clone(), after: None });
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
                if record.trashed_until.is_some() {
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

    /// Scans the next files. Returns whether there may be more.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn step(&mut self, view: &dyn StateReader) -> Result<bool, StateError> {
        if let (Some(space), Some(mut files)) = (self.request.space.clone(), self.scans.pop()) {
            // The node fetches every file of a folder, so rights on some of them are not enough.
            if self.folder.is_some() && !self.caller.may(view, Action::Analyse, Resource::Space(&space))? {
                return Ok(false);
            }
            let found = files.next(view, &space)?;
            let is_last = found.len() < STEP;
            for id in found {
                if matches!(files, FileScan::Owed { .. }) && !self.is_due(view, &id)? {
                    continue;
                }
                let Some(record) = view.get_record::<Materials>(&id)?.filter(|record| files.includes(record)) else {
                    continue;
                };
                if !self.request.inputs.contains(&id) && self.should_process(view, &id, &record)? {
                    match &mut self.folder {
                        Some(folder) => folder.add(id, &record),
                        None => self.request.inputs.push(id),
                    }
                }
                // One input over the limit is enough to detect that there are too many.
                if self.request.inputs.len() > BATCH_INPUTS_MAX {
                    return Ok(false);
                }
            }
            if !is_last && self.folder_files() <= INPUT_FOLDER_FILES_MAX {
                self.scans.push(files);
            }
            if !self.scans.is_empty() {
                return Ok(true);
            }
        }
        if let (Some(scan), Some(space)) = (&self.folder, &self.request.space) {
            let (folder, largest) = scan.finish(space, &self.request.prefix);
            self.options.input_folder = Some(Box::new(folder));
            self.request.inputs = Vec::from_iter(largest);
        }
        let CreateBatch { pipeline, parameters, inputs, together, force, .. } = &mut self.request;
        if *together && !*force && !inputs.is_empty() {
            // Skip the run if a previous one covered the same files.
            inputs.sort_unstable();
            if find_previous_run(view, &dedup_key(pipeline, parameters, &self.options, inputs))?.is_some() {
                self.skipped = self.folder.as_ref().map_or(inputs.len(), FolderScan::files);
                inputs.clear();
            }
        }
        Ok(false)
    }

    /// Returns whether to process a file. Skips files with a previous result, and the pipeline's own outputs, which
    /// would be processed endlessly.
    fn should_process(
        &mut self,
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<bool, StateError> {
        let CreateBatch { pipeline, parameters, force, together, .. } = &self.request;
        if !self.caller.may(view, Action::Analyse, Resource::Material(id, record))? {
            return Ok(false);
        }
        if self.only_annotated && view.get_record::<AnnotationTotals>(id)?.is_none() {
            return Ok(false);
        }
        if let Some(origin) = &record.origin
            && let Some(run) = view.get_record::<Runs>(&origin.run)?
            && name_of(&run.pipeline) == name_of(pipeline)
        {
            return Ok(false);
        }
        if *force || *together {
            return Ok(true);
        }
        let is_done =
            find_previous_run(view, &dedup_key(pipeline, parameters, &self.options, std::slice::from_ref(id)))?
                .is_some();
        self.skipped += usize::from(is_done);
        Ok(!is_done)
    }

    /// Decides on the work that has been selected.
    pub fn decide(&self, view: &dyn StateReader) -> Result<Decision, StateError> {
        decide(view, &self.caller, Action::Analyse, Resource::Work(&self.request.inputs, &self.options))
    }

    fn folder_files(&self) -> usize {
        self.folder.as_ref().map_or(0, FolderScan::files)
    }

    /// Builds the batch. New files beyond the limit are left for the next batch.
    ///
    /// # Errors
    /// Returns a message for the user if no batch can be created.
    pub fn batch(mut self, owner: Option<Owner>) -> Result<NewBatch, String> {
        if self.folder.is_some() && self.request.space.is_none() {
            return Err(folder_required(&self.request.pipeline));
        }
        if self.folder_files() > INPUT_FOLDER_FILES_MAX {
            return Err(format!("the folder has more than {INPUT_FOLDER_FILES_MAX} files: use a longer 'prefix'"));
        }
        let CreateBatch { inputs, force, together, space, .. } = &mut self.request;
        let count = inputs.len();
        if count == 0 && self.skipped > 0 {
            let files = if self.skipped == 1 { "file is" } else { "files are" };
            return Err(format!("{NOTHING_TO_DO}: {} {files} already processed or in progress", self.skipped));
        }
        let needs_none = *together && space.is_none();
        if count == 0 && !needs_none {
            return Err(NO_MATERIALS.to_owned());
        }
        if count > BATCH_INPUTS_MAX && (*force || *together || self.only_annotated) {
            return Err(format!(
                "there are more than {BATCH_INPUTS_MAX} files: use a longer 'prefix', or a pipeline with \
                 'input_folder = true'"
            ));
        }
        inputs.truncate(BATCH_INPUTS_MAX);
        let runs = if *together { 1 } else { inputs.len() };
        let Inputs { min, max } = self.inputs;
        if *together && !(min as usize..=max as usize).contains(&count) {
            return Err(format!(
                "{count} files selected, but a run of '{}' takes {min} to {max}",
                self.request.pipeline
            ));
        }
        let batch = self.into_unchecked_batch(owner);
        let each = serde_json::json!([batch.parameters, batch.options]).to_string().len();
        if each * runs <= BATCH_LEN_MAX {
            Ok(batch)
        } else {
            Err(format!(
                "parameters and databases take {each} bytes per run, which is too much for a batch of {runs} runs"
            ))
        }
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

/// A pipeline's name without its version.
fn name_of(title: &str) -> &str {
    title.rsplit_once('@').map_or(title, |(name, _)| name)
}
