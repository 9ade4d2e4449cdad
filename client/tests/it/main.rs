//! Tests of the client against scripted servers.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

mod calls;
mod download;
mod fake;
mod upload;
