//! Deletes files and cases, and lists, undoes and purges what the trash keeps.

mod erasure;
pub(super) mod handlers;
mod many_files;
pub(super) mod routes;
