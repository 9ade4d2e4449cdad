//! The API for spaces and their files.

mod arrivals;
pub(super) mod files;
pub(super) mod handlers;
pub(super) mod list_files;
pub(super) mod migrated_url_redirects;
pub(super) mod preconditions;
pub(super) mod put_file;
pub(super) mod routes;
pub(super) mod unicode;
