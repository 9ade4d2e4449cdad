//! `/v1/standby`.

mod files;
mod records;
mod roles;
pub(crate) mod routes;
