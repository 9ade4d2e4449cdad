//! Returns freed memory to the system.
//!
//! glibc's allocator does so by itself only at the end of a heap, so a server would stay as large as it was in its
//! busiest minute.

use std::{thread, time::Duration};

pub(crate) const INTERVAL: Duration = Duration::from_secs(30);

#[expect(unsafe_code, reason = "no safe function trims the heap")]
unsafe extern "C" {
    safe fn malloc_trim(kept_bytes: usize) -> std::ffi::c_int;
}

/// Starts a thread that runs until the process ends.
pub(crate) fn release_every(interval: Duration) {
    let release = move || {
        loop {
            thread::sleep(interval);
            malloc_trim(0);
        }
    };
    if let Err(error) = thread::Builder::new().name("freed-memory".to_owned()).spawn(release) {
        tracing::warn!(%error, "cannot start a thread; freed memory will not be returned to the system");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, hint::black_box, time::Instant};

    fn resident_mib() -> u64 {
        let status = fs::read_to_string("/proc/self/status").unwrap();
        let kib = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
        kib.trim().trim_end_matches(" kB").parse::<u64>().unwrap() >> 10
    }

    #[test]
    fn memory_between_live_allocations_is_returned() {
        let all: Vec<_> = (0..8192).map(|_| black_box(vec![1u8; 32 << 10])).collect();
        let (peak, start) = (resident_mib(), Instant::now());
        let kept: Vec<_> = all.into_iter().step_by(32).collect();
        release_every(Duration::from_millis(50));
        while resident_mib() + 128 > peak {
            assert!(start.elapsed() < Duration::from_secs(60), "{} of {peak} MiB are still resident", resident_mib());
            thread::sleep(Duration::from_millis(10));
        }
        black_box(kept);
    }
}
