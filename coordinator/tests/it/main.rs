//! Integration tests: in-process coordinators with real sockets and folders, and fake nodes.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod common;

mod accounts;
mod api;
mod concat;
mod group;
mod inventory;
mod limits;
mod placement;
mod recovery;
mod runs;
mod scaling;
mod single;
mod unicode;
mod upgrade;
