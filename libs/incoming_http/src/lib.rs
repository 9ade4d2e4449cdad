//! What coordinators and nodes need to answer requests: listening, TLS, problem+json errors, authentication, metrics
//! and traces.
//!
//! This crate defines no API routes and does not handle materials.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod accept;
pub mod account_token;
pub mod auth;
mod base_path;
mod call_combiner;
mod client_facing_urls;
mod connection_slots;
mod connection_threads;
pub mod cors;
pub mod declared_parts;
pub mod dicom;
mod direct_body;
pub mod external_requests;
pub mod extract;
pub mod folder_index;
pub mod forwarded_headers;
mod gauges;
mod header_timer;
pub mod health;
mod http2;
pub mod iiif_address;
pub mod join;
mod linger;
pub mod listen;
pub mod metrics;
pub mod middleware;
mod open_file_limit;
pub mod original_client;
mod owner_only;
pub mod passing;
pub mod redacted_errors;
mod reloadable;
pub mod routes;
pub mod s3_detection;
mod scheme;
pub mod tls;
pub mod traces;
mod unread_body;

pub use auth::Auth;
pub use call_combiner::CallCombiner;
pub use client_facing_urls::ClientAddresses;
pub use connection_slots::reached_connection_limit;
pub use direct_body::DirectBody;
pub use forwarded_headers::{Proxied, Proxies};
pub use gauges::Gauges;
pub use listen::{ClientIp, FastPath, ListenError, listen, serve};
pub use metrics::{Metrics, RouteMetrics};
pub use open_file_limit::raise_open_files_max;
pub use owner_only::OwnerOnly;
pub use reloadable::Reloadable;
pub use scheme::Scheme;
pub use tls::Tls;
