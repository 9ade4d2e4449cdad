//! Tests across the core's modules: scenarios, a model test with random commands, and a simulated cluster.

#![allow(clippy::needless_pass_by_value, reason = "commands are built at the call site")]

mod cluster;
mod cost;
mod format;
mod invariants;
mod model;
mod simulation;
mod stories_absence;
mod stories_accounts;
mod stories_balance;
mod stories_concat;
mod stories_damage;
mod stories_draining;
mod stories_freeing;
mod stories_healing;
mod stories_inventory;
mod stories_life;
mod stories_limits;
mod stories_lists;
mod stories_materials;
mod stories_orders;
mod stories_present;
mod stories_recovery;
mod stories_results;
mod stories_runs;
mod stories_silence;
mod stories_spaces;

mod stories_upgrade;
mod stories_work;
mod support;
mod virtual_node;
mod world;
