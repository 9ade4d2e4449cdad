//! Replicas: keeps each material at its population, and its replicas apart.

pub(crate) mod backlog;
pub(crate) mod changes;
pub mod classification;
mod clone_queue;
pub mod clone_throughput;
pub(crate) mod cut_uploads;
pub mod damage;
pub(crate) mod exposure;
pub mod plan;
pub mod plan_material;
pub mod planner_cache;
pub mod population;
pub mod repair_progress;
pub(crate) mod surplus;
pub mod survey;
pub mod totals;
