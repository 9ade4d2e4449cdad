//! Measures memory and CPU time per thread, because other tests run concurrently.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
    time::{Duration, Instant},
};

thread_local! {
    static LIVE: Cell<isize> = const { Cell::new(0) };
    static PEAK: Cell<isize> = const { Cell::new(0) };
}

struct ThreadCountingAllocator;

fn count(bytes: isize) {
    // An exiting thread may free memory after its counters have been destroyed.
    let _ = LIVE.try_with(|live| {
        live.set(live.get() + bytes);
        let _ = PEAK.try_with(|peak| peak.set(peak.get().max(live.get())));
    });
}

#[allow(unsafe_code)]
unsafe impl GlobalAlloc for ThreadCountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size() as isize);
        // SAFETY: this and the following methods forward the caller's guarantees to `System`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size() as isize);
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-(layout.size() as isize));
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size as isize - layout.size() as isize);
        unsafe { System.realloc(pointer, layout, size) }
    }
}

#[global_allocator]
static ALLOCATOR: ThreadCountingAllocator = ThreadCountingAllocator;

#[derive(Debug, Clone, Copy)]
pub struct Cost {
    /// Peak additional bytes allocated.
    pub peak: u64,
    /// Bytes still allocated afterwards, which the result owns.
    pub retained: u64,
    /// Thread CPU time, or wall-clock time if that is unavailable.
    pub time: Duration,
}

/// Runs `work` and returns its result and resource usage.
pub fn cost<T>(work: impl FnOnce() -> T) -> (T, Cost) {
    let before = LIVE.get();
    PEAK.set(before);
    let (clock, start) = (Instant::now(), processor_time());
    let done = work();
    let time = processor_time().zip(start).map_or_else(|| clock.elapsed(), |(end, start)| end - start);
    let bytes = |counter: isize| u64::try_from(counter - before).unwrap_or(0);
    (done, Cost { peak: bytes(PEAK.get()), retained: bytes(LIVE.get()), time })
}

fn processor_time() -> Option<Duration> {
    let schedstat = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    Some(Duration::from_nanos(schedstat.split_whitespace().next()?.parse().ok()?))
}
