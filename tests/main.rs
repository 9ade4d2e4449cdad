//! The tests of the whole program. They are one executable, so that they are linked once and their waits overlap.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr, unreachable_pub)]

mod architecture;
mod chaos;
mod cluster;
mod crash;
mod support;

/// Cargo's target folder.
fn target() -> std::path::PathBuf {
    std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap().to_owned()
}
