//! The API for batches and schedules.

mod backlogs;
pub(super) mod handlers;
pub(super) mod routes;
pub(super) mod schedules;
mod submission;
