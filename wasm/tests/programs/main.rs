//! Runs well-behaved and hostile modules. They are written in the text format and share `prelude.wat`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod harness;

mod control;
mod escapes;
mod limits;
mod pixels;
mod start;
