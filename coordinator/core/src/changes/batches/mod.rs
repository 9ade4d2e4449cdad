//! Creates batches, starts their runs, and lets schedules do so.

pub(crate) mod apply;
pub(crate) mod occurrences;
pub(crate) mod steps;
