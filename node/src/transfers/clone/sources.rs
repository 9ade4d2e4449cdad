//! Source selection for a clone. Spreads the load and excludes sources that fail or send invalid data.

use crate::archive::is_second_copy;
use parking_lot::Mutex;
use std::collections::HashMap;

/// Consecutive failures after which a source is excluded until the clone's next attempt.
const FAILURES_MAX: u32 = 3;

/// State of a clone's sources, by URL.
#[derive(Debug, Default)]
pub(super) struct CloneSources(Mutex<HashMap<String, CloneSource>>);

#[derive(Debug, Default)]
struct CloneSource {
    offered: bool,
    active: u32,
    failures: u32,
    sent_invalid_data: bool,
}

impl CloneSources {
    /// Replaces the set of sources that may be used.
    pub(super) fn offer<'a>(&self, urls: impl IntoIterator<Item = &'a String>) {
        let mut sources = self.0.lock();
        sources.values_mut().for_each(|source| source.offered = false);
        for url in urls {
            sources.entry(url.clone()).or_default().offered = true;
        }
        sources.retain(|_, source| source.offered || source.active > 0 || source.sent_invalid_data);
    }

    /// Starts a new attempt and resets the failure counts. Sources that sent invalid data are retried only if no other
    /// is left, because they may have repaired their replica since.
    pub(super) fn start_attempt(&self) {
        let mut sources = self.0.lock();
        sources.values_mut().for_each(|source| (source.active, source.failures) = (0, 0));
        if !sources.values().any(CloneSource::is_usable) {
            sources.values_mut().for_each(|source| source.sent_invalid_data = false);
        }
    }

    /// Returns the least loaded usable source and counts a request against it. An archive's second copy comes last.
    pub(super) fn take(&self) -> Option<String> {
        let mut sources = self.0.lock();
        let usable = sources.iter_mut().filter(|(_, source)| source.is_usable());
        let (url, source) =
            usable.min_by_key(|(url, source)| (is_second_copy(url), source.active, source.failures, (*url).clone()))?;
        source.active += 1;
        Some(url.clone())
    }

    /// Records a successful request.
    pub(super) fn succeeded(&self, url: &str) {
        self.change(url, |source| source.failures = 0);
    }

    /// Records a failed request.
    pub(super) fn failed(&self, url: &str) {
        self.change(url, |source| source.failures += 1);
    }

    /// Records a response that failed verification.
    pub(super) fn sent_invalid_data(&self, url: &str) {
        self.change(url, |source| source.sent_invalid_data = true);
    }

    pub(super) fn usable_count(&self) -> usize {
        self.0.lock().values().filter(|source| source.is_usable()).count()
    }

    fn change(&self, url: &str, change: impl FnOnce(&mut CloneSource)) {
        if let Some(source) = self.0.lock().get_mut(url) {
            source.active = source.active.saturating_sub(1);
            change(source);
        }
    }
}

impl CloneSource {
    fn is_usable(&self) -> bool {
        self.offered && !self.sent_invalid_data && self.failures < FAILURES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_is_spread_and_invalid_sources_are_a_last_resort() {
        let (a, b) = ("http://a".to_owned(), "http://b".to_owned());
        let sources = CloneSources::default();
        assert_eq!(sources.take(), None);
        sources.offer([&a, &b]);
        let (first, second) = (sources.take().unwrap(), sources.take().unwrap());
        assert_ne!(first, second);
        sources.sent_invalid_data(&a);
        for _ in 0..FAILURES_MAX {
            sources.failed(&b);
        }
        assert_eq!((sources.take(), sources.usable_count()), (None, 0));
        sources.offer([&a, &b]);
        sources.start_attempt();
        assert_eq!(sources.take(), Some(b));
        assert_eq!(sources.usable_count(), 1);
        sources.offer([&a]);
        sources.start_attempt();
        assert_eq!(sources.take(), Some(a), "it is the only source");
    }
}
