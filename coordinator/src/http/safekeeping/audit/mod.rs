//! The audit log.

pub(super) mod clinical_data;
pub(super) mod handlers;
pub(super) mod read_log;
pub(super) mod routes;
pub(super) mod surveys;
