//! Runs well-behaved and hostile modules. They are written in the text format and share `prelude.wat`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod harness;

mod escapes;
mod limits;
mod pause_and_stop;
mod pixels;
mod start_errors;
