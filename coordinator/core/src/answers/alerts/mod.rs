//! Evidence of the cluster's health, and the alerts that follow from it. The log entry that begins or ends an alert also
//! queues its messages, so a new leader neither repeats nor loses them.

pub mod activity;
pub mod apply;
pub mod check;
pub mod commands;
pub mod conditions;
mod damage_evidence;
pub mod delays;
mod dependency_evidence;
mod disk_evidence;
pub mod disk_forecast;
pub mod evidence;
mod network_evidence;
pub mod records;
mod replica_evidence;
mod run_evidence;
mod secret_evidence;
mod server_evidence;
pub mod settings;
