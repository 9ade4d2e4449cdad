//! Progress on standard error: a bar with rate and ETA on a terminal, otherwise a plain line every few seconds.

use crate::terminal::{self, note, one_line, size};
use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::{
    io::{self, IsTerminal as _},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// How often a plain line is written.
const LINE_INTERVAL: Duration = Duration::from_secs(5);
/// Steps of a bar that shows a fraction.
const STEPS: u64 = 1000;

const BYTES: &str =
    "{prefix:.bold} {wide_bar:.cyan/dim} {binary_bytes}/{binary_total_bytes} {binary_bytes_per_sec} {eta}";
const FILES: &str =
    "{prefix:.bold} {wide_bar:.cyan/dim} {binary_bytes}/{binary_total_bytes} {msg} {binary_bytes_per_sec} {eta}";
const FRACTION: &str = "{prefix:.bold} {wide_bar:.cyan/dim} {percent:>3} % {msg}";

/// Progress of one long-running operation.
pub(crate) struct Progress {
    bar: ProgressBar,
    name: String,
    bytes: bool,
    /// When the last plain line was written. `None` if a bar is shown.
    written: Option<Mutex<Instant>>,
}

impl Progress {
    /// Progress measured in bytes.
    pub(crate) fn of_bytes(name: &str, total: u64) -> Self {
        Self::new(name, total, BYTES, true)
    }

    /// Progress measured as a fraction.
    pub(crate) fn of_fraction(name: &str) -> Self {
        Self::new(name, STEPS, FRACTION, false)
    }

    fn new(name: &str, total: u64, template: &str, bytes: bool) -> Self {
        let is_interactive = io::stderr().is_terminal() && !terminal::is_json();
        let target = if is_interactive { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
        let bar = ProgressBar::with_draw_target(Some(total), target).with_prefix(one_line(name));
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style.progress_chars("━╸─"));
        }
        let written = (!is_interactive).then(|| Mutex::new(Instant::now()));
        Self { bar, name: one_line(name), bytes, written }
    }

    /// Raises the total.
    pub(crate) fn grow(&self, total: u64) {
        self.bar.set_length(total);
    }

    /// Sets the position, in bytes or steps.
    pub(crate) fn set(&self, position: u64) {
        // Bytes from an earlier attempt must not count towards the rate.
        if self.bar.position() == 0 && position > 0 {
            self.bar.set_position(position);
            self.bar.reset_eta();
        } else {
            self.bar.set_position(position);
        }
        self.line();
    }

    /// Sets the completed fraction (0 to 1) and the message.
    pub(crate) fn set_fraction(&self, done: f64, message: &str) {
        let message = one_line(message);
        if self.bar.message() != message {
            self.bar.set_message(message);
        }
        self.bar.set_position((done.clamp(0.0, 1.0) * STEPS as f64) as u64);
        self.line();
    }

    pub(crate) fn percent(&self) -> u64 {
        let total = self.bar.length().unwrap_or(0);
        self.bar.position().saturating_mul(100).checked_div(total).unwrap_or(100)
    }

    fn line(&self) {
        let Some(written) = &self.written else { return };
        let mut written = written.lock().unwrap_or_else(PoisonError::into_inner);
        if written.elapsed() < LINE_INTERVAL {
            return;
        }
        *written = Instant::now();
        let left = if self.bar.per_sec() < 1.0 {
            "waiting".to_owned()
        } else {
            format!("{} left", HumanDuration(self.bar.eta()))
        };
        let (name, percent) = (&self.name, self.percent());
        if self.bytes {
            let (done, total) = (size(self.bar.position()), size(self.bar.length().unwrap_or(0)));
            let files = self.bar.message();
            let files = if files.is_empty() { files } else { format!("{files}, ") };
            note(&format!(
                "{name}: {percent} % ({done} of {total}, {files}{}/s, {left})",
                size(self.bar.per_sec() as u64)
            ));
        } else {
            note(&format!("{name}: {percent} % {}", self.bar.message()));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// Combined progress of many files, several of which are transferred concurrently.
pub(crate) struct TotalProgress {
    progress: Progress,
    sums: Mutex<ProgressCounters>,
}

#[derive(Debug, Default)]
struct ProgressCounters {
    /// Whether the totals are known in advance.
    is_known: bool,
    files: u64,
    files_done: u64,
    bytes: u64,
    bytes_done: u64,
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
    pub(crate) fn new(name: &str) -> Self {
        Self { progress: Progress::new(name, 0, FILES, true), sums: Mutex::default() }
    }

    /// Sets the expected number of files and bytes.
    pub(crate) fn expect(&self, files: u64, bytes: u64) {
        self.change(|sums| {
            (sums.is_known, sums.files, sums.bytes) = (true, files, bytes.saturating_sub(sums.skipped));
        });
    }

    /// Starts tracking a file of the given size.
    pub(crate) fn start_file(self: &Arc<Self>, bytes: u64) -> FileProgress {
        self.change(|sums| {
            if !sums.is_known {
                sums.files += 1;
                sums.bytes += bytes;
            }
        });
        FileProgress { total: Arc::clone(self), bytes: Arc::new(Mutex::new((bytes, 0))) }
    }

    /// Number of files known so far.
    pub(crate) fn files(&self) -> usize {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner).files as usize
    }

    /// Returns a summary such as "2 of 3 files".
    pub(crate) fn describe(&self) -> String {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner).describe()
    }

    /// Hides the bar while `print` runs.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.progress.bar.suspend(print)
    }

    fn change(&self, change: impl FnOnce(&mut ProgressCounters)) {
        let mut sums = self.sums.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut sums);
        self.progress.bar.set_length(sums.bytes);
        self.progress.bar.set_message(sums.describe());
        self.progress.set(sums.bytes_done);
    }
}

impl ProgressCounters {
    fn describe(&self) -> String {
        format!("{} of {} files", self.files_done, self.files)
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
            sums.bytes = (sums.bytes + now.0).saturating_sub(before.0);
            sums.bytes_done = (sums.bytes_done + now.1).saturating_sub(before.1);
            sums.files_done += u64::from(is_done);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_files_have_one_progress() {
        let total = Arc::new(TotalProgress::new("scans"));
        total.expect(3, 60);
        let (one, other) = (total.start_file(10), total.start_file(20));
        one.set(7);
        other.set(20);
        assert_eq!((total.progress.bar.position(), total.progress.percent()), (27, 45));
        other.skip();
        one.finish();
        total.start_file(30).resize(40);
        assert_eq!((total.progress.bar.position(), total.progress.bar.length()), (10, Some(50)));
        assert_eq!(total.describe(), "2 of 3 files");
    }
}
