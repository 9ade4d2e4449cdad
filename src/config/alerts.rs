//! `[alerts]` of coordinators.

use super::{ConfigError, ConfigLayers, file::ConfigValue};
use crate::user_input::values::ConfigDuration;
use microtome_coordinator::{AlertSettings, WebhookFormat};
use microtome_proto::token::Secret;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct AlertsSection {
    to: ConfigValue<Vec<String>>,
    pub(super) webhook: ConfigValue<String>,
    pub(super) webhook_file: ConfigValue<String>,
    pub(super) slack: ConfigValue<String>,
    pub(super) slack_file: ConfigValue<String>,
    pub(super) teams: ConfigValue<String>,
    pub(super) teams_file: ConfigValue<String>,
    delay: ConfigValue<ConfigDuration>,
    disk_percent: ConfigValue<u64>,
    disk_full_within: ConfigValue<ConfigDuration>,
    backup_older_than: ConfigValue<ConfigDuration>,
    certificate_expires_within: ConfigValue<ConfigDuration>,
}

impl ConfigLayers {
    pub(super) fn alerts(&self) -> Result<AlertSettings, ConfigError> {
        let (section, defaults) = (&self.file.alerts, AlertSettings::default());
        let mut webhooks = BTreeMap::new();
        for (format, inline, file) in [
            (WebhookFormat::Json, (&section.webhook, "ALERTS_WEBHOOK"), (&section.webhook_file, "ALERTS_WEBHOOK_FILE")),
            (WebhookFormat::Slack, (&section.slack, "ALERTS_SLACK"), (&section.slack_file, "ALERTS_SLACK_FILE")),
            (WebhookFormat::Teams, (&section.teams, "ALERTS_TEAMS"), (&section.teams_file, "ALERTS_TEAMS_FILE")),
        ] {
            let Some(url) = self.confidential(inline, file)? else { continue };
            let text = url.value.trim_start_matches('\u{feff}').trim();
            if !reqwest::Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https")) {
                return Err(url.invalid("a webhook must be a URL that starts with https:// or http://"));
            }
            webhooks.insert(format, Secret::new(text.to_owned()));
        }
        let disk_percent = self.get_or(&section.disk_percent, None, "ALERTS_DISK_PERCENT", defaults.disk_percent)?;
        if !(1..=100).contains(&disk_percent.value) {
            return Err(disk_percent.invalid("disk_percent must be 1 to 100"));
        }
        let duration = |value, variable, default| {
            self.get_or(value, None, variable, ConfigDuration(default)).map(|setting| setting.value.0)
        };
        let to = self.get_or(&section.to, None, "ALERTS_TO", defaults.to)?.value;
        Ok(AlertSettings {
            protection: Default::default(),
            to: to.iter().map(|to| to.trim().trim_start_matches("mailto:").to_owned()).collect(),
            webhooks,
            delay: duration(&section.delay, "ALERTS_DELAY", defaults.delay)?,
            disk_percent: disk_percent.value,
            disk_full_within: duration(
                &section.disk_full_within,
                "ALERTS_DISK_FULL_WITHIN",
                defaults.disk_full_within,
            )?,
            backup_older_than: duration(
                &section.backup_older_than,
                "ALERTS_BACKUP_OLDER_THAN",
                defaults.backup_older_than,
            )?,
            certificate_expires_within: duration(
                &section.certificate_expires_within,
                "ALERTS_CERTIFICATE_EXPIRES_WITHIN",
                defaults.certificate_expires_within,
            )?,
        })
    }
}
