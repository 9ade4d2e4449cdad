//! Materials: the stored files.

pub mod apply;
pub mod commands;
pub mod dedup;
pub mod lineage;
pub(crate) mod move_and_trash;
pub mod pending_inspections;
pub mod portable;
pub mod records;
pub(crate) mod same_bytes;
pub mod spec;
pub mod tombstones;
pub mod views;
pub mod write_record;
