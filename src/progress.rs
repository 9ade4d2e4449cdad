//! Progress on standard error: a bar with rate and ETA on a terminal, otherwise a plain line every few seconds.

use crate::terminal::{self, note, one_line, size};
use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::{
    io::{self, IsTerminal as _},
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

/// How often a plain line is written.
const LINE_INTERVAL: Duration = Duration::from_secs(5);
/// Steps of a bar that shows a fraction.
const STEPS: u64 = 1000;

const BYTES: &str =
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

    pub(crate) fn set_message(&self, message: String) {
        self.bar.set_message(message);
    }

    /// Hides the bar while `print` runs.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }

    /// Returns "at 37 %", or "(2 of 3 files)".
    pub(crate) fn describe_position(&self) -> String {
        let files = self.bar.message();
        if files.is_empty() { format!("at {} %", self.percent()) } else { format!("({files})") }
    }

    fn percent(&self) -> u64 {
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
