//! Server configuration. Command-line flags override environment variables, which override `cluster.toml`.
//!
//! Every value has a default. Errors name the line, variable or flag that the invalid value came from.

mod alerts;
mod archives;
mod auth;
mod coordinator;
mod dicom;
mod effective;
mod env_and_flags;
mod file;
mod folder_list;
mod local_coordinator;
mod node;
mod pipeline_programs_and_notifications;
mod redacted_for_backup;
mod require_mount;
mod reverse_proxy;
mod setting_validation;
mod sources;
mod systemd_credentials;
mod tls;
mod traces;
mod whole_config_check;

use crate::user_input::{typo_suggestions::UnknownVariable, variable_names::VARIABLES};
pub(crate) use effective::EffectiveValue;
use effective::EffectiveValues;
use env_and_flags::FromText;
use file::{ConfigFile, ConfigValue};
use microtome_proto::CoordinatorId;
pub(crate) use setting_validation::unreachable_loopback;
use std::{
    collections::{BTreeMap, BTreeSet},
    env, fmt,
    path::Path,
    sync::{Mutex, PoisonError},
};

/// An invalid setting. The message names the value and its origin.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ConfigError(String);

impl ConfigError {
    pub(crate) fn at(origin: impl fmt::Display, message: impl fmt::Display) -> Self {
        Self(format!("{origin}: {message}"))
    }

    pub(crate) fn plain(text: &str) -> Self {
        Self(text.to_owned())
    }
}

/// Where a value was set: a line of the file, a variable or a flag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SettingOrigin(String);

impl SettingOrigin {
    fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }
}

/// A value and its origin, which is `None` for a default.
#[derive(Debug, Clone)]
struct Setting<T> {
    value: T,
    origin: Option<SettingOrigin>,
}

impl<T> Setting<T> {
    fn is_variable(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.0.starts_with("MICROTOME_"))
    }

    fn invalid(&self, message: impl fmt::Display) -> ConfigError {
        ConfigError::at(self.origin.as_ref().map_or("the configuration", |origin| origin.0.as_str()), message)
    }
}

/// Per-machine settings from the command line.
#[derive(Debug, Default, Clone)]
pub(crate) struct ConfigFlags {
    pub(crate) admission_key_file: Option<String>,
    pub(crate) without_authentication: bool,
    pub(crate) id: Option<CoordinatorId>,
    pub(crate) listen: Option<String>,
    pub(crate) url: Option<String>,
    pub(crate) public_url: Option<String>,
    pub(crate) data_dir: Option<String>,
    pub(crate) name: Option<String>,
    pub(crate) zone: Option<String>,
    pub(crate) labels: Vec<(String, String)>,
    /// URLs for a node, `ID=URL` for a coordinator.
    pub(crate) coordinators: Vec<String>,
    /// Gives the data folder a new node identity.
    pub(crate) new_identity: bool,
}

/// The configuration file and the environment variables.
pub(crate) struct ConfigLayers {
    file: ConfigFile,
    variables: BTreeMap<String, String>,
    /// The values resolved so far.
    effective: EffectiveValues,
    /// Warnings about these values.
    value_warnings: Mutex<BTreeSet<String>>,
}

impl ConfigLayers {
    /// Loads the file, if any, and the process environment.
    pub(crate) fn load(path: Option<&Path>) -> Result<Self, ConfigError> {
        Ok(Self::with_environment(path.map(ConfigFile::read).transpose()?.unwrap_or_default()))
    }

    /// Like [`load`](Self::load), for a file that is not written yet. Errors refer to it as `name`.
    pub(crate) fn from_text(name: &str, text: String) -> Result<Self, ConfigError> {
        ConfigFile::parse(name, text).map(Self::with_environment)
    }

    fn with_environment(file: ConfigFile) -> Self {
        let variables = env::vars_os().filter_map(|(name, value)| {
            let name = name.into_string().ok().filter(|name| name.starts_with("MICROTOME_"))?;
            Some((name, value.to_string_lossy().into_owned()))
        });
        Self {
            file,
            variables: variables.collect(),
            effective: EffectiveValues::default(),
            value_warnings: Mutex::default(),
        }
    }

    #[cfg(test)]
    fn of(text: &str, variables: &[(&str, &str)]) -> Result<Self, ConfigError> {
        let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let file = ConfigFile::parse("cluster.toml", text.to_owned())?;
        Ok(Self { file, variables, effective: EffectiveValues::default(), value_warnings: Mutex::default() })
    }

    /// Returns warnings about unknown variables and about the settings resolved so far.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let unknown = self.variables.keys().filter_map(|name| UnknownVariable::of(name));
        let value_warnings = self.value_warnings.lock().unwrap_or_else(PoisonError::into_inner);
        unknown.map(|variable| variable.describe()).chain(value_warnings.iter().cloned()).collect()
    }

    fn warn(&self, origin: Option<&SettingOrigin>, message: &str) {
        let origin = origin.map_or("the configuration", |origin| origin.0.as_str());
        self.value_warnings.lock().unwrap_or_else(PoisonError::into_inner).insert(format!("{origin}: {message}"));
    }

    /// The value from the flag, the variable `MICROTOME_…` or the file, in this order.
    fn get<T: Clone + FromText>(
        &self,
        value: &ConfigValue<T>,
        flag: Option<&str>,
        variable: &str,
    ) -> Result<Option<Setting<T>>, ConfigError> {
        let configured = value
            .as_ref()
            .map(|value| Setting { value: value.get_ref().clone(), origin: Some(self.file.origin(value)) });
        let text = flag.or_else(|| self.variables.get(&format!("MICROTOME_{variable}")).map(String::as_str));
        let text = text.or_else(|| value.as_ref().map(|value| self.file.source_text(value)));
        let found = self.apply_overrides(configured, flag, variable)?;
        if let Some((setting, text)) = found.as_ref().zip(text)
            && let Some(message) = setting.value.warning(text)
        {
            self.warn(setting.origin.as_ref(), &message);
        }
        Ok(found)
    }

    /// Overrides `fallback` with the flag or the variable, if either is set.
    fn apply_overrides<T: FromText>(
        &self,
        fallback: Option<Setting<T>>,
        flag: Option<&str>,
        variable: &str,
    ) -> Result<Option<Setting<T>>, ConfigError> {
        debug_assert!(VARIABLES.contains(&variable), "{variable} is missing in the list");
        let (name, variable) = (variable, format!("MICROTOME_{variable}"));
        let found = match (flag, self.variables.get(&variable)) {
            (Some(text), _) => Some((format!("'{text}' on the command line"), text)),
            (None, Some(text)) => Some((variable, text.as_str())),
            (None, None) => None,
        };
        let found = match found {
            Some((origin, text)) => {
                let value = T::from_text(text).map_err(|message| ConfigError::at(&origin, message))?;
                Some(Setting { value, origin: Some(SettingOrigin(origin)) })
            }
            None => fallback,
        };
        if let Some(setting) = &found {
            self.record(name, setting);
        }
        Ok(found)
    }

    fn record<T: FromText>(&self, variable: &str, setting: &Setting<T>) {
        let origin = setting.origin.as_ref().map(|origin| origin.0.as_str());
        self.effective.record(variable, setting.value.describe(), origin);
    }

    fn or_default<T: FromText>(
        &self,
        found: Option<Setting<T>>,
        variable: &str,
        default: impl FnOnce() -> T,
    ) -> Setting<T> {
        found.unwrap_or_else(|| {
            let setting = Setting { value: default(), origin: None };
            self.record(variable, &setting);
            setting
        })
    }

    fn get_or<T: Clone + FromText>(
        &self,
        configured: &ConfigValue<T>,
        flag: Option<&str>,
        variable: &str,
        default: T,
    ) -> Result<Setting<T>, ConfigError> {
        Ok(self.or_default(self.get(configured, flag, variable)?, variable, || default))
    }

    fn get_or_else(
        &self,
        configured: Option<&ConfigValue<String>>,
        flag: Option<&str>,
        variable: &str,
        default: impl FnOnce() -> String,
    ) -> Result<Setting<String>, ConfigError> {
        let found = self.get(configured.unwrap_or(&None), flag, variable)?;
        Ok(self.or_default(found, variable, default))
    }
}

/// A node's data folder, unless another is set.
pub(crate) const NODE_DATA_DIR: &str = "microtome-data/node";

#[cfg(test)]
mod tests;
