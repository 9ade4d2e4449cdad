//! Pre-faults free memory so that all measurements start under equal conditions.

use std::{fs, hint, thread};

use anyhow::Context as _;

/// Bytes left free for the system and other processes.
const RESERVE: usize = 1 << 30;
const THREADS: usize = 2;
const PAGE: usize = 4096;

/// Touches all free memory and releases it.
///
/// A virtual machine may have returned free pages to its host (free page reporting). The first write to such a page is
/// several times slower, which would penalise the first measurement.
///
/// # Errors
/// Fails if the amount of free memory cannot be read.
pub(crate) fn warm() -> anyhow::Result<()> {
    let share = free()?.saturating_sub(RESERVE) / THREADS;
    thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                let mut memory = vec![0_u8; share];
                memory.iter_mut().step_by(PAGE).for_each(|byte| *byte = 1);
                hint::black_box(&memory);
            });
        }
    });
    Ok(())
}

/// Free memory in bytes, excluding the page cache.
fn free() -> anyhow::Result<usize> {
    let meminfo = fs::read_to_string("/proc/meminfo")?;
    let line =
        meminfo.lines().find_map(|line| line.strip_prefix("MemFree:")).context("/proc/meminfo has no MemFree")?;
    let kib = line.trim().trim_end_matches("kB").trim().parse::<usize>()?;
    Ok(kib << 10)
}
