//! End-to-end tests with real processes, sockets, disks and kills.
//!
//! Each test starts a separate cluster on free ports in a temporary folder, so all can run in parallel. Tests wait for
//! conditions wherever they can. [`harness::Cluster`] kills its processes on drop and prints the tails of their
//! logs if the test failed.

#[path = "../../proto/src/token/tests/mock_identity_provider.rs"]
mod forge;
mod mock_identity_provider;
// Shares its Python environments with `cargo xtask`.
#[allow(dead_code)]
#[path = "../../xtask/src/python.rs"]
mod python;
mod recording_proxy;
#[path = "../../node/tests/it/support/small_disk.rs"]
pub mod small_disk;

mod access_histories;
mod accounts;
mod adding_and_removing_nodes;
mod alerts;
mod analysis;
mod archive;
mod bad_input;
mod bootstrap;
mod concat;
mod cross_cluster_replication;
mod every_command;
mod evidence;
mod expiry_and_upload_checks;
mod file_recovery;
mod folder_upload;
mod import;
mod installed;
mod join;
mod monitoring;
mod openapi;
mod outages_and_clock_skew;
mod patching;
mod placement;
mod portable_client;
mod proxies;
mod redirects;
mod repeated_requests;
mod replaced_systems;
mod share_clients;
mod slides_of_several_files;
mod spaces;
mod tls;
mod tokens;
mod traces;

/// Reports a skip if not.
fn has_python() -> bool {
    test_requirements::require(python::is_available(), python::NEED)
}
