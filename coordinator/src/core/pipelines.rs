//! Resolves pipeline names and the options of their runs.

use super::{
    form, keys,
    tables::{Keys, Manner, Pipelines},
    view::{Typed, View, ViewError},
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
const DATABASES_TOLD_MAX: usize = 1_000;
/// Schema keyword that restricts a parameter to the existing databases or to the run's inputs.
const ENUM_FROM: &str = "enumFrom";

/// A pipeline that is ready to run.
#[derive(Debug, Clone, PartialEq)]
pub enum Chosen {
    BuiltIn(&'static str),
    /// Installed from a package.
    Installed(PipelineId, Box<Installed>),
}

/// Looks up a pipeline by id, by `NAME@VERSION`, or by name alone, which selects the newest version.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn choose(view: &dyn View, named: &str) -> Result<Option<Chosen>, ViewError> {
    if let Some((name, _)) = BUILT_IN.iter().find(|(name, _)| *name == named) {
        return Ok(Some(Chosen::BuiltIn(name)));
    }
    let mut newest: Option<(PipelineId, Installed)> = None;
    for entry in view.scan_records::<Pipelines>(&[], None) {
        let (id, record) = entry?;
        let Some(installed) = record.installed else { continue };
        let manifest = &installed.manifest;
        if id.as_str() == named || manifest.title() == named {
            return Ok(Some(Chosen::Installed(id, Box::new(installed))));
        }
        let is_newer = newest.as_ref().is_none_or(|(_, other)| other.manifest.version < manifest.version);
        if manifest.name == named && is_newer {
            newest = Some((id, installed));
        }
    }
    Ok(newest.map(|(id, installed)| Chosen::Installed(id, Box::new(installed))))
}

impl Chosen {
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
    pub fn form(&self) -> Value {
        match self {
            Self::BuiltIn(_) => no_parameters(),
            Self::Installed(_, installed) => installed.form.clone(),
        }
    }

    /// Returns whether runs can be split across nodes. Tissue detection is faster than splitting it would be.
    fn is_partable(&self) -> bool {
        match self {
            Self::BuiltIn(name) => *name != "tissue",
            Self::Installed(_, installed) => installed.manifest.split.is_some(),
        }
    }

    /// Validates parameters against the schema for these inputs.
    ///
    /// # Errors
    /// Fails if the state cannot be read. The inner error is a message for the user.
    pub fn fits(
        &self,
        view: &dyn View,
        inputs: &[MaterialId],
        parameters: &Value,
    ) -> Result<Result<(), String>, ViewError> {
        let ids: Vec<_> = inputs.iter().map(ToString::to_string).collect();
        Ok(form::check(&filled(view, self.form(), &ids)?, parameters))
    }

    /// Returns the options for a run with these parameters.
    ///
    /// # Errors
    /// Fails if the state cannot be read. The inner error is a message for the user about a missing or oversized
    /// database.
    pub fn manner(
        &self,
        view: &dyn View,
        parameters: &Value,
        parts: Option<u32>,
    ) -> Result<Result<Manner, String>, ViewError> {
        let parts_max = if self.is_partable() { parts.unwrap_or(RUN_PARTS_MAX) } else { 0 };
        let mut manner = Manner { parts_max: if parts_max > 1 { parts_max } else { 0 }, ..Manner::default() };
        if matches!(self, Self::Installed(_, installed) if installed.manifest.input_folder) {
            // The batch fills it in when it selects its files.
            manner.input_folder = Some(Box::default());
        }
        let Self::Installed(id, installed) = self else { return Ok(Ok(manner)) };
        manner.package = Some(id.clone());
        let chosen = properties(&installed.form).filter(|(_, property)| property[ENUM_FROM] == DATABASES);
        let chosen = chosen.filter_map(|(name, _)| parameters[name].as_str().map(str::to_owned));
        let names: BTreeSet<_> = installed.manifest.databases.iter().cloned().chain(chosen).collect();
        for name in names {
            let prefix = [keys::text(DATABASES), format!("{name}/").into_bytes()].concat();
            let before = manner.databases.len();
            for entry in view.scan_records::<Keys>(&prefix, None).take(DATABASE_FILES_MAX + 1) {
                let ((_, key), material) = entry?;
                manner.databases.push(DatabaseFile { key, material });
            }
            if manner.databases.len() - before > DATABASE_FILES_MAX {
                return Ok(Err(format!("the database '{name}' has more than {DATABASE_FILES_MAX} files")));
            }
            if manner.databases.len() == before {
                return Ok(Err(format!(
                    "there is no database '{name}': the space '{DATABASES}' has no files under '{name}/'"
                )));
            }
        }
        Ok(Ok(manner))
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
pub fn filled(view: &dyn View, mut form: Value, inputs: &[String]) -> Result<Value, ViewError> {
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
fn databases(view: &dyn View) -> Result<Vec<String>, ViewError> {
    let mut names = Vec::<String>::new();
    let mut after = None;
    let space = keys::text(DATABASES);
    loop {
        let next = view.scan_keys::<Keys>(&space, after.as_ref()).next().transpose()?;
        let Some((_, key)) = next else { return Ok(names) };
        let name = key.split_once('/').map(|(name, _)| name.to_owned());
        // Skip to the next folder: '0' follows '/' in ASCII.
        after = Some((DATABASES.to_owned(), name.as_ref().map_or(key, |name| format!("{name}0"))));
        names.extend(name);
        if names.len() >= DATABASES_TOLD_MAX {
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
    use crate::core::view::{Memory, stored_key, stored_record};

    fn view() -> Memory {
        let mut view = Memory::new();
        for key in ["hg19/genome.fa", "hg38/a.fa", "hg38/b.fa", "readme.txt"] {
            let key = stored_key::<Keys>(&(DATABASES.to_owned(), key.to_owned()));
            let record = stored_record::<Keys>(&key, &"m-1".parse().unwrap()).unwrap();
            view.insert(key, record);
        }
        view
    }

    #[test]
    fn databases_are_the_folders_of_their_space() {
        assert_eq!(databases(&view()).unwrap(), ["hg19", "hg38"]);
        let form = json!({ "properties": { "genome": { "type": "string", "enumFrom": "databases" }, "n": {} } });
        let filled = filled(&view(), form, &[]).unwrap();
        assert_eq!(filled["properties"]["genome"]["enum"], json!(["hg19", "hg38"]));
        assert!(filled["properties"]["n"]["enum"].is_null());
    }

    #[test]
    fn built_in_pipelines_resolve_by_name() {
        let tissue = choose(&view(), "tissue").unwrap().unwrap();
        assert_eq!(tissue.manner(&view(), &json!({}), None).unwrap(), Ok(Manner::default()));
        let nuclei = choose(&view(), "nuclei").unwrap().unwrap();
        assert_eq!(nuclei.manner(&view(), &json!({}), None).unwrap().unwrap().parts_max, RUN_PARTS_MAX);
        assert_eq!(nuclei.manner(&view(), &json!({}), Some(1)).unwrap(), Ok(Manner::default()));
        assert_eq!(choose(&view(), "install").unwrap(), None, "users cannot submit it");
    }
}
