//! Integration tests of a node with real sockets and a real data folder.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

#[allow(dead_code)]
mod drawn;
mod support;

mod checked;
mod checksums;
mod clones;
mod colours;
mod deferred;
mod expiry;
mod full_disk;
mod iiif;
mod joins;
mod mending;
mod pixels;
mod reads;
mod reads_told;
mod runs;
mod starts;
mod uploads;
