//! Tests of the client against scripted servers.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod calls;
mod download;
mod fake;
mod upload;
