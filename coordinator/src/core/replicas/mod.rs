//! Replicas: keeps each material at its population.

pub mod apply;
pub mod classification;
pub mod clone_throughput;
pub mod damage;
pub mod inventory;
pub mod plan;
pub mod plan_material;
pub mod planner_cache;
pub mod records;
pub mod repair_progress;
