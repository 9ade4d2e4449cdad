//! Selections of files, their attributes, and their tables.

mod attributes;
mod columns;
pub(crate) mod routes;
mod selections;
mod sheets;
mod tables;
mod undo;
