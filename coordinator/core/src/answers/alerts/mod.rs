//! Evidence of the cluster's health, and the alerts that follow from it. The log entry that begins or ends an alert also
//! queues its messages, so a new leader neither repeats nor loses them.

pub mod activity;
pub mod check;
pub mod conditions;
pub mod delays;
pub mod disk_forecast;
pub mod evidence;
pub mod settings;
