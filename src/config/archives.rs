//! `[archives.NAME]`. Coordinators use the policy, and nodes the location.

use super::{ConfigError, ConfigLayers, file::ConfigValue, systemd_credentials};
use crate::user_input::values::ConfigDuration;
use microtome_coordinator::ArchivePolicy;
use microtome_node::{ArchiveConfig, OutsideLocation, S3Bucket, S3Key};
use microtome_proto::internal::ArchiveLayout;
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
    secret_key_file: ConfigValue<String>,
    checksums: Option<bool>,
    encryption_key_file: ConfigValue<String>,
    scrub_every: Option<ConfigDuration>,
    second_copy: Option<Box<Self>>,
}

/// What an archive and a source say alike.
pub(super) struct LocationKeys<'a> {
    pub(super) is_source: bool,
    pub(super) location: &'a Spanned<String>,
    pub(super) endpoint: &'a ConfigValue<String>,
    pub(super) region: &'a Option<String>,
    pub(super) access_key_id: &'a Option<String>,
    pub(super) secret_key_file: &'a ConfigValue<String>,
    pub(super) credentials_file: &'a ConfigValue<String>,
    pub(super) checksums: Option<bool>,
}

impl ArchiveSection {
    pub(super) fn secret_files(&self) -> impl Iterator<Item = &ConfigValue<String>> {
        let second = self.second_copy.as_ref().map(|second| &second.secret_key_file);
        [&self.secret_key_file, &self.encryption_key_file].into_iter().chain(second)
    }

    fn is_only_a_location(&self) -> bool {
        self.after.is_none()
            && self.spaces.is_empty()
            && self.encryption_key_file.is_none()
            && self.scrub_every.is_none()
            && self.second_copy.is_none()
    }
}

impl ConfigLayers {
    fn invalid_archive(&self, value: &Spanned<String>, message: &str) -> ConfigError {
        ConfigError::at(self.file.origin(value).0, message)
    }

    pub(super) fn archive_policies(&self) -> Result<Vec<ArchivePolicy>, ConfigError> {
        self.archive_configs()?;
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
            let layout = ArchiveLayout {
                has_second_copy: section.second_copy.is_some(),
                is_encrypted: section.encryption_key_file.is_some(),
            };
            policies.push(ArchivePolicy {
                name: name.clone(),
                after: section.after.map(|after| after.0),
                spaces,
                layout,
            });
        }
        Ok(policies)
    }

    pub(super) fn archive_configs(&self) -> Result<BTreeMap<String, ArchiveConfig>, ConfigError> {
        let locate = |(name, section): (&String, &ArchiveSection)| {
            let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
            if !is_plain || !(1..=NAME_LEN_MAX).contains(&name.len()) {
                let message =
                    format!("an archive's name must be 1 to {NAME_LEN_MAX} ASCII letters, digits, '-' and '_'");
                return Err(self.invalid_archive(&section.location, &message));
            }
            let mut locations = vec![self.archive_location(section)?];
            if let Some(second) = &section.second_copy {
                locations.push(self.archive_location(second)?);
                if !second.is_only_a_location() || locations[0] == locations[1] {
                    let message = "second_copy needs another location than the archive itself, and cannot have its \
                                   own after, spaces, encryption_key_file, scrub_every or second_copy";
                    return Err(self.invalid_archive(&second.location, message));
                }
            }
            let encryption_key_file =
                section.encryption_key_file.as_ref().map(|file| systemd_credentials::resolve(file.get_ref()));
            let scrub_every = section.scrub_every.map(|every| every.0);
            Ok((name.clone(), ArchiveConfig { locations, encryption_key_file, scrub_every }))
        };
        self.file.archives.iter().map(locate).collect()
    }

    fn archive_location(&self, section: &ArchiveSection) -> Result<OutsideLocation, ConfigError> {
        let ArchiveSection { location, endpoint, region, access_key_id, secret_key_file, .. } = section;
        self.outside_location(&LocationKeys {
            is_source: false,
            location,
            endpoint,
            region,
            access_key_id,
            secret_key_file,
            credentials_file: &None,
            checksums: section.checksums,
        })
    }

    pub(super) fn outside_location(&self, section: &LocationKeys<'_>) -> Result<OutsideLocation, ConfigError> {
        let invalid = |message: &str| self.invalid_archive(section.location, message);
        let location = section.location.get_ref().trim();
        if Path::new(location).is_absolute() {
            return Ok(OutsideLocation::Folder(location.into()));
        }
        let path = location.split_once("://").filter(|(scheme, _)| scheme.eq_ignore_ascii_case("s3"));
        let path =
            path.map(|(_, path)| path.split_once('/').unwrap_or((path, ""))).filter(|(bucket, _)| !bucket.is_empty());
        let (bucket, prefix) =
            path.ok_or_else(|| invalid("location must be an absolute path or s3://BUCKET/FOLDER"))?;
        let key = match (section.access_key_id, section.secret_key_file, section.credentials_file) {
            (Some(id), Some(file), None) => {
                S3Key::Fixed { id: id.trim().to_owned(), secret_file: systemd_credentials::resolve(file.get_ref()) }
            }
            (None, None, Some(file)) => S3Key::File(file.get_ref().into()),
            (None, None, None) if section.is_source => S3Key::None,
            _ if section.is_source => {
                return Err(invalid(
                    "an S3 source needs both 'access_key_id' and 'secret_key_file', or only 'credentials_file', or none \
                     of them if the bucket is public",
                ));
            }
            _ => return Err(invalid("an S3 archive needs 'access_key_id' and 'secret_key_file'")),
        };
        let is_url = |text: &str| reqwest::Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
        if let Some(endpoint) = section.endpoint.as_ref().filter(|endpoint| !is_url(endpoint.get_ref())) {
            return Err(self.invalid_archive(endpoint, "endpoint must be a URL such as https://s3.lab.example"));
        }
        Ok(OutsideLocation::S3(S3Bucket {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
            endpoint: section.endpoint.as_ref().map(|url| url.get_ref().trim_end_matches('/').to_owned()),
            region: section.region.clone().unwrap_or_else(|| "us-east-1".to_owned()),
            key,
            sends_checksums: section.checksums.unwrap_or(true),
        }))
    }
}
