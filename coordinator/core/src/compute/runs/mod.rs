//! Runs: one execution of a pipeline.

pub mod apply;
pub mod commands;
pub mod ending;
mod fair_queue;
pub mod large_regions;
mod last_error;
pub mod lost_rights;
pub mod needs;
pub mod pausing;
pub(crate) mod pixel_sizes;
pub mod plan;
pub mod provenance;
mod readiness;
pub mod records;
pub mod shards;
pub mod slots;
pub mod views;
pub mod write_record;
