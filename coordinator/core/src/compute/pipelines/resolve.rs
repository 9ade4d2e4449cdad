//! Resolves pipeline names and the options of their runs.

use super::{admission::check_space_limits, databases, parameter_schema};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            pipelines::{Pipelines, name_in, title_in},
            runs::RunOptions,
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{
        question::{Action, Resource},
        subject::Subject,
    },
};
use microtome_proto::{
    MaterialId, PipelineId,
    limits::RUN_PARTS_MAX,
    pipeline::{BUILT_IN, DATABASES, IHC, Inputs, Installed, built_in_parameters, with_defaults},
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Schema keyword that restricts a parameter to the existing databases or to the run's inputs.
const ENUM_FROM: &str = "enumFrom";

const MEMORY_MB_MIN: u64 = 16;

/// A pipeline that is ready to run.
#[derive(Debug, Clone, PartialEq)]
pub enum ResolvedPipeline {
    BuiltIn(&'static str),
    /// Installed from a package, for everybody or into a space.
    Installed(PipelineId, Box<Installed>, Option<String>),
}

/// Looks up a pipeline by id, by `NAME@VERSION`, or by name alone, which selects the newest version.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn resolve_pipeline(
    view: &dyn StateReader,
    caller: &Subject,
    reference: &str,
) -> Result<Option<ResolvedPipeline>, StateError> {
    let built_in =
        BUILT_IN.iter().find(|(name, _)| *name == reference).map(|(name, _)| ResolvedPipeline::BuiltIn(name));
    if built_in.is_some() && reference != IHC {
        return Ok(built_in);
    }
    let installed = newest(view, caller, |id, Installed { manifest, .. }, space| {
        id.as_str() == reference
            || title_in(space, manifest) == reference
            || name_in(space, &manifest.name) == reference
    })?;
    Ok(installed.or(built_in))
}

/// Returns the full name of a space's pipeline that was named without its space.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn name_with_space(view: &dyn StateReader, caller: &Subject, name: &str) -> Result<Option<String>, StateError> {
    Ok(match newest(view, caller, |_, installed, _| installed.manifest.name == name)? {
        Some(ResolvedPipeline::Installed(_, _, space)) => Some(name_in(space.as_deref(), name)),
        _ => None,
    })
}

/// Looks up the pipeline that lists an image name under `tes_images`. In a space, the name starts with `SPACE/`.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn resolve_image(
    view: &dyn StateReader,
    caller: &Subject,
    image: &str,
) -> Result<Option<ResolvedPipeline>, StateError> {
    newest(view, caller, |_, installed, space| {
        installed.manifest.tes_images.iter().any(|name| name_in(space, name) == image)
    })
}

/// Returns the newest matching version. Pipelines of administrators go before those of spaces.
fn newest(
    view: &dyn StateReader,
    caller: &Subject,
    matches: impl Fn(&PipelineId, &Installed, Option<&str>) -> bool,
) -> Result<Option<ResolvedPipeline>, StateError> {
    let mut found = Vec::new();
    for entry in view.scan_records::<Pipelines>(&[], None) {
        let (id, record) = entry?;
        let space = record.options.space.as_deref();
        if record.installed.as_ref().is_some_and(|installed| matches(&id, installed, space))
            && caller.may(view, Action::See, Resource::Pipeline(&record))?
        {
            found.extend(record.installed.map(|installed| (id, installed, record.options.space)));
        }
    }
    let newest =
        found.into_iter().max_by_key(|(_, installed, space)| (space.is_none(), installed.manifest.version.clone()));
    Ok(newest.map(|(id, installed, space)| ResolvedPipeline::Installed(id, Box::new(installed), space)))
}

impl ResolvedPipeline {
    /// Returns the name recorded on runs, including the version for an installed pipeline.
    pub fn title(&self) -> String {
        match self {
            Self::BuiltIn(name) => (*name).to_owned(),
            Self::Installed(_, installed, space) => title_in(space.as_deref(), &installed.manifest),
        }
    }

    /// How many inputs it takes.
    pub fn inputs(&self) -> Inputs {
        match self {
            Self::BuiltIn(_) => Inputs::default(),
            Self::Installed(_, installed, _) => installed.manifest.inputs,
        }
    }

    /// Whether a batch skips other files. A package says so in its form, because the manifest can get no new field.
    pub fn takes_only_slides(&self) -> bool {
        match self {
            Self::BuiltIn(_) => true,
            Self::Installed(_, installed, _) => {
                installed.manifest.split.is_some() || installed.form["inputKind"] == "slide"
            }
        }
    }

    /// JSON Schema of its parameters.
    pub fn parameter_schema(&self) -> Value {
        match self {
            Self::BuiltIn(name) => built_in_parameters(name),
            Self::Installed(_, installed, _) => installed.form.clone(),
        }
    }

    /// Returns whether runs can be split across nodes. Tissue detection is faster than splitting it would be.
    fn is_splittable(&self) -> bool {
        match self {
            Self::BuiltIn(name) => *name != "tissue",
            Self::Installed(_, installed, _) => installed.manifest.split.is_some(),
        }
    }

    /// Validates parameters against the schema for these inputs.
    ///
    /// # Errors
    /// Fails if the state cannot be read. The inner error is a message for the user.
    pub fn validate_parameters(
        &self,
        view: &dyn StateReader,
        inputs: &[MaterialId],
        parameters: &Value,
    ) -> Result<Result<(), String>, StateError> {
        let ids: Vec<_> = inputs.iter().map(ToString::to_string).collect();
        Ok(parameter_schema::validate(&expand_schema(view, self.parameter_schema(), &ids)?, parameters)
            .and_then(|()| self.check_thresholds(parameters)))
    }

    fn check_thresholds(&self, parameters: &Value) -> Result<(), String> {
        let Self::BuiltIn(IHC) = self else { return Ok(()) };
        let all = with_defaults(parameters, &self.parameter_schema());
        let [weak, moderate, strong] = ["dab_weak", "dab_moderate", "dab_strong"].map(|name| &all[name]);
        let rise = [weak, moderate, strong].map(Value::as_f64).is_sorted();
        rise.then_some(()).ok_or_else(|| {
            format!("dab_weak, dab_moderate and dab_strong must rise, but are {weak}, {moderate} and {strong}")
        })
    }

    /// Returns the options for a run with these parameters.
    ///
    /// # Errors
    /// Fails if the state cannot be read. The inner error is a message for the user.
    pub fn options(
        &self,
        view: &dyn StateReader,
        parameters: &Value,
        parts: Option<u32>,
    ) -> Result<Result<RunOptions, String>, StateError> {
        let parts_max = if self.is_splittable() { parts.unwrap_or(RUN_PARTS_MAX) } else { 0 };
        let mut options = RunOptions { shards_max: if parts_max > 1 { parts_max } else { 0 }, ..RunOptions::default() };
        if matches!(self, Self::Installed(_, installed, _) if installed.manifest.input_folder) {
            // The batch fills it in when it selects its files.
            options.input_folder = Some(Box::default());
        }
        let Self::Installed(id, installed, space) = self else { return Ok(Ok(options)) };
        // The limits may have been lowered since the installation.
        if let Err(reason) = check_space_limits(view, space.as_deref(), Some(&installed.manifest))? {
            return Ok(Err(reason));
        }
        options.package = Some(id.clone());
        let chosen = properties(&installed.form).filter(|(_, property)| property[ENUM_FROM] == DATABASES);
        let chosen = chosen.filter_map(|(name, _)| parameters[name].as_str().map(str::to_owned));
        let names: BTreeSet<_> = installed.manifest.databases.iter().cloned().chain(chosen).collect();
        for name in names {
            if let Err(reason) = databases::add(view, &name, &mut options)? {
                return Ok(Err(reason));
            }
        }
        Ok(Ok(options))
    }

    /// Checks that runs may have this memory in place of the package's. The inner error is a message for the user.
    pub fn check_memory(
        &self,
        view: &dyn StateReader,
        memory_mb: Option<u64>,
    ) -> Result<Result<(), String>, StateError> {
        let Some(memory_mb) = memory_mb else { return Ok(Ok(())) };
        let Self::Installed(_, installed, space) = self else {
            return Ok(Err("a built-in analysis takes the memory that it needs: leave the option out".to_owned()));
        };
        if memory_mb < MEMORY_MB_MIN {
            return Ok(Err(format!("no program starts with {memory_mb} MiB of memory: give a unit, as in 8G")));
        }
        let mut manifest = installed.manifest.clone();
        manifest.resources.memory_mb = memory_mb;
        check_space_limits(view, space.as_deref(), Some(&manifest))
    }
}

/// Returns the schema of a pipeline without parameters.
pub fn no_parameters() -> Value {
    json!({ "type": "object", "properties": {}, "additionalProperties": false })
}

/// Expands each `enumFrom` in a schema to the current databases or the run's inputs.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn expand_schema(view: &dyn StateReader, mut form: Value, inputs: &[String]) -> Result<Value, StateError> {
    let from: Vec<_> = properties(&form)
        .filter_map(|(name, property)| Some((name.to_owned(), property[ENUM_FROM].as_str()?.to_owned())))
        .collect();
    for (name, from) in from {
        let values = match from.as_str() {
            DATABASES => databases::names(view)?,
            "inputs" if !inputs.is_empty() => inputs.to_vec(),
            _ => continue,
        };
        // An empty `enum` is invalid, so use one that no real value matches.
        form["properties"][&name]["enum"] = if values.is_empty() { json!([null]) } else { json!(values) };
    }
    Ok(form)
}

fn properties(form: &Value) -> impl Iterator<Item = (&str, &Value)> {
    form["properties"].as_object().into_iter().flatten().map(|(name, property)| (name.as_str(), property))
}

pub(crate) fn without_version(pipeline: &str) -> &str {
    pipeline.rsplit_once('@').map_or(pipeline, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::{
        encoding::stored_records::{stored_key, stored_record},
        records::space_files::FilesByKey,
        state::reader::MemoryState,
    };

    const ADMIN: Subject = Subject::administrator();

    fn view() -> MemoryState {
        let mut view = MemoryState::new();
        for key in ["hg19/genome.fa", "hg38/a.fa", "hg38/b.fa", "readme.txt"] {
            let key = stored_key::<FilesByKey>(&(DATABASES.to_owned(), key.to_owned()));
            let record = stored_record::<FilesByKey>(&key, &"m-1".parse().unwrap()).unwrap();
            view.insert(key, record);
        }
        view
    }

    #[test]
    fn databases_are_the_folders_of_their_space() {
        assert_eq!(databases::names(&view()).unwrap(), ["hg19", "hg38"]);
        let form = json!({ "properties": { "genome": { "type": "string", "enumFrom": "databases" }, "n": {} } });
        let expanded = expand_schema(&view(), form, &[]).unwrap();
        assert_eq!(expanded["properties"]["genome"]["enum"], json!(["hg19", "hg38"]));
        assert!(expanded["properties"]["n"]["enum"].is_null());
    }

    #[test]
    fn built_in_pipelines_resolve_by_name() {
        let tissue = resolve_pipeline(&view(), &ADMIN, "tissue").unwrap().unwrap();
        assert_eq!(tissue.options(&view(), &json!({}), None).unwrap(), Ok(RunOptions::default()));
        let nuclei = resolve_pipeline(&view(), &ADMIN, "nuclei").unwrap().unwrap();
        assert_eq!(nuclei.options(&view(), &json!({}), None).unwrap().unwrap().shards_max, RUN_PARTS_MAX);
        assert_eq!(nuclei.options(&view(), &json!({}), Some(1)).unwrap(), Ok(RunOptions::default()));
        assert_eq!(resolve_pipeline(&view(), &ADMIN, "install").unwrap(), None, "users cannot submit it");
    }
}
