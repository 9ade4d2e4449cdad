//! `[sources.NAME]`: the folders and buckets within which sources may lie.

use super::{ConfigError, ConfigLayers, archives::LocationKeys, file::ConfigValue};
use crate::user_input::values::Size;
use microtome_coordinator::Reloadable;
use microtome_coordinator::SourceRoot;
use microtome_node::{OutsideLocation, SourcesConfig};
use microtome_proto::limits::NAME_LEN_MAX;
use serde::Deserialize;
use std::collections::BTreeMap;
use toml::Spanned;
use unicode_normalization::UnicodeNormalization as _;

const CACHE_BYTES: u64 = 10 << 30;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SourceSection {
    location: Spanned<String>,
    space: Option<String>,
    endpoint: ConfigValue<String>,
    region: Option<String>,
    access_key_id: Option<String>,
    pub(super) secret_key_file: ConfigValue<String>,
    pub(super) credentials_file: ConfigValue<String>,
}

impl ConfigLayers {
    pub(crate) fn source_roots(&self) -> Result<Vec<SourceRoot>, ConfigError> {
        let mut roots = Vec::<SourceRoot>::new();
        for (name, section) in &self.file.sources {
            let space: Option<String> = section.space.as_ref().map(|space| space.nfc().collect());
            if let Some(name) = &space
                && (!(1..=NAME_LEN_MAX).contains(&name.len())
                    || name.contains(char::is_control)
                    || roots.iter().any(|other| other.space == space))
            {
                return Err(ConfigError::at(
                    self.file.origin(&section.location).0,
                    "'space' must be a name that no other source has",
                ));
            }
            roots.push(SourceRoot {
                name: name.clone(),
                location: section.location.get_ref().trim().to_owned(),
                space,
            });
        }
        Ok(roots)
    }

    pub(super) fn sources(&self) -> Result<SourcesConfig, ConfigError> {
        let cache = self.get_or(&self.file.node.source_cache, None, "NODE_SOURCE_CACHE", Size(CACHE_BYTES))?;
        Ok(SourcesConfig { roots: Reloadable::new(self.source_locations()?), cache_bytes: cache.value.0 })
    }

    /// The nodes' part of the roots, by name.
    pub(crate) fn source_locations(&self) -> Result<BTreeMap<String, OutsideLocation>, ConfigError> {
        let mut locations = BTreeMap::new();
        for (name, section) in &self.file.sources {
            let keys = LocationKeys {
                is_source: true,
                location: &section.location,
                endpoint: &section.endpoint,
                region: &section.region,
                access_key_id: &section.access_key_id,
                secret_key_file: &section.secret_key_file,
                credentials_file: &section.credentials_file,
                checksums: None,
            };
            locations.insert(name.clone(), self.outside_location(&keys)?);
        }
        Ok(locations)
    }
}
