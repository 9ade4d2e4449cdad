//! Tests across the core's modules: scenarios, a model test with random commands, and a simulated cluster.

#![allow(clippy::needless_pass_by_value, reason = "commands are built at the call site")]

mod accounts;
mod alerts;
mod annotations;
mod api_views;
mod archives_and_holds;
mod arrival_checker;
mod arrival_histories;
mod audit;
mod batch_inputs_and_outputs;
mod concatenation;
mod convergence;
mod damage;
mod draining;
mod expiry;
mod failed_calls;
mod failure_detection;
mod fair_queue;
mod inspections;
mod intake_accuracy;
mod intake_laboratory;
mod intake_rules;
mod invariants;
mod inventory;
mod joint_changes;
mod large_batches;
mod limits;
mod listing;
mod materials;
mod model;
mod numbering_schemes;
mod orders;
mod placement;
mod placement_checker;
mod placement_histories;
mod planning_and_listing_cost;
mod rebalancing;
mod recovery;
mod repair_delay;
mod replication;
mod results;
mod run_placement;
mod runs;
mod simulated_cluster;
mod slips;
mod spaces;
mod stored_format;
mod surplus_replicas;
mod twin_cases;

mod runs_batches_and_schedules;
mod support;
mod test_cluster;
mod upgrade;
mod virtual_node;
