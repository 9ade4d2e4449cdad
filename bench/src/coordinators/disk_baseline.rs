//! The least that a durable write waits: one thread overwrites and syncs a page at a time, as the log's journal does.

use crate::load_generator::{LoadSamples, LoadStats};
use std::{
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    path::Path,
    time::{Duration, Instant},
};

const PAGE_LEN: usize = 4096;
const PAGES: usize = 256;

/// Blocks for `duration`.
pub(super) fn measure(path: &Path, duration: Duration) -> io::Result<LoadStats> {
    let file = File::create(path)?;
    file.write_all_at(&vec![0; PAGES * PAGE_LEN], 0)?;
    file.sync_all()?;
    let (start, mut times) = (Instant::now(), Vec::new());
    while start.elapsed() < duration {
        let before = Instant::now();
        file.write_all_at(&[1; PAGE_LEN], (times.len() % PAGES * PAGE_LEN) as u64)?;
        file.sync_data()?;
        times.push((start.elapsed().as_nanos() as u64, before.elapsed().as_nanos() as u64));
    }
    Ok(LoadStats::of(&LoadSamples { started: start, times, bytes: 0, seconds: duration.as_secs_f64() }))
}
