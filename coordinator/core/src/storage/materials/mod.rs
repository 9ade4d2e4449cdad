//! Materials: the stored files.

pub(crate) mod change;
pub(crate) mod changes;
pub(crate) mod kind;
pub(crate) mod lookup;
pub mod pending_inspections;
pub(crate) mod same_bytes;
pub(crate) mod slide_detection;
pub mod tombstones;
