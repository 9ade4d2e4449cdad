//! Which pipeline is meant by a name, and what a run of it needs.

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
/// Files of one database.
const DATABASE_FILES_MAX: usize = 100;
/// Databases that a form lists.
const DATABASES_TOLD_MAX: usize = 1_000;
/// Where a form says that a parameter's values are databases that are there, or the run's inputs.
const ENUM_FROM: &str = "enumFrom";

/// A pipeline that runs can be submitted of.
#[derive(Debug, Clone, PartialEq)]
pub enum Chosen {
    /// One that is part of the program.
    BuiltIn(&'static str),
    /// One that came as a package.
    Installed(PipelineId, Box<Installed>),
}

/// The pipeline that is meant: by `NAME@VERSION`, by the name alone its newest version, by the id.
///
/// # Errors
/// Where the state cannot be read.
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
    /// What its runs are called by: of an installed one with its version.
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

    /// Whether its runs can be parted among nodes. Looking for tissue takes less than parting that.
    fn is_partable(&self) -> bool {
        match self {
            Self::BuiltIn(name) => *name != "tissue",
            Self::Installed(_, installed) => installed.manifest.split.is_some(),
        }
    }

    /// Whether a run of it can have these inputs and parameters.
    ///
    /// # Errors
    /// Where the state cannot be read; within, sentences for the user.
    pub fn fits(
        &self,
        view: &dyn View,
        inputs: &[MaterialId],
        parameters: &Value,
    ) -> Result<Result<(), String>, ViewError> {
        let ids: Vec<_> = inputs.iter().map(ToString::to_string).collect();
        Ok(form::check(&filled(view, self.form(), &ids)?, parameters))
    }

    /// How a run of it with these parameters is carried out.
    ///
    /// # Errors
    /// Where the state cannot be read; within, a sentence for the user: a database that is not there.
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
                    "there is no database '{name}': no file lies under '{name}/' in the space '{DATABASES}'"
                )));
            }
        }
        Ok(Ok(manner))
    }
}

/// JSON Schema of what takes no parameters.
pub fn no_parameters() -> Value {
    json!({ "type": "object", "properties": {}, "additionalProperties": false })
}

/// A form as it is for the time being: where a parameter's values are databases, those that are there; where they are the
/// run's inputs, these.
///
/// # Errors
/// Where the state cannot be read.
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
        // A schema must not have an empty list there: then nothing fits.
        form["properties"][&name]["enum"] = if values.is_empty() { json!([null]) } else { json!(values) };
    }
    Ok(form)
}

/// The names of the databases that are there.
fn databases(view: &dyn View) -> Result<Vec<String>, ViewError> {
    let mut names = Vec::<String>::new();
    let mut after = None;
    let space = keys::text(DATABASES);
    loop {
        let next = view.scan_keys::<Keys>(&space, after.as_ref()).next().transpose()?;
        let Some((_, key)) = next else { return Ok(names) };
        let name = key.split_once('/').map(|(name, _)| name.to_owned());
        // The next folder: '0' is what follows '/'.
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
    fn what_is_part_of_the_program_needs_no_more_than_its_name() {
        let tissue = choose(&view(), "tissue").unwrap().unwrap();
        assert_eq!(tissue.manner(&view(), &json!({}), None).unwrap(), Ok(Manner::default()));
        let nuclei = choose(&view(), "nuclei").unwrap().unwrap();
        assert_eq!(nuclei.manner(&view(), &json!({}), None).unwrap().unwrap().parts_max, RUN_PARTS_MAX);
        assert_eq!(nuclei.manner(&view(), &json!({}), Some(1)).unwrap(), Ok(Manner::default()));
        assert_eq!(choose(&view(), "install").unwrap(), None, "nobody submits that");
    }
}
