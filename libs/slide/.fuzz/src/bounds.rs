//! Memory and CPU limits for one call to the reader. Uses thread CPU time, so a busy machine causes no false findings.

use rustix::time::{ClockId, clock_gettime};
use std::{
    alloc::{GlobalAlloc, Layout, System},
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
};

/// Maximum bytes allocated at once. The largest valid tile (16 Mi pixels of eight 16-bit samples) needs 256 MiB for
/// samples and 48 MiB for RGB, plus its compressed data.
const MEMORY_MAX: usize = 400 << 20;
/// Maximum CPU time per call.
const TIME_MAX: Duration = Duration::from_secs(1);

struct Counting;

static LIVE: AtomicUsize = AtomicUsize::new(0);
static PEAK: AtomicUsize = AtomicUsize::new(0);

/// Only counts. The limit is checked after the call returns.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        PEAK.fetch_max(LIVE.fetch_add(layout.size(), Relaxed) + layout.size(), Relaxed);
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        PEAK.fetch_max(LIVE.fetch_add(layout.size(), Relaxed) + layout.size(), Relaxed);
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, place: *mut u8, layout: Layout) {
        LIVE.fetch_sub(layout.size(), Relaxed);
        unsafe { System.dealloc(place, layout) }
    }

    unsafe fn realloc(&self, place: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        LIVE.fetch_sub(layout.size(), Relaxed);
        PEAK.fetch_max(LIVE.fetch_add(size, Relaxed) + size, Relaxed);
        unsafe { System.realloc(place, layout, size) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// Installs the panic hook. Call once.
///
/// By default the fuzzer aborts on every panic, including decoder panics that the reader catches and returns as errors.
/// With this hook only uncaught panics count. Set `SHOW_PANICS` to print them.
pub fn start() {
    let show = std::env::var_os("SHOW_PANICS").is_some();
    std::panic::set_hook(Box::new(move |panic| {
        if show {
            eprintln!("{panic}");
        }
    }));
}

/// Runs one call to the reader and aborts if it exceeds a limit.
pub fn bounded<T>(what: &str, ask: impl FnOnce() -> T) -> T {
    let before = LIVE.load(Relaxed);
    PEAK.store(before, Relaxed);
    let start = now();
    let answer = ask();
    let (time, memory) = (now() - start, PEAK.load(Relaxed) - before);
    if time > TIME_MAX || memory > MEMORY_MAX {
        eprintln!("{what}: {} ms, {} MiB", time.as_millis(), memory >> 20);
        std::process::abort();
    }
    answer
}

fn now() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}
