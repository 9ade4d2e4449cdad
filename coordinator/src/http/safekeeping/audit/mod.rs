//! The audit log.

pub(crate) mod clinical_data;
pub(crate) mod handlers;
pub(crate) mod read_log;
pub(crate) mod routes;
pub(crate) mod surveys;
