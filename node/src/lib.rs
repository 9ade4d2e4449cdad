//! A storage node: stores replicas, receives uploads, clones replicas from other nodes, serves files and tiles, and
//! executes runs.
//!
//! The node's disk is the source of truth for file data, and every replica can be verified against its hash. The
//! coordinators decide where replicas are placed. This crate must not depend on the coordinator crate.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `dicom_json`, `error`, `memory_limit`, `spawn_helpers` | shared by all |
//! | `old_data` | what only the data of older versions needs |
//! | `storage` | the data folders, and verified reads |
//! | `sources` | files that are read where they are |
//! | `replicas`, `pixels` | reports, repair and scrub; tiles and regions |
//! | `access`, `archive`, `runs`, `source_upkeep` | grants and the record of reads; copies in archives; analyses; scans and hashes |
//! | `transfers`, `dicom_receiver` | uploads, clones and deletion; slides from DICOM senders |
//! | `config`, `health` | settings; checks for the leader |
//! | `node` | all components |
//! | `agent`, `http` | heartbeats, orders and changes of disks; the routes |
//! | `start` | start and stop |

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod access;
mod agent;
mod archive;
mod config;
mod dicom_json;
mod dicom_receiver;
mod error;
mod health;
mod http;
mod memory_limit;
mod node;
mod old_data;
mod pixels;
mod replicas;
mod runs;
mod source_upkeep;
mod sources;
mod spawn_helpers;
mod start;
mod storage;
mod transfers;

pub use agent::disk_care::DISK_TIMEOUT;
pub use archive::{ArchiveConfig, age};
pub use config::{Config, FolderOptions};
pub use dicom_receiver::{DicomConfig, DicomSender};
pub use error::NodeError;
pub use microtome_data_folders::mount_check::{RequireMount, missing_mount, resolve as resolve_folder};
pub use runs::{Grant, ProgramResources, ProgramSettings};
pub use sources::SourcesConfig;
pub use start::run;
pub use storage::{
    disk::{Drive, NEW_DISK},
    hard_link_import::DataFolder,
    outside::{OutsideLocation, S3Bucket, S3Key},
};
pub use transfers::upload_check::CheckConfig;
