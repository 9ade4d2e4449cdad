//! The API for spaces and their files.

mod arrivals;
pub(in crate::http) mod files;
pub(in crate::http) mod handlers;
pub(in crate::http) mod list_files;
pub(crate) mod migrated_url_redirects;
pub(crate) mod preconditions;
pub(crate) mod put_file;
pub(crate) mod routes;
pub(crate) mod unicode;
