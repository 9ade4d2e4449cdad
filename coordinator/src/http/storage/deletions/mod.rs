//! Deletes files and cases, and lists, undoes and purges what the trash keeps.

mod erasure;
pub(crate) mod handlers;
mod many_files;
pub(crate) mod routes;
