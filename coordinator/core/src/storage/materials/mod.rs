//! Materials: the stored files.

pub mod apply;
pub(crate) mod change;
pub mod commands;
pub mod dedup;
pub mod lineage;
pub(crate) mod moving;
pub mod pending_inspections;
pub mod portable;
pub mod records;
mod reservation;
pub(crate) mod same_bytes;
pub mod spec;
pub mod state;
pub(crate) mod stored_state;
pub mod tombstones;
pub mod views;
pub mod write_record;
