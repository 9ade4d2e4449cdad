//! Skews the wall clocks of servers.

use crate::support::{harness::ServerSpec, preload};
use std::{fs::File, os::unix::fs::FileExt as _, path::PathBuf};

/// One clock for each server.
pub struct Clocks {
    preload: (String, String),
    dir: tempfile::TempDir,
}

impl Clocks {
    /// Returns `None` if the preload library cannot be built.
    pub fn new(specs: &mut [ServerSpec]) -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let clocks = Self { preload: preload::build("tests/support/clock.c", dir.path())?, dir };
        for (nth, spec) in specs.iter_mut().enumerate() {
            let path = clocks.path(nth);
            File::create(&path).unwrap();
            clocks.set(nth, 0);
            let path = path.to_str().unwrap().to_owned();
            spec.environment.extend([clocks.preload.clone(), ("MICROTOME_CLOCK".to_owned(), path)]);
        }
        Some(clocks)
    }

    /// Sets the clock offset of the `nth` server.
    pub fn set(&self, nth: usize, seconds: i64) {
        let file = File::options().write(true).open(self.path(nth)).unwrap();
        file.write_all_at(&(seconds * 1_000_000_000).to_ne_bytes(), 0).unwrap();
    }

    fn path(&self, nth: usize) -> PathBuf {
        self.dir.path().join(nth.to_string())
    }
}
