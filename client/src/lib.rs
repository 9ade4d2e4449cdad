//! Client for the Microtome API.
//!
//! It handles failover between servers, retries, redirects, and resumable uploads and downloads. It knows nothing about
//! placement: any server either handles a request or redirects it.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod accounts;
mod backoff;
mod backup;
mod body;
mod calls;
mod cluster;
mod credentials;
mod download;
mod encryption;
mod error;
mod events;
mod internal;
mod journal;
mod part;
mod proxy;
mod recovery;
mod runs;
mod servers;
mod source;
mod spaces;
mod transport;
mod upload;

pub use body::ByteStream;
pub use calls::Tile;
pub use cluster::{Cluster, TokenSource};
pub use credentials::{Credential, Credentials};
pub use download::Downloaded;
pub use encryption::Encryption;
pub use error::ClientError;
pub use events::Events;
pub use journal::{FileKey, Journal, state_folder};
pub use servers::check_address;
pub use source::{FileSource, Source, WrongHash};
pub use upload::{Progress, Upload};
