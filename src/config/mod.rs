//! Server configuration. Command-line flags override environment variables, which override `cluster.toml`.
//!
//! Every value has a default. Errors name the line, variable or flag that the invalid value came from.

mod alerts;
mod archives;
mod auth;
mod backup_copy;
mod credentials;
mod effective;
mod env_and_flags;
mod file;
mod mount;
mod own_coordinator;
mod programs_and_messages;
mod proxy;
mod setting_validation;
mod sizes_and_durations;
mod tls;
mod traces;
mod typo_suggestions;
mod validate;

pub(crate) use effective::EffectiveValue;
use effective::EffectiveValues;
pub(crate) use env_and_flags::parse_pair;
use env_and_flags::{FromText, comma_list};
use file::{ConfigFile, ConfigValue};
use microtome_coordinator::{
    Config as CoordinatorConfig,
    backup::{RestoreTarget, SavedConfiguration},
};
use microtome_node::{CheckConfig, Config as NodeConfig, FolderOptions};
use microtome_proto::CoordinatorId;
pub(crate) use setting_validation::unreachable_loopback;
use sizes_and_durations::ConfigDuration;
pub(crate) use sizes_and_durations::{Size, parse_duration};
use std::{
    collections::{BTreeMap, BTreeSet},
    env, fmt,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::Duration,
};
use typo_suggestions::UnknownVariable;
pub(crate) use typo_suggestions::find_misspelt_variables;

/// Long enough to resume an upload after a weekend.
const UPLOADS_EXPIRE_AFTER: Duration = Duration::from_secs(3 * 86_400);
/// A scrub reads 2.7 TB a day.
const SCRUB_RATE: u64 = 32 << 20;
/// A virus scanner reads a 25 GB slide in a few minutes.
const CHECK_TIMEOUT: Duration = Duration::from_secs(600);
const CHECK_CONCURRENCY: usize = 2;
const SCRUB_INTERVAL: Duration = Duration::from_secs(7 * 86_400);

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

/// An entry of the coordinator list.
struct CoordinatorEntry {
    id: Setting<CoordinatorId>,
    url: Setting<String>,
}

impl CoordinatorEntry {
    /// Reads `ID=URL`.
    fn parse(text: &str, origin: &str) -> Result<Self, ConfigError> {
        let invalid = || {
            let message = format!("'{text}' is not of the form ID=URL, 1=http://127.0.0.1:7400 for example");
            ConfigError::at(origin, message)
        };
        let (id, url) = text.split_once('=').ok_or_else(invalid)?;
        let id: CoordinatorId = id.trim().parse().map_err(|_| invalid())?;
        let origin = Some(SettingOrigin::new(origin));
        Ok(Self {
            id: Setting { value: id, origin: origin.clone() },
            url: Setting { value: url.trim().to_owned(), origin },
        })
    }
}

/// The settings' variables, without their prefix `MICROTOME_`.
const VARIABLES: &[&str] = &[
    "CLUSTER_NAME",
    "CLUSTER_POPULATION",
    "CLUSTER_COPIES_MAX",
    "CLUSTER_COPIES_PER_NODE_MAX",
    "CLUSTER_RUNS_PER_USER_MAX",
    "CLUSTER_HEARTBEAT_MS",
    "CLUSTER_UNREACHABLE_AFTER_MS",
    "CLUSTER_DOWN_AFTER_MS",
    "CLUSTER_REPAIR_AFTER_MS",
    "CLUSTER_TRUSTED_PROXIES",
    "CLUSTER_ELECTION_TIMEOUT_MS",
    "AUTH_SECRET",
    "AUTH_SECRET_FILE",
    "AUTH_PREVIOUS_SECRET",
    "AUTH_PREVIOUS_SECRET_FILE",
    "AUTH_SIGNING_KEY_FILE",
    "AUTH_VERIFYING_KEYS_FILE",
    "AUTH_FIRST_PASSWORD_FILE",
    "AUTH_SPACE_CLAIM",
    "ACCOUNTS_REGISTRATION",
    "ACCOUNTS_MAIL_DOMAINS",
    "ACCOUNTS_URL",
    "ACCOUNTS_UNUSED_AFTER",
    "ACCOUNTS_UNUSED",
    "ALERTS_TO",
    "ALERTS_WEBHOOK",
    "ALERTS_WEBHOOK_FILE",
    "ALERTS_SLACK",
    "ALERTS_SLACK_FILE",
    "ALERTS_TEAMS",
    "ALERTS_TEAMS_FILE",
    "ALERTS_DELAY",
    "ALERTS_DISK_PERCENT",
    "ALERTS_DISK_FULL_WITHIN",
    "ALERTS_BACKUP_OLDER_THAN",
    "ALERTS_CERTIFICATE_EXPIRES_WITHIN",
    "TLS_CERTIFICATE_FILE",
    "TLS_KEY_FILE",
    "TLS_CA_FILE",
    "TLS_BETWEEN_SERVERS",
    "TRACES_URL",
    "TRACES_SAMPLE_PERCENT",
    "COORDINATORS",
    "COORDINATOR_ID",
    "COORDINATOR_LISTEN",
    "COORDINATOR_URL",
    "COORDINATOR_PUBLIC_URL",
    "COORDINATOR_DATA_DIR",
    "COORDINATOR_REQUIRE_MOUNT",
    "NODE_LISTEN",
    "NODE_URL",
    "NODE_PUBLIC_URL",
    "NODE_DATA_DIR",
    "NODE_REQUIRE_MOUNT",
    "NODE_NAME",
    "NODE_ZONE",
    "NODE_LABELS",
    "NODE_RESERVE",
    "NODE_UPLOADS_EXPIRE_AFTER",
    "NODE_RUNS_MAX",
    "NODE_SCRUB_RATE",
    "NODE_SCRUB_EVERY",
    "NODE_COORDINATORS",
    "CHECKS_PROGRAM",
    "CHECKS_REFUSE_ON",
    "CHECKS_NOT_SCANNED",
    "CHECKS_URL",
    "CHECKS_WITHIN",
    "CHECKS_AT_ONCE",
    "PROGRAMS_READ",
    "PROGRAMS_UNCONFINED",
    "MESSAGES_SMTP",
    "MESSAGES_SMTP_FILE",
    "MESSAGES_SMTP_FROM",
    "MESSAGES_SMTP_HELLO",
    "MESSAGES_MAIL_DOMAINS",
    "MESSAGES_WEBHOOKS",
    "MESSAGES_SUBJECT",
    "MESSAGES_TEXT",
];

/// Per-machine settings from the command line.
#[derive(Debug, Default, Clone)]
pub(crate) struct ConfigFlags {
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

    /// Resolves only the settings needed to initialise a coordinator's data folder.
    pub(crate) fn coordinator_folder(&self, flags: &ConfigFlags) -> Result<RestoreTarget, ConfigError> {
        let all = setting_validation::coordinators(self.all_coordinators(&flags.coordinators)?)?;
        let id = self.own_id(flags.id, &all)?;
        let own = self.file.coordinators.iter().find(|one| *one.id.get_ref() == id);
        let data_dir =
            self.get_or_else(own.map(|own| &own.data_dir), flags.data_dir.as_deref(), "COORDINATOR_DATA_DIR", || {
                format!("microtome-data/coordinator-{id}")
            })?;
        let name = self.get_or(&self.file.cluster.name, None, "CLUSTER_NAME", "microtome".to_owned())?;
        Ok(RestoreTarget { id, path: PathBuf::from(data_dir.value), cluster_name: setting_validation::name(name)? })
    }

    /// Resolves a coordinator's configuration.
    pub(crate) fn coordinator(&self, flags: &ConfigFlags) -> Result<CoordinatorConfig, ConfigError> {
        let all = setting_validation::coordinators(self.all_coordinators(&flags.coordinators)?)?;
        let RestoreTarget { id, path: data_dir, cluster_name } = self.coordinator_folder(flags)?;
        let own = self.file.coordinators.iter().find(|one| *one.id.get_ref() == id);
        let listed = all.get(&id).map(String::as_str);
        let listen =
            self.get_or_else(own.map(|own| &own.listen), flags.listen.as_deref(), "COORDINATOR_LISTEN", || {
                listed.and_then(setting_validation::authority).unwrap_or_else(|| "127.0.0.1:7400".to_owned())
            })?;
        let url = self.apply_overrides(None, flags.url.as_deref(), "COORDINATOR_URL")?;
        let url = setting_validation::own_url(url.as_ref(), id, listed)?;
        let require_mount = self.get(own.map_or(&None, |own| &own.require_mount), None, "COORDINATOR_REQUIRE_MOUNT")?;
        let cluster = &self.file.cluster;
        let election_timeout = self.get(&cluster.election_timeout_ms, None, "CLUSTER_ELECTION_TIMEOUT_MS")?;
        let population = self.get_or(&cluster.population, None, "CLUSTER_POPULATION", 2)?;
        let copies = self.get_or(&cluster.copies_max, None, "CLUSTER_COPIES_MAX", 256)?;
        let per_node = self.get_or(&cluster.copies_per_node_max, None, "CLUSTER_COPIES_PER_NODE_MAX", 8)?;
        let runs_per_user = self.get_or(&cluster.runs_per_user_max, None, "CLUSTER_RUNS_PER_USER_MAX", 0)?;
        let heartbeat = self.get_or(&cluster.heartbeat_ms, None, "CLUSTER_HEARTBEAT_MS", 1000)?;
        let unreachable = self.get_or(&cluster.unreachable_after_ms, None, "CLUSTER_UNREACHABLE_AFTER_MS", 3000)?;
        let down = self.get_or(&cluster.down_after_ms, None, "CLUSTER_DOWN_AFTER_MS", 10_000)?;
        setting_validation::timing(&heartbeat, &unreachable, &down)?;
        let repair = self.get_or(&cluster.repair_after_ms, None, "CLUSTER_REPAIR_AFTER_MS", 600_000)?;
        let auth = self.auth()?;
        Ok(CoordinatorConfig {
            id,
            listen: setting_validation::listen(listen)?,
            url,
            first_password: self.first_password(&data_dir)?,
            data_dir,
            coordinators: all,
            cluster_name,
            tls: self.tls(auth.is_on())?,
            traces: self.traces()?,
            auth,
            proxy: self.proxy(
                own.map_or(&None, |own| &own.public_url),
                flags.public_url.as_deref(),
                "COORDINATOR_PUBLIC_URL",
            )?,
            require_mount: require_mount.map(|setting| setting.value.into()),
            election_timeout_ms: election_timeout.map(|setting| setting.value),
            configuration: SavedConfiguration::default(),
            heartbeat_ms: heartbeat.value,
            unreachable_after_ms: unreachable.value,
            down_after_ms: down.value,
            repair_after_ms: setting_validation::repair_after(&repair, &down)?,
            population: setting_validation::population(&population)?,
            copies_max: setting_validation::at_least_one("copies_max", &copies)?,
            copies_per_node_max: setting_validation::at_least_one("copies_per_node_max", &per_node)?,
            runs_per_user_max: runs_per_user.value,
            messages: self.messages()?,
            accounts: self.accounts()?,
            alerts: self.alerts()?,
            archives: self.archive_policies()?,
        })
    }

    /// Resolves a node's configuration.
    pub(crate) fn node(&self, flags: &ConfigFlags) -> Result<NodeConfig, ConfigError> {
        let node = &self.file.node;
        let listen = self.get_or(&node.listen, flags.listen.as_deref(), "NODE_LISTEN", "127.0.0.1:7500".to_owned())?;
        let url = self.get(&node.url, flags.url.as_deref(), "NODE_URL")?;
        let data_dir =
            self.get_or(&node.data_dir, flags.data_dir.as_deref(), "NODE_DATA_DIR", "microtome-data/node".to_owned())?;
        let require_mount = self.get(&node.require_mount, None, "NODE_REQUIRE_MOUNT")?;
        let name = self.get(&node.name, flags.name.as_deref(), "NODE_NAME")?;
        let zone = self.get(&node.zone, flags.zone.as_deref(), "NODE_ZONE")?;
        let reserve = self.get(&node.reserve, None, "NODE_RESERVE")?;
        let expire_after = self.get_or(
            &node.uploads_expire_after,
            None,
            "NODE_UPLOADS_EXPIRE_AFTER",
            ConfigDuration(UPLOADS_EXPIRE_AFTER),
        )?;
        let runs_max = self.get_or(&node.runs_max, None, "NODE_RUNS_MAX", 2)?;
        let scrub_rate = self.get_or(&node.scrub_rate, None, "NODE_SCRUB_RATE", Size(SCRUB_RATE))?;
        let scrub_every = self.get_or(&node.scrub_every, None, "NODE_SCRUB_EVERY", ConfigDuration(SCRUB_INTERVAL))?;
        let auth = self.auth()?;
        Ok(NodeConfig {
            listen: setting_validation::listen(listen)?,
            url: url.as_ref().map(setting_validation::url).transpose()?,
            data_dir: PathBuf::from(&data_dir.value),
            coordinators: self.coordinators_of_node(&flags.coordinators)?,
            name: name.map(setting_validation::name).transpose()?,
            zone: zone.map(setting_validation::name).transpose()?,
            labels: self.labels(&flags.labels)?,
            tls: self.tls(auth.is_on())?,
            traces: self.traces()?,
            auth,
            proxy: self.proxy(&node.public_url, flags.public_url.as_deref(), "NODE_PUBLIC_URL")?,
            reserve_bytes: reserve.map(|size: Setting<Size>| size.value.0),
            checks: self.checks()?,
            archives: self.archive_locations()?,
            uploads_expire_after: Some(expire_after.value.0).filter(|after| !after.is_zero()),
            runs_max: setting_validation::runs_max(&runs_max)?,
            programs: self.programs(Path::new(&data_dir.value))?,
            scrub_bytes_per_s: scrub_rate.value.0,
            scrub_every: scrub_every.value.0,
            folder: FolderOptions {
                new_identity: flags.new_identity,
                require_mount: require_mount.map(|setting| setting.value.into()),
            },
        })
    }

    /// Resolves `[checks]`. Returns `None` if neither a program nor a service is configured.
    fn checks(&self) -> Result<Option<CheckConfig>, ConfigError> {
        let configured = &self.file.checks;
        let program = self.get(&configured.program, None, "CHECKS_PROGRAM")?;
        let url = self.get(&configured.url, None, "CHECKS_URL")?;
        let within = self.get_or(&configured.within, None, "CHECKS_WITHIN", ConfigDuration(CHECK_TIMEOUT))?;
        let at_once = self.get_or(&configured.at_once, None, "CHECKS_AT_ONCE", CHECK_CONCURRENCY)?;
        let within = setting_validation::check_timeout(&within)?;
        let at_once = setting_validation::check_concurrency(&at_once)?;
        if program.is_none() && url.is_none() {
            return Ok(None);
        }
        let url = url.map(setting_validation::check_url).transpose()?;
        let program = program.map(setting_validation::check_program).transpose()?.unwrap_or_default();
        let refuse_on = self.get_or(&configured.refuse_on, None, "CHECKS_REFUSE_ON", Vec::new())?;
        let refuse_on = setting_validation::check_refuse_on(refuse_on)?;
        let not_scanned = self.get(&configured.not_scanned, None, "CHECKS_NOT_SCANNED")?;
        let not_scanned = not_scanned.map(|text| text.value).filter(|text| !text.is_empty());
        Ok(Some(CheckConfig { program, refuse_on, not_scanned, url, timeout: within, concurrency: at_once }))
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

    /// Returns the IDs and URLs of all coordinators, from the flags, `MICROTOME_COORDINATORS` or the file.
    fn all_coordinators(&self, flags: &[String]) -> Result<Vec<CoordinatorEntry>, ConfigError> {
        match self.variables.get("MICROTOME_COORDINATORS") {
            _ if !flags.is_empty() => flags.iter().map(|text| CoordinatorEntry::parse(text, "--coordinator")).collect(),
            Some(text) => {
                comma_list(text).iter().map(|one| CoordinatorEntry::parse(one, "MICROTOME_COORDINATORS")).collect()
            }
            None => {
                let configured = self.file.coordinators.iter().map(|one| CoordinatorEntry {
                    id: Setting { value: *one.id.get_ref(), origin: Some(self.file.origin(&one.id)) },
                    url: Setting { value: one.url.get_ref().clone(), origin: Some(self.file.origin(&one.url)) },
                });
                Ok(configured.collect())
            }
        }
    }

    /// Determines this coordinator's ID.
    fn own_id(&self, flag: Option<CoordinatorId>, all: &BTreeMap<u64, String>) -> Result<CoordinatorId, ConfigError> {
        let flag = flag.map(|id| id.to_string());
        let found: Option<Setting<CoordinatorId>> =
            self.get(&self.file.coordinator.id, flag.as_deref(), "COORDINATOR_ID")?;
        let listed = || all.keys().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        match found {
            Some(id) if all.is_empty() || all.contains_key(&id.value) => Ok(id.value),
            Some(id) => {
                Err(id.invalid(format!("there is no coordinator {}: the configuration has {}", id.value, listed())))
            }
            None => match all.first_key_value() {
                None => Ok(1),
                Some((only, _)) if all.len() == 1 => Ok(*only),
                Some(_) => {
                    let message = format!("several coordinators are configured ({}): select one with --id", listed());
                    Err(ConfigError(message))
                }
            },
        }
    }

    fn coordinators_of_node(&self, flags: &[String]) -> Result<Vec<String>, ConfigError> {
        let found = match (flags, self.get(&self.file.node.coordinators, None, "NODE_COORDINATORS")?) {
            ([], Some(found)) => found,
            ([], None) => {
                let all = setting_validation::coordinators(self.all_coordinators(&[])?)?;
                let default = || vec!["http://127.0.0.1:7400".to_owned()];
                return Ok(if all.is_empty() { default() } else { all.into_values().collect() });
            }
            (flags, _) => Setting { value: flags.to_vec(), origin: Some(SettingOrigin::new("--coordinator")) },
        };
        if found.value.is_empty() {
            return Err(found.invalid("at least one coordinator's address is needed"));
        }
        let origin = found.origin;
        found
            .value
            .into_iter()
            .map(|value| setting_validation::url(&Setting { value, origin: origin.clone() }))
            .collect()
    }

    fn labels(&self, flags: &[(String, String)]) -> Result<BTreeMap<String, String>, ConfigError> {
        let found = self.get_or(&self.file.node.labels, None, "NODE_LABELS", BTreeMap::new())?;
        let origin = if flags.is_empty() { found.origin } else { Some(SettingOrigin::new("--label")) };
        let mut value = found.value;
        value.extend(flags.iter().cloned());
        setting_validation::labels(Setting { value, origin })
    }
}

#[cfg(test)]
mod tests;
