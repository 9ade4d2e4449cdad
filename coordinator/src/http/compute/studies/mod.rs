//! Selections of files, their attributes, and their tables.

mod attributes;
mod columns;
pub(super) mod routes;
mod selections;
mod sheets;
mod tables;
mod undo;
