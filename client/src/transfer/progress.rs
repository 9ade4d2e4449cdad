//! Adds up the progress of files, several of which are transferred concurrently.

use super::{
    context::Context,
    observer::{Observer, Totals},
};
use std::sync::{Arc, Mutex, PoisonError};

/// Tells the observer of each change, and of its end when it is dropped.
pub(crate) struct TotalProgress {
    name: String,
    observer: Arc<dyn Observer>,
    sums: Mutex<ProgressCounters>,
}

#[derive(Debug, Default)]
struct ProgressCounters {
    /// Whether the totals are known in advance.
    is_known: bool,
    totals: Totals,
    /// Total size of skipped files.
    skipped: u64,
}

/// One file's part of the combined progress. Clones share their state.
#[derive(Clone)]
pub(crate) struct FileProgress {
    total: Arc<TotalProgress>,
    /// File size and completed bytes.
    bytes: Arc<Mutex<(u64, u64)>>,
}

impl TotalProgress {
    pub(crate) fn new(context: &Context, name: &str) -> Arc<Self> {
        Arc::new(Self { name: name.to_owned(), observer: Arc::clone(&context.observer), sums: Mutex::default() })
    }

    /// Sets the expected number of files and bytes.
    pub(crate) fn expect(&self, files: u64, bytes: u64) {
        self.change(|sums| {
            (sums.is_known, sums.totals.files, sums.totals.bytes) = (true, files, bytes.saturating_sub(sums.skipped));
        });
    }

    /// Starts tracking a file of the given size.
    pub(crate) fn start_file(self: &Arc<Self>, bytes: u64) -> FileProgress {
        self.change(|sums| {
            if !sums.is_known {
                sums.totals.files += 1;
                sums.totals.bytes += bytes;
            }
        });
        FileProgress { total: Arc::clone(self), bytes: Arc::new(Mutex::new((bytes, 0))) }
    }

    /// Number of files known so far.
    pub(crate) fn files(&self) -> usize {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner).totals.files as usize
    }

    fn change(&self, change: impl FnOnce(&mut ProgressCounters)) {
        let mut sums = self.sums.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut sums);
        self.observer.progress(&self.name, sums.totals);
    }
}

impl Drop for TotalProgress {
    fn drop(&mut self) {
        self.observer.progress_ended();
    }
}

impl FileProgress {
    /// Sets the number of completed bytes.
    pub(crate) fn set(&self, done: u64) {
        self.update(|bytes| bytes.1 = done.min(bytes.0), false);
    }

    /// Updates the file size.
    pub(crate) fn resize(&self, size: u64) {
        self.update(|bytes| bytes.0 = size, false);
    }

    pub(crate) fn finish(&self) {
        self.update(|bytes| bytes.1 = bytes.0, true);
    }

    /// Marks the file as skipped and removes its bytes from the total.
    pub(crate) fn skip(&self) {
        let mut skipped = 0;
        self.update(|bytes| (skipped, *bytes) = (bytes.0, (0, 0)), true);
        self.total.change(|sums| sums.skipped += skipped);
    }

    fn update(&self, change: impl FnOnce(&mut (u64, u64)), is_done: bool) {
        let mut bytes = self.bytes.lock().unwrap_or_else(PoisonError::into_inner);
        let before = *bytes;
        change(&mut bytes);
        let now = *bytes;
        self.total.change(|sums| {
            sums.totals.bytes = (sums.totals.bytes + now.0).saturating_sub(before.0);
            sums.totals.bytes_done = (sums.totals.bytes_done + now.1).saturating_sub(before.1);
            sums.totals.files_done += u64::from(is_done);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_files_have_one_progress() {
        let total = Arc::new(TotalProgress { name: String::new(), observer: Arc::new(()), sums: Mutex::default() });
        let totals = || total.sums.lock().unwrap().totals;
        total.expect(3, 60);
        let (one, other) = (total.start_file(10), total.start_file(20));
        one.set(7);
        other.set(20);
        assert_eq!(totals(), Totals { files: 3, files_done: 0, bytes: 60, bytes_done: 27 });
        other.skip();
        one.finish();
        total.start_file(30).resize(40);
        assert_eq!(totals(), Totals { files: 3, files_done: 2, bytes: 50, bytes_done: 10 });
    }
}
