//! Runs: one execution of a pipeline.

mod fair_queue;
pub mod files_in_use;
pub mod large_regions;
mod last_error;
pub mod lookup;
pub mod lost_rights;
pub mod needs;
pub(crate) mod pixel_sizes;
pub mod plan;
pub mod provenance;
pub(crate) mod readiness;
pub mod slots;
