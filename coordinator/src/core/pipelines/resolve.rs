//! Resolves pipeline names and the options of their runs.

use super::{parameter_schema, records::Pipelines};
use crate::core::{
    runs::records::RunOptions,
    spaces::records::FilesByKey,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{
    MaterialId, PipelineId,
    internal::DatabaseFile,
    limits::RUN_PARTS_MAX,
    pipeline::{BUILT_IN, Inputs, Installed},
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The space whose folders are databases.
pub const DATABASES: &str = "databases";
/// Maximum number of files in a database.
const DATABASE_FILES_MAX: usize = 100;
/// Maximum number of databases listed in a parameter schema.
const DATABASES_LISTED_MAX: usize = 1_000;
/// Schema keyword that restricts a parameter to the existing databases or to the run's inputs.
const ENUM_FROM: &str = "enumFrom";

/// A pipeline that is ready to run.
#[derive(Debug, Clone, PartialEq)]
pub enum ResolvedPipeline {
    BuiltIn(&'static str),
    /// Installed from a package.
    Installed(PipelineId, Box<Installed>),
}

/// Looks up a pipeline by id, by `NAME@VERSION`, or by name alone, which selects the newest version.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn resolve_pipeline(view: &dyn StateReader, reference: &str) -> Result<Option<ResolvedPipeline>, StateError> {
    if let Some((name, _)) = BUILT_IN.iter().find(|(name, _)| *name == reference) {
        return Ok(Some(ResolvedPipeline::BuiltIn(name)));
    }
    let mut newest: Option<(PipelineId, Installed)> = None;
    for entry in view.scan_records::<Pipelines>(&[], None) {
        let (id, record) = entry?;
        let Some(installed) = record.installed else { continue };
        let manifest = &installed.manifest;
        if id.as_str() == reference || manifest.title() == reference {
            return Ok(Some(ResolvedPipeline::Installed(id, Box::new(installed))));
        }
        let is_newer = newest.as_ref().is_none_or(|(_, other)| other.manifest.version < manifest.version);
        if manifest.name == reference && is_newer {
            newest = Some((id, installed));
        }
    }
    Ok(newest.map(|(id, installed)| ResolvedPipeline::Installed(id, Box::new(installed))))
}

impl ResolvedPipeline {
    /// Returns the name recorded on runs, including the version for an installed pipeline.
    pub fn title(&self) -> String {
        match self {
            Self::BuiltIn(name) => (*name).to_owned(),
            Self::Installed(_, installed) => installed.manifest.title(),
        }
    }

    /// How many inputs it takes.
    pub fn inputs(&self) -> Inputs {
        match self {
            Self::BuiltIn(_) => Inputs::default(),
            Self::Installed(_, installed) => installed.manifest.inputs,
        }
    }

    /// JSON Schema of its parameters.
    pub fn parameter_schema(&self) -> Value {
        match self {
            Self::BuiltIn(_) => built_in_parameters(),
            Self::Installed(_, installed) => installed.form.clone(),
        }
    }

    /// Returns whether runs can be split across nodes. Tissue detection is faster than splitting it would be.
    fn is_splittable(&self) -> bool {
        match self {
            Self::BuiltIn(name) => *name != "tissue",
            Self::Installed(_, installed) => installed.manifest.split.is_some(),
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
        Ok(parameter_schema::validate(&expand_schema(view, self.parameter_schema(), &ids)?, parameters))
    }

    /// Returns the options for a run with these parameters.
    ///
    /// # Errors
    /// Fails if the state cannot be read. The inner error is a message for the user about a missing or oversized
    /// database.
    pub fn options(
        &self,
        view: &dyn StateReader,
        parameters: &Value,
        parts: Option<u32>,
    ) -> Result<Result<RunOptions, String>, StateError> {
        let parts_max = if self.is_splittable() { parts.unwrap_or(RUN_PARTS_MAX) } else { 0 };
        let mut options = RunOptions { shards_max: if parts_max > 1 { parts_max } else { 0 }, ..RunOptions::default() };
        if matches!(self, Self::Installed(_, installed) if installed.manifest.input_folder) {
            // The batch fills it in when it selects its files.
            options.input_folder = Some(Box::default());
        }
        let Self::Installed(id, installed) = self else { return Ok(Ok(options)) };
        options.package = Some(id.clone());
        let chosen = properties(&installed.form).filter(|(_, property)| property[ENUM_FROM] == DATABASES);
        let chosen = chosen.filter_map(|(name, _)| parameters[name].as_str().map(str::to_owned));
        let names: BTreeSet<_> = installed.manifest.databases.iter().cloned().chain(chosen).collect();
        for name in names {
            let prefix = [key_encoding::text(DATABASES), format!("{name}/").into_bytes()].concat();
            let before = options.databases.len();
            for entry in view.scan_records::<FilesByKey>(&prefix, None).take(DATABASE_FILES_MAX + 1) {
                let ((_, key), material) = entry?;
                options.databases.push(DatabaseFile { key, material });
            }
            if options.databases.len() - before > DATABASE_FILES_MAX {
                return Ok(Err(format!("the database '{name}' has more than {DATABASE_FILES_MAX} files")));
            }
            if options.databases.len() == before {
                return Ok(Err(format!(
                    "there is no database '{name}': the space '{DATABASES}' has no files under '{name}/'"
                )));
            }
        }
        Ok(Ok(options))
    }
}

/// Returns the schema that all built-in analyses share.
pub fn built_in_parameters() -> Value {
    let region = json!({
        "title": "Region",
        "description": "Limits the analysis to a GeoJSON polygon, in pixels of level 0.",
        "type": "object",
        "format": "geojson",
        "properties": { "type": { "enum": ["Polygon", "MultiPolygon"] }, "coordinates": { "type": "array" } },
        "required": ["type", "coordinates"],
    });
    json!({ "type": "object", "properties": { "region": region }, "additionalProperties": false })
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
            DATABASES => databases(view)?,
            "inputs" if !inputs.is_empty() => inputs.to_vec(),
            _ => continue,
        };
        // An empty `enum` is invalid, so use one that no real value matches.
        form["properties"][&name]["enum"] = if values.is_empty() { json!([null]) } else { json!(values) };
    }
    Ok(form)
}

/// Returns the names of all databases.
fn databases(view: &dyn StateReader) -> Result<Vec<String>, StateError> {
    let mut names = Vec::<String>::new();
    let mut after = None;
    let space = key_encoding::text(DATABASES);
    loop {
        let next = view.scan_keys::<FilesByKey>(&space, after.as_ref()).next().transpose()?;
        let Some((_, key)) = next else { return Ok(names) };
        let name = key.split_once('/').map(|(name, _)| name.to_owned());
        // Skip to the next folder: '0' follows '/' in ASCII.
        after = Some((DATABASES.to_owned(), name.as_ref().map_or(key, |name| format!("{name}0"))));
        names.extend(name);
        if names.len() >= DATABASES_LISTED_MAX {
            return Ok(names);
        }
    }
}

fn properties(form: &Value) -> impl Iterator<Item = (&str, &Value)> {
    form["properties"].as_object().into_iter().flatten().map(|(name, property)| (name.as_str(), property))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::state::reader::{MemoryState, stored_key, stored_record};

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
        assert_eq!(databases(&view()).unwrap(), ["hg19", "hg38"]);
        let form = json!({ "properties": { "genome": { "type": "string", "enumFrom": "databases" }, "n": {} } });
        let expanded = expand_schema(&view(), form, &[]).unwrap();
        assert_eq!(expanded["properties"]["genome"]["enum"], json!(["hg19", "hg38"]));
        assert!(expanded["properties"]["n"]["enum"].is_null());
    }

    #[test]
    fn built_in_pipelines_resolve_by_name() {
        let tissue = resolve_pipeline(&view(), "tissue").unwrap().unwrap();
        assert_eq!(tissue.options(&view(), &json!({}), None).unwrap(), Ok(RunOptions::default()));
        let nuclei = resolve_pipeline(&view(), "nuclei").unwrap().unwrap();
        assert_eq!(nuclei.options(&view(), &json!({}), None).unwrap().unwrap().shards_max, RUN_PARTS_MAX);
        assert_eq!(nuclei.options(&view(), &json!({}), Some(1)).unwrap(), Ok(RunOptions::default()));
        assert_eq!(resolve_pipeline(&view(), "install").unwrap(), None, "users cannot submit it");
    }
}
