//! Integration tests of a node with real sockets and a real data folder.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod support;
#[allow(dead_code)]
#[path = "../../analysis/src/test_slides.rs"]
mod tiff_builder;

mod absent_coordinator;
mod checksums;
mod clones;
mod colours;
mod concatenation;
mod deferred_upload_length;
mod downloads;
mod expiry;
mod full_disk;
mod iiif;
mod pixels;
mod read_activity;
mod repair;
mod runs;
mod selection;
mod startup;
mod upload_checks;
mod uploads;
