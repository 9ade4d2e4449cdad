//! The API for batches and schedules.

mod backlogs;
pub(in crate::http) mod handlers;
pub(crate) mod routes;
pub(in crate::http) mod schedules;
mod submission;
