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
}

impl Context {
    /// `servers` are the addresses that the user gave. A later transfer resumes this one if it has the same.
    pub fn new(client: Client, servers: &[String], observer: Arc<dyn Observer>) -> Self {
        Self { client, servers: servers.to_vec(), observer }
    }

    /// Returns a counter that reports failures to the observer.
    pub fn outcome_counter(&self) -> OutcomeCounter {
        OutcomeCounter::new(Arc::clone(&self.observer))
    }

    pub(crate) fn note(&self, text: &str) {
        self.observer.note(text);
    }
}
