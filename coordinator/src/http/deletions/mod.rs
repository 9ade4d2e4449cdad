//! Deletes files and cases, and lists, undoes and purges what the trash keeps.

pub(super) mod handlers;
pub(super) mod routes;
