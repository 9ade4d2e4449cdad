//! Client for the Microtome API.
//!
//! It handles failover between servers, retries, redirects, and resumable uploads and downloads. It knows nothing about
//! placement: any server either handles a request or redirects it.
//!
//! [`Client`] has a method for each request. With the feature `transfer`, the module of that name moves many files.

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod accounts;
mod admission_keys;
mod annotations;
mod archives;
mod arrivals;
mod audit;
mod bandwidth_limit;
mod client;
mod cluster_administration;
mod credentials;
mod deletions;
mod destination;
mod download;
mod error;
mod events;
mod file_body;
mod intake;
mod internal_api;
mod json_lines;
mod materials;
mod node_credentials;
#[cfg(feature = "transfer")]
mod old_data;
mod sites;
mod slides;
mod sources;
mod studies;
#[rustfmt::skip]
mod generated_requests;
mod local_fs;
mod pages;
mod partial_download;
mod proxy_errors;
mod recovery;
mod response_body;
mod retention;
mod runs;
mod saved_clusters;
mod search;
mod server_addresses;
mod shares;
mod spaces;
mod standby;
mod tls;
#[cfg(feature = "transfer")]
pub mod transfer;
mod transport;
mod upload;
mod upload_journal;
mod upload_move;
mod upload_source;
mod ways;
mod worklist;

pub use bandwidth_limit::BandwidthLimit;
pub use client::{Client, TokenSource};
pub use credentials::{Credential, Credentials};
pub use destination::Destination;
pub use download::Downloaded;
pub use error::ClientError;
pub use events::Events;
pub use local_fs::safe_file_name;
pub use pages::fetch_all_pages;
pub use response_body::ByteStream;
pub use server_addresses::check_address;
pub use slides::Tile;
pub use tls::TlsConfig;
pub use upload::{Acknowledged, Progress, Upload};
pub use upload_journal::{FileKey, Journal, state_folder};
pub use upload_move::NodeNews;
pub use upload_source::{FileSource, Source, WrongHash};
