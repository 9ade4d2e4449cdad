//! Long timers that a test with real processes can shorten, so that it need not wait them out.
//!
//! `TEST_SHORT_TIMERS` lists the subjects to shorten, with commas between them. The soak overrules that with
//! `TEST_USUAL_TIMERS`. They are no settings: a release build ignores both.

use std::{env, sync::LazyLock, time::Duration};

static SHORTENED: LazyLock<String> = LazyLock::new(|| {
    if env::var_os("TEST_USUAL_TIMERS").is_some() {
        return String::new();
    }
    env::var("TEST_SHORT_TIMERS").unwrap_or_default()
});

/// A duration with a short form for tests.
#[derive(Debug, Clone, Copy)]
pub struct Timer {
    usual_s: u64,
    short_s: u64,
    subject: &'static str,
}

impl Timer {
    /// Its usual length.
    pub const fn from_secs(usual_s: u64) -> Self {
        Self { usual_s, short_s: usual_s, subject: "" }
    }

    /// Its length in the tests that name `subject`. Timers that must keep their order share one.
    pub const fn in_tests_of(self, subject: &'static str, short_s: u64) -> Self {
        Self { subject, short_s, ..self }
    }

    /// Its length in this process.
    pub fn get(self) -> Duration {
        let is_short = cfg!(debug_assertions) && SHORTENED.split(',').any(|subject| subject == self.subject);
        Duration::from_secs(if is_short { self.short_s } else { self.usual_s })
    }
}
