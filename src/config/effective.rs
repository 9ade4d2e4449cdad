//! The effective configuration: every resolved value and its origin. Secrets are redacted.

use serde::Serialize;
use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

/// Variable names of the settings to redact.
pub(super) const SECRETS: [&str; 8] = [
    "AUTH_SECRET",
    "AUTH_PREVIOUS_SECRET",
    "MESSAGES_SMTP",
    "ALERTS_WEBHOOK",
    "ALERTS_SLACK",
    "ALERTS_TEAMS",
    "LOGIN_CLIENT_SECRET",
    "LOGIN_DEVICE_CLIENT_SECRET",
];

/// A value as the servers use it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct EffectiveValue {
    pub(crate) value: String,
    /// A line, a variable, a flag or "default".
    pub(crate) from: String,
}

/// All resolved values, by variable name.
#[derive(Debug, Default)]
pub(super) struct EffectiveValues(Mutex<BTreeMap<String, EffectiveValue>>);

impl EffectiveValues {
    pub(super) fn record(&self, variable: &str, value: String, from: Option<&str>) {
        let value = if SECRETS.contains(&variable) { "(not shown)".to_owned() } else { value };
        let value = EffectiveValue { value, from: from.unwrap_or("default").to_owned() };
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(variable.to_owned(), value);
    }

    /// Records a derived value, unless it was set explicitly.
    pub(super) fn record_derived(&self, variable: &str, value: String, from: &str) {
        let value = EffectiveValue { value, from: from.to_owned() };
        self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(variable.to_owned()).or_insert(value);
    }

    pub(super) fn take(&self) -> BTreeMap<String, EffectiveValue> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
