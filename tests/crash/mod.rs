//! Crash consistency tests. The simulated disk loses unsynced data on power failure, tears writes, and fails or
//! shortens calls. After each crash the server restarts on the remaining data and must have everything that it
//! acknowledged.
//!
//! `disk.c` records the server's calls, and `disk.rs` derives the possible disk states. `kill -9` alone would prove
//! nothing, because the kernel keeps a killed process's writes.
//!
//! ```sh
//! MICROTOME_CRASHES=200 MICROTOME_CRASH_SEED=7 MICROTOME_CRASH_SECONDS=20 MICROTOME_CRASH_ALL=1 \
//!   cargo test --test scenarios crash -- --nocapture
//! ```

mod coordinators;
mod disk;
mod disk_io_recorder;
mod nodes;
mod small_uploads;
