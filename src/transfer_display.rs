//! Shows the progress, notes and failures of transfers on standard error.

use crate::{failure, progress::Progress, terminal::note};
use microtome_client::transfer::{Observer, Totals};
use std::{
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
};

#[derive(Default)]
pub(crate) struct TransferDisplay(Mutex<Option<Progress>>);

impl TransferDisplay {
    /// Hides the bar while `print` runs.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        match &*self.bar() {
            Some(bar) => bar.suspend(print),
            None => print(),
        }
    }

    /// Returns the message for Ctrl-C during the upload of `source`.
    pub(crate) fn interrupted(&self, source: &Path) -> String {
        let position = self.bar().as_ref().map(|bar| format!(" {}", bar.describe_position())).unwrap_or_default();
        format!("{} was interrupted{position}: run the same command to resume", source.display())
    }

    fn bar(&self) -> MutexGuard<'_, Option<Progress>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Observer for TransferDisplay {
    fn note(&self, text: &str) {
        self.suspend(|| note(text));
    }

    fn failure(&self, error: &anyhow::Error) {
        self.suspend(|| failure::report(error));
    }

    fn progress(&self, name: &str, totals: Totals) {
        let mut bar = self.bar();
        let bar = bar.get_or_insert_with(|| Progress::of_bytes(name, totals.bytes));
        if totals.files > 1 {
            bar.set_message(format!("{} of {} files", totals.files_done, totals.files));
        }
        bar.grow(totals.bytes);
        bar.set(totals.bytes_done);
    }

    fn progress_ended(&self) {
        *self.bar() = None;
    }
}
