//! What a batch works on, and what of it was done before.

use super::{
    access::Principal,
    command::NewBatch,
    input_folder::{FolderScan, folder_required},
    keys,
    tables::{Deeds, InSpace, Keys, Manner, MaterialRecord, Materials, Runs},
    view::{Typed, View, ViewError},
};
use microtome_proto::{
    MaterialId, RunId,
    batch::CreateBatch,
    limits::{BATCH_INPUTS_MAX, BATCH_LEN_MAX, INPUT_FOLDER_FILES_MAX},
    material::Owner,
    pipeline::Inputs,
    run::RunState,
};
use unicode_normalization::UnicodeNormalization as _;

/// Files of a space that are looked at in one step.
const STEP: usize = 1_000;

/// What a pipeline does to materials, told apart from all else that is ever done.
pub fn deed(pipeline: &str, parameters: &serde_json::Value, manner: &Manner, inputs: &[MaterialId]) -> String {
    let inputs = match inputs {
        [input] => serde_json::json!(input),
        inputs => serde_json::json!(inputs),
    };
    let mut told = vec![
        serde_json::json!(pipeline),
        parameters.clone(),
        serde_json::json!(manner.package),
        serde_json::json!(manner.databases),
        inputs,
    ];
    told.extend(manner.to.iter().map(|to| serde_json::json!(to)));
    told.extend(manner.input_folder.iter().map(|folder| serde_json::json!(folder)));
    blake3::hash(serde_json::Value::from(told).to_string().as_bytes()).to_hex().to_string()
}

/// The run that does this or has done it, and where it stands: one that failed by its input's fault would again. What was
/// made and is there no more is to be made again.
///
/// # Errors
/// Where the state cannot be read.
pub fn doer<V: View + ?Sized>(view: &V, deed: &str) -> Result<Option<(RunId, RunState)>, ViewError> {
    let Some(id) = view.get_record::<Deeds>(&deed.to_owned())? else { return Ok(None) };
    let Some(run) = view.get_record::<Runs>(&id)? else { return Ok(None) };
    for output in &run.outputs {
        if view.get_record::<Materials>(&output.material)?.is_none_or(|made| made.is_deleted()) {
            return Ok(None);
        }
    }
    Ok(Some((id, run.state)))
}

/// Some files of a space, in an order that has a place to go on from.
#[derive(Debug)]
enum Files {
    /// Those whose keys begin so.
    UnderKeys { prefix: String, after: Option<(String, String)> },
    /// Uploads without a key.
    WithoutKey { after: Option<(String, u64)> },
}

impl Files {
    /// The next [`STEP`] of them; fewer at their end.
    fn next(&mut self, view: &dyn View, space: &str) -> Result<Vec<MaterialId>, ViewError> {
        match self {
            Self::UnderKeys { prefix, after } => {
                let prefix = [keys::text(space), prefix.as_bytes().to_vec()].concat();
                let found = view.scan_records::<Keys>(&prefix, after.as_ref()).take(STEP);
                let found = found.collect::<Result<Vec<_>, _>>()?;
                *after = found.last().map(|(key, _)| key.clone());
                Ok(found.into_iter().map(|(_, id)| id).collect())
            }
            Self::WithoutKey { after } => {
                let prefix = keys::text(space);
                let found = view.scan_records::<InSpace>(&prefix, after.as_ref()).take(STEP);
                let found = found.collect::<Result<Vec<_>, _>>()?;
                *after = found.last().map(|(place, _)| place.clone());
                Ok(found.into_iter().map(|(_, id)| id).collect())
            }
        }
    }

    /// Whether a material that was found is one of them: of those without a key, what has arrived and no run has made.
    fn have(&self, record: &MaterialRecord) -> bool {
        let is_upload = record.blake3.is_some() && record.origin.is_none() && record.package_of.is_none();
        match self {
            Self::UnderKeys { .. } => true,
            Self::WithoutKey { .. } => record.terms.key.is_none() && is_upload && !record.is_deleted(),
        }
    }
}

/// The materials of a batch. Those of a space are looked for step by step: there may be millions, and whoever looks keeps
/// others from the books.
#[derive(Debug)]
pub struct Selection {
    asker: Principal,
    wanted: CreateBatch,
    manner: Manner,
    /// How many inputs a run of the pipeline has.
    inputs: Inputs,
    /// Told apart from all other requests.
    asked: String,
    /// Files with which the same was done, or is being done.
    passed: usize,
    /// What is still to be looked through.
    places: Vec<Files>,
    /// Set if the pipeline takes a folder.
    folder: Option<FolderScan>,
}

impl Selection {
    /// Of a batch whose pipeline has its full title, takes so many inputs, and is carried out so.
    pub fn new(asker: Principal, wanted: CreateBatch, manner: Manner, inputs: Inputs) -> Self {
        let told = serde_json::json!(wanted).to_string();
        let asked = blake3::hash(told.as_bytes()).to_hex().to_string();
        // A beginning of keys means the same in both forms of Unicode.
        let mut prefixes: Vec<String> = vec![wanted.prefix.nfd().collect(), wanted.prefix.nfc().collect()];
        prefixes.dedup();
        let mut places = Vec::new();
        let folder = manner.input_folder.is_some().then(FolderScan::default);
        let wanted = CreateBatch { together: wanted.together || folder.is_some(), ..wanted };
        if wanted.space.is_some() {
            places.extend((wanted.prefix.is_empty() && folder.is_none()).then_some(Files::WithoutKey { after: None }));
            places.extend(prefixes.into_iter().map(|prefix| Files::UnderKeys { prefix, after: None }));
        }
        Self { asker, wanted, manner, inputs, asked, passed: 0, places, folder }
    }

    /// Looks at some more files of the space; whether there may be others.
    ///
    /// # Errors
    /// Where the state cannot be read.
    pub fn step(&mut self, view: &dyn View) -> Result<bool, ViewError> {
        if let (Some(space), Some(mut files)) = (self.wanted.space.clone(), self.places.pop()) {
            // The node fetches every file of a folder, so rights on some of them are not enough.
            if self.folder.is_some() && !self.asker.rights_in(view, &space)?.read {
                return Ok(false);
            }
            let found = files.next(view, &space)?;
            let is_last = found.len() < STEP;
            for id in found {
                let Some(record) = view.get_record::<Materials>(&id)?.filter(|record| files.have(record)) else {
                    continue;
                };
                if !self.wanted.inputs.contains(&id) && self.takes(view, &id, &record)? {
                    match &mut self.folder {
                        Some(folder) => folder.add(id, record.size),
                        None => self.wanted.inputs.push(id),
                    }
                }
                // One more than there may be tells that there are too many.
                if self.wanted.inputs.len() > BATCH_INPUTS_MAX {
                    return Ok(false);
                }
            }
            if !is_last && self.folder_files() <= INPUT_FOLDER_FILES_MAX {
                self.places.push(files);
            }
            if !self.places.is_empty() {
                return Ok(true);
            }
        }
        if let (Some(scan), Some(space)) = (&self.folder, &self.wanted.space) {
            let (folder, largest) = scan.finish(space, &self.wanted.prefix);
            self.manner.input_folder = Some(Box::new(folder));
            self.wanted.inputs = Vec::from_iter(largest);
        }
        let CreateBatch { pipeline, parameters, inputs, together, force, .. } = &mut self.wanted;
        if *together && !*force && !inputs.is_empty() {
            // One run over the same files as the last time.
            inputs.sort_unstable();
            if doer(view, &deed(pipeline, parameters, &self.manner, inputs))?.is_some() {
                self.passed = self.folder.as_ref().map_or(inputs.len(), FolderScan::files);
                inputs.clear();
            }
        }
        Ok(false)
    }

    /// Whether there is something to do with a file that was found: not where the same was done before, nor with results of the
    /// pipeline itself, which would have results in their turn.
    fn takes(&mut self, view: &dyn View, id: &MaterialId, record: &MaterialRecord) -> Result<bool, ViewError> {
        let CreateBatch { pipeline, parameters, force, together, .. } = &self.wanted;
        if !self.asker.rights_on(view, id, record)?.read {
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
        let is_done = doer(view, &deed(pipeline, parameters, &self.manner, std::slice::from_ref(id)))?.is_some();
        self.passed += usize::from(is_done);
        Ok(!is_done)
    }

    fn folder_files(&self) -> usize {
        self.folder.as_ref().map_or(0, FolderScan::files)
    }

    /// The batch, or a sentence that tells why there is none. Of new files those that are too many are for the next one.
    ///
    /// # Errors
    /// That sentence.
    pub fn batch(mut self, owner: Option<Owner>) -> Result<NewBatch, String> {
        if self.folder.is_some() && self.wanted.space.is_none() {
            return Err(folder_required(&self.wanted.pipeline));
        }
        if self.folder_files() > INPUT_FOLDER_FILES_MAX {
            return Err(format!("the folder has more than {INPUT_FOLDER_FILES_MAX} files: use a longer 'prefix'"));
        }
        let CreateBatch { inputs, force, together, space, .. } = &mut self.wanted;
        let count = inputs.len();
        if count == 0 && self.passed > 0 {
            return Err(format!("nothing is left to do: {} files were worked on before, or are just now", self.passed));
        }
        let needs_none = *together && space.is_none();
        if count == 0 && !needs_none {
            return Err("there is no material to work on".to_owned());
        }
        if count > BATCH_INPUTS_MAX && (*force || *together) {
            return Err(format!(
                "there are more than {BATCH_INPUTS_MAX} files: use a longer 'prefix', or a pipeline with \
                 'input_folder = true'"
            ));
        }
        inputs.truncate(BATCH_INPUTS_MAX);
        let runs = if *together { 1 } else { inputs.len() };
        let Inputs { min, max } = self.inputs;
        if *together && !(min as usize..=max as usize).contains(&count) {
            return Err(format!("{count} files: a run of '{}' has {min} to {max}", self.wanted.pipeline));
        }
        let batch = self.named(owner);
        let each = serde_json::json!([batch.parameters, batch.manner]).to_string().len();
        match each * runs <= BATCH_LEN_MAX {
            true => Ok(batch),
            false => Err(format!("parameters and databases have {each} bytes: too many for {runs} runs at once")),
        }
    }

    /// The batch as it was asked for, whatever it works on: one that has begun before is found by that.
    pub fn named(self, owner: Option<Owner>) -> NewBatch {
        let CreateBatch { pipeline, name, inputs, parameters, force, notify, notify_failures_only, together, .. } =
            self.wanted;
        NewBatch {
            name: name.unwrap_or_else(|| pipeline.clone()),
            pipeline,
            inputs,
            parameters,
            manner: self.manner,
            force,
            owner,
            notify,
            notify_failures_only,
            together,
            asked: self.asked,
        }
    }
}

/// A pipeline's name without its version.
fn name_of(title: &str) -> &str {
    title.split_once('@').map_or(title, |(name, _)| name)
}
