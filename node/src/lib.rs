//! A storage node: stores replicas, receives uploads, clones replicas from other nodes, serves files and tiles, and
//! executes runs.
//!
//! The node's disk is the source of truth for file data, and every replica can be verified against its hash. The
//! coordinators decide where replicas are placed. This crate must not depend on the coordinator crate.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod access_log;
pub mod age;
mod agent;
mod archive;
mod background_repair;
mod blobs;
mod clone;
mod config;
mod delete;
mod disk;
mod error;
mod grant_cache;
mod hard_link_import;
mod health;
mod http;
mod identity;
mod incoming;
mod journal_flush;
mod material_locator;
mod material_locks;
mod node;
mod pixel_route_state;
mod pixels;
mod read_activity;
mod replica_reports;
mod replica_store;
mod runs;
mod scrub;
mod spawn_helpers;
mod start;
mod unknown_replicas;
mod upload;
mod upload_check;

pub use archive::{ArchiveConfig, ArchiveLocation, S3Bucket};
pub use config::{Config, FolderOptions};
pub use error::NodeError;
pub use hard_link_import::DataFolder;
pub use microtome_server::mount_check::RequireMount;
pub use runs::{Grant, ProgramResources, ProgramSettings};
pub use start::run;
pub use upload_check::CheckConfig;

pub(crate) use node::Node;
pub(crate) use replica_store::ReplicaStore;
