//! Alerts. The log entry that begins or ends one also queues its messages, so a new leader neither repeats nor loses them.

pub mod apply;
pub mod commands;
pub mod conditions;
pub mod delays;
pub mod disk_forecast;
pub mod records;
pub mod settings;
