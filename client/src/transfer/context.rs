//! What every transfer needs: a cluster and an observer.

use super::{failure::OutcomeCounter, observer::Observer};
use crate::Client;
use std::sync::Arc;

/// A cluster to transfer files to or from.
#[derive(Clone)]
pub struct Context {
    pub(crate) client: Client,
    pub(crate) servers: Vec<String>,
    pub(crate) observer: Arc<dyn Observer>,
    pub(crate) separates_files: bool,
    pub(crate) postpones_uploads: bool,
}

impl Context {
    /// `servers` are the addresses that the user gave. A later transfer resumes this one if it has the same.
    pub fn new(client: Client, servers: &[String], observer: Arc<dyn Observer>) -> Self {
        Self { client, servers: servers.to_vec(), observer, separates_files: false, postpones_uploads: false }
    }

    /// Stores each file by itself, even if several are one slide.
    #[must_use]
    pub fn with_separate_files(self, separates_files: bool) -> Self {
        Self { separates_files, ..self }
    }

    /// Lets the upload of a single file stop while its node is away, for a caller that has other files and comes back
    /// to it. `put::is_postponed` recognises that error.
    #[must_use]
    pub fn with_postponing(self, postpones_uploads: bool) -> Self {
        Self { postpones_uploads, ..self }
    }

    /// Returns a counter that reports failures to the observer.
    pub fn outcome_counter(&self) -> OutcomeCounter {
        OutcomeCounter::new(Arc::clone(&self.observer))
    }

    pub(crate) fn note(&self, text: &str) {
        self.observer.note(text);
    }
}
