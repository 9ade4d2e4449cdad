//! Tests of the client against scripted servers.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod download;
mod fake_server;
mod redirects_and_retries;
mod upload;
