//! Creates batches, starts their runs, and lets schedules do so.
//!
//! The leader proposes each step of a batch and each occurrence of a schedule, and the state machine applies it once. So a
//! change of the leader neither ends a batch nor repeats a scheduled time.

pub(crate) mod apply;
pub(crate) mod occurrences;
pub(crate) mod steps;
