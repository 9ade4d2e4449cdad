//! Integration tests: in-process coordinators with real sockets and folders, and fake nodes.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod common;

mod accounts;
mod concat;
mod damaged_folders;
mod inventory;
mod limits;
mod node_operations_and_rebalancing;
mod placement;
mod raft_group;
mod recovery;
mod replicas_uploads_and_redirects;
mod runs;
mod single_coordinator_startup;
mod source_keeper;
mod unicode;
mod upgrade;
