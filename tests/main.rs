//! The scenarios that `cargo xtask test` adds to `cargo test`: they take long, or need other programs or root. They are one
//! executable, so that they are linked once and their waits overlap.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr, unreachable_pub)]

mod chaos;
mod cluster;
mod crash;
// Shared with `main_job`, and each uses only a part.
#[allow(dead_code)]
mod support;

/// Cargo's target folder.
fn target() -> std::path::PathBuf {
    std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap().to_owned()
}
