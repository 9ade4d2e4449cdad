//! Tests across the core's modules: scenarios, a model test with random commands, and a simulated cluster.

#![allow(clippy::needless_pass_by_value, reason = "commands are built at the call site")]

mod accounts;
mod alerts;
mod annotations;
mod archives_and_holds;
mod concatenation;
mod convergence;
mod cost;
mod damage;
mod draining;
mod expiry;
mod failure_detection;
mod inputs_and_outputs;
mod invariants;
mod inventory;
mod limits;
mod listing;
mod materials;
mod model;
mod orders;
mod rebalancing;
mod recovery;
mod repair_delay;
mod replication;
mod responses;
mod runs;
mod simulation;
mod spaces;
mod stored_format;
mod surplus_replicas;

mod pipelines;
mod support;
mod test_cluster;
mod upgrade;
mod virtual_node;
