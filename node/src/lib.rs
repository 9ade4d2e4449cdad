//! A storage node: stores replicas, receives uploads, clones replicas from other nodes, serves files and tiles, and
//! executes runs.
//!
//! The node's disk is the source of truth for file data, and every replica can be verified against its hash. The
//! coordinators decide where replicas are placed. This crate must not depend on the coordinator crate.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod access_log;
mod agent;
mod archive;
mod blobs;
mod check;
mod clone;
mod config;
mod delete;
mod disk;
mod error;
mod hard_link_import;
mod http;
mod identity;
mod incoming;
mod locator;
mod node;
mod pixel_service;
mod pixels;
mod read_activity;
mod recovery;
mod repair;
mod replica_reports;
mod replica_store;
mod runs;
mod scrub;
mod start;
mod tasks;
mod upload;

pub use archive::{ArchiveLocation, S3Bucket};
pub use check::CheckConfig;
pub use config::{Config, FolderOptions};
pub use error::NodeError;
pub use hard_link_import::DataFolder;
pub use microtome_server::mounts::RequireMount;
pub use runs::{Grant, ProgramSettings};
pub use start::run;

pub(crate) use node::Node;
pub(crate) use replica_store::ReplicaStore;
