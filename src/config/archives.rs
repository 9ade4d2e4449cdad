//! `[archives.NAME]`. Coordinators use the policy, and nodes the location.

use super::{ConfigError, ConfigLayers, file::ConfigValue, sizes_and_durations::ConfigDuration, systemd_credentials};
use microtome_coordinator::ArchivePolicy;
use microtome_node::{ArchiveLocation, S3Bucket};
use serde::Deserialize;
use std::{collections::BTreeMap, path::Path};
use toml::Spanned;
use unicode_normalization::UnicodeNormalization as _;

const NAME_LEN_MAX: usize = 64;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ArchiveSection {
    location: Spanned<String>,
    after: Option<ConfigDuration>,
    #[serde(default)]
    spaces: Vec<String>,
    endpoint: ConfigValue<String>,
    region: Option<String>,
    access_key_id: Option<String>,
    pub(super) secret_key_file: ConfigValue<String>,
}

impl ConfigLayers {
    fn invalid_archive(&self, value: &Spanned<String>, message: &str) -> ConfigError {
        ConfigError::at(self.file.origin(value).0, message)
    }

    pub(super) fn archive_policies(&self) -> Result<Vec<ArchivePolicy>, ConfigError> {
        self.archive_locations()?;
        let mut policies = Vec::<ArchivePolicy>::new();
        for (name, section) in &self.file.archives {
            let spaces: Vec<String> = section.spaces.iter().map(|space| space.nfc().collect()).collect();
            let overlaps = |other: &&ArchivePolicy| {
                (other.spaces.is_empty() && spaces.is_empty())
                    || other.spaces.iter().any(|space| spaces.contains(space))
            };
            if let Some(other) = policies.iter().find(overlaps) {
                let message = format!(
                    "the archives '{}' and '{name}' would get the same materials: give them different 'spaces'",
                    other.name
                );
                return Err(self.invalid_archive(&section.location, &message));
            }
            policies.push(ArchivePolicy { name: name.clone(), after: section.after.map(|after| after.0), spaces });
        }
        Ok(policies)
    }

    pub(super) fn archive_locations(&self) -> Result<BTreeMap<String, ArchiveLocation>, ConfigError> {
        let locate = |(name, section): (&String, &ArchiveSection)| {
            let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
            if !is_plain || !(1..=NAME_LEN_MAX).contains(&name.len()) {
                let message =
                    format!("an archive's name must be 1 to {NAME_LEN_MAX} ASCII letters, digits, '-' and '_'");
                return Err(self.invalid_archive(&section.location, &message));
            }
            Ok((name.clone(), self.archive_location(section)?))
        };
        self.file.archives.iter().map(locate).collect()
    }

    fn archive_location(&self, section: &ArchiveSection) -> Result<ArchiveLocation, ConfigError> {
        let invalid = |message| self.invalid_archive(&section.location, message);
        let location = section.location.get_ref().trim();
        if Path::new(location).is_absolute() {
            return Ok(ArchiveLocation::Folder(location.into()));
        }
        let path = location.split_once("://").filter(|(scheme, _)| scheme.eq_ignore_ascii_case("s3"));
        let path =
            path.map(|(_, path)| path.split_once('/').unwrap_or((path, ""))).filter(|(bucket, _)| !bucket.is_empty());
        let (bucket, prefix) =
            path.ok_or_else(|| invalid("location must be an absolute path or s3://BUCKET/FOLDER"))?;
        let (Some(access_key_id), Some(secret_key_file)) = (&section.access_key_id, &section.secret_key_file) else {
            return Err(invalid("an S3 archive needs 'access_key_id' and 'secret_key_file'"));
        };
        let is_url = |text: &str| reqwest::Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
        if let Some(endpoint) = section.endpoint.as_ref().filter(|endpoint| !is_url(endpoint.get_ref())) {
            return Err(self.invalid_archive(endpoint, "endpoint must be a URL such as https://s3.lab.example"));
        }
        Ok(ArchiveLocation::S3(S3Bucket {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
            endpoint: section.endpoint.as_ref().map(|url| url.get_ref().trim_end_matches('/').to_owned()),
            region: section.region.clone().unwrap_or_else(|| "us-east-1".to_owned()),
            access_key_id: access_key_id.trim().to_owned(),
            secret_key_file: systemd_credentials::resolve(secret_key_file.get_ref()),
        }))
    }
}
