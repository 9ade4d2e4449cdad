//! Integration tests: in-process coordinators with real sockets and folders, and fake nodes.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

mod common;

mod accounts;
mod alone;
mod api;
mod concat;
mod group;
mod inventory;
mod limits;
mod placing;
mod recovery;
mod runs;
mod scaling;
mod unicode;
mod upgrade;
