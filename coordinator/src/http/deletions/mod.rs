//! Deletes files and cases, and lists, undoes and purges what the trash keeps.

mod erasure;
pub(super) mod handlers;
pub(super) mod routes;
