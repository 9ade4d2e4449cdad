//! Runs well-behaved and hostile modules. They are written in the text format and share `prelude.wat`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod bench;

mod escapes;
mod limits;
mod pixels;
mod start;
mod switch;
