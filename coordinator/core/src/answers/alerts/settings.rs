//! `[alerts]` in the configuration.

use super::evidence::admission;
use microtome_proto::token::Secret;
use std::{collections::BTreeMap, time::Duration};

pub(super) const DAY_S: u64 = 86_400;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlertSettings {
    /// E-mail addresses. Empty means all administrators who have one.
    pub to: Vec<String>,
    pub webhooks: BTreeMap<WebhookFormat, Secret>,
    /// How long a problem must last, or be gone, before a message is sent.
    pub delay: Duration,
    pub disk_percent: u64,
    pub disk_full_within: Duration,
    /// Zero turns the alert off.
    pub backup_older_than: Duration,
    pub certificate_expires_within: Duration,
    /// Set at the start, and not by the configuration.
    pub protection: admission::Protection,
}

impl Default for AlertSettings {
    fn default() -> Self {
        Self {
            protection: Default::default(),
            to: Vec::new(),
            webhooks: BTreeMap::new(),
            delay: Duration::from_secs(60),
            disk_percent: 85,
            disk_full_within: Duration::from_secs(7 * DAY_S),
            backup_older_than: Duration::from_secs(8 * DAY_S),
            certificate_expires_within: Duration::from_secs(14 * DAY_S),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum WebhookFormat {
    /// The subject's fields, and `text`.
    Json,
    Slack,
    Teams,
}

impl WebhookFormat {
    /// Stands for the configured URL in a queued notification, so that the URL's secret stays out of the state.
    pub const fn recipient(self) -> &'static str {
        match self {
            Self::Json => "alerts:webhook",
            Self::Slack => "alerts:slack",
            Self::Teams => "alerts:teams",
        }
    }
}
