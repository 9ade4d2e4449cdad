//! End-to-end tests with real processes, sockets, disks and kills.
//!
//! Each test starts a separate cluster on free ports in a temporary folder, so all can run in parallel. Tests wait for
//! conditions, never for a fixed time. [`harness::Cluster`] kills its processes on drop and prints the tails of their
//! logs if the test failed.

#[path = "../../proto/src/token/tests/forge.rs"]
mod forge;
mod provider;
// Shares its Python environments with `cargo xtask`.
#[allow(dead_code)]
#[path = "../../xtask/src/python.rs"]
mod python;
mod recorder;
#[path = "../../node/tests/it/support/small_disk.rs"]
mod small_disk;

mod accounts;
mod alerts;
mod analysis;
mod archive;
mod backup;
mod bad_input;
mod bootstrap;
mod command_line;
mod concat;
mod damage;
mod failover;
mod folders;
mod import;
mod installed;
mod join;
mod lifecycle;
mod monitoring;
mod openapi;
mod operation;
mod pixels;
mod population;
mod proxies;
mod recovery;
mod redirects;
mod replicate;
mod runs;
mod scaling;
mod spaces;
mod systems;
mod tls;
mod tokens;
mod traces;
mod upgrade;
mod upload;
