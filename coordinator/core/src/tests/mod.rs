//! Tests across the core's modules: scenarios, a model test with random commands, and a simulated cluster.

#![allow(clippy::needless_pass_by_value, reason = "commands are built at the call site")]

mod answers;
mod changes;
mod compute;
mod data;
mod invariants;
mod laboratory;
mod model;
mod people;
mod safekeeping;
mod simulated_cluster;
mod storage;
mod support;
mod test_cluster;
mod virtual_node;
