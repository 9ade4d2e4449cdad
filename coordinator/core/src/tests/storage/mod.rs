//! Tests of the rules in [`crate::storage`].

mod concatenation;
mod convergence;
mod damage;
mod draining;
mod failed_calls;
mod failure_detection;
mod inspections;
mod inventory;
mod many_nodes;
mod materials;
mod multipart_uploads;
mod orders;
mod placement;
pub(crate) mod placement_checker;
mod placement_histories;
mod planning_and_listing_cost;
mod rebalancing;
mod repair_delay;
mod replication;
mod second_copies;
pub(crate) mod spaces;
mod surplus_replicas;
mod survival;
mod survival_histories;
mod trash_and_room;
mod upload_checks;
