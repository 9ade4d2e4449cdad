//! `/v1/standby`.

mod files;
mod records;
mod roles;
pub(super) mod routes;
