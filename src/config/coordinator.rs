//! Resolves a coordinator's configuration and the list of all coordinators.

use super::{
    ConfigError, ConfigFlags, ConfigLayers, Setting, SettingOrigin, env_and_flags::comma_list, setting_validation,
};
use microtome_coordinator::{Config as CoordinatorConfig, RaftSettings, Reloadable, backup::RestoreTarget};
use microtome_proto::CoordinatorId;
use std::{collections::BTreeMap, path::PathBuf};

/// An entry of the coordinator list.
pub(super) struct CoordinatorEntry {
    pub(super) id: Setting<CoordinatorId>,
    pub(super) url: Setting<String>,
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

impl ConfigLayers {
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

    /// Whether the data folder of any listed coordinator is on this machine.
    pub(crate) fn has_coordinator_data(&self) -> bool {
        let mut ids = self.file.coordinators.iter().map(|one| Some(*one.id.get_ref())).chain([None]);
        ids.any(|id| {
            self.coordinator_folder(&ConfigFlags { id, ..ConfigFlags::default() })
                .is_ok_and(|folder| folder.path.exists())
        })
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
        let audit_entries = self.get_or(&cluster.audit_entries_max, None, "CLUSTER_AUDIT_ENTRIES_MAX", 1_000_000)?;
        let keep_deleted = self.get(&cluster.keep_deleted, None, "CLUSTER_KEEP_DELETED")?;
        let heartbeat = self.get_or(&cluster.heartbeat_ms, None, "CLUSTER_HEARTBEAT_MS", 1000)?;
        let unreachable = self.get_or(&cluster.unreachable_after_ms, None, "CLUSTER_UNREACHABLE_AFTER_MS", 3000)?;
        let down = self.get_or(&cluster.down_after_ms, None, "CLUSTER_DOWN_AFTER_MS", 10_000)?;
        setting_validation::timing(&heartbeat, &unreachable, &down)?;
        let repair = self.get_or(&cluster.repair_after_ms, None, "CLUSTER_REPAIR_AFTER_MS", 600_000)?;
        let auth = self.auth()?;
        Ok(CoordinatorConfig {
            commit: env!("BUILD_COMMIT"),
            id,
            listen: setting_validation::listen(listen)?,
            url,
            first_password: self.first_password(&data_dir)?,
            data_dir,
            coordinators: all,
            cluster_name,
            tls: self.tls(auth.is_on())?,
            certificate_names: self.certificate_names()?,
            traces: self.traces()?,
            without_authentication: flags.without_authentication,
            dicom_spaces: self.dicom_spaces(),
            auth,
            proxy: self.proxy(
                own.map_or(&None, |own| &own.public_url),
                flags.public_url.as_deref(),
                "COORDINATOR_PUBLIC_URL",
            )?,
            relay: self.get_or(&cluster.relay, None, "CLUSTER_RELAY", false)?.value,
            require_mount: require_mount.map(|setting| setting.value.into()),
            raft: RaftSettings::from_timeout(election_timeout.map(|setting| setting.value)),
            configuration: Reloadable::default(),
            heartbeat_ms: heartbeat.value,
            unreachable_after_ms: unreachable.value,
            down_after_ms: down.value,
            repair_after_ms: setting_validation::repair_after(&repair, &down)?,
            population: setting_validation::population(&population)?,
            copies_max: setting_validation::at_least_one("copies_max", &copies)?,
            copies_per_node_max: setting_validation::at_least_one("copies_per_node_max", &per_node)?,
            runs_per_user_max: runs_per_user.value,
            audit_entries_max: audit_entries.value,
            keep_deleted_s: keep_deleted
                .map_or(microtome_proto::limits::TRASH_KEPT_S, |setting| setting.value.0.as_secs()),
            messages: self.messages()?,
            accounts: self.accounts()?,
            alerts: self.alerts()?,
            archives: self.archive_policies()?,
            source_roots: Reloadable::new(self.source_roots()?),
        })
    }

    /// Returns the IDs and URLs of all coordinators, from the flags, `MICROTOME_COORDINATORS` or the file.
    pub(super) fn all_coordinators(&self, flags: &[String]) -> Result<Vec<CoordinatorEntry>, ConfigError> {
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
}
