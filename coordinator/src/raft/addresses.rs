//! Where each coordinator is called.
//!
//! A coordinator's own setting has the last word. It names its URL in its calls and answers, and the others change to that
//! once it answers there. So the URLs in the log, and in the others' configurations, may be out of date.

use microtome_proto::CoordinatorId;
use parking_lot::Mutex;
use std::collections::BTreeMap;

type Urls = BTreeMap<CoordinatorId, String>;

pub(crate) struct Addresses {
    configured: Urls,
    learned: Mutex<Learned>,
}

#[derive(Default)]
struct Learned {
    /// Where it has last answered.
    working: Urls,
    /// What it has named in a call.
    announced: Urls,
    /// Where it answered before this process started.
    stored: Urls,
}

impl Addresses {
    pub(super) fn new(configured: Urls) -> Self {
        Self { configured, learned: Mutex::default() }
    }

    /// Includes this coordinator.
    pub(super) fn configured(&self) -> &Urls {
        &self.configured
    }

    pub(super) fn set_stored(&self, stored: Urls) {
        self.learned.lock().stored = stored;
    }

    pub(super) fn set_announced(&self, id: CoordinatorId, url: String) {
        self.learned.lock().announced.insert(id, url);
    }

    pub(super) fn set_working(&self, id: CoordinatorId, url: &str) {
        self.learned.lock().working.insert(id, url.to_owned());
    }

    pub(super) fn current(&self, id: CoordinatorId, logged: Option<&str>) -> Option<String> {
        let learned = self.learned.lock();
        let known = learned.working.get(&id).or(self.configured.get(&id)).or(learned.stored.get(&id));
        known.map(String::as_str).or(logged).map(str::to_owned)
    }

    /// Returns what to store for the next start, if there is something better than the configuration and the log.
    pub(super) fn last_working(&self, id: CoordinatorId) -> Option<String> {
        let learned = self.learned.lock();
        learned.working.get(&id).or(learned.stored.get(&id)).cloned()
    }

    pub(super) fn announced(&self, id: CoordinatorId) -> Option<String> {
        self.learned.lock().announced.get(&id).cloned()
    }

    /// Returns the URLs to try. The current one is first, so that a copy of a running coordinator cannot take its place.
    pub(super) fn candidates(&self, id: CoordinatorId, current: &str) -> Vec<String> {
        let learned = self.learned.lock();
        let mut candidates = vec![current.to_owned()];
        for urls in [&learned.announced, &self.configured, &learned.stored] {
            if let Some(url) = urls.get(&id)
                && !candidates.contains(url)
            {
                candidates.push(url.clone());
            }
        }
        candidates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_used_only_once_its_coordinator_has_answered_there() {
        let addresses = Addresses::new([(2, "configured".to_owned())].into());
        addresses.set_stored([(2, "stored".to_owned()), (3, "stored".to_owned())].into());
        addresses.set_announced(2, "announced".to_owned());
        assert_eq!(
            [2, 3, 4].map(|id| addresses.current(id, Some("logged")).unwrap()),
            ["configured", "stored", "logged"]
        );
        assert_eq!(addresses.candidates(2, "configured"), ["configured", "announced", "stored"]);
        assert_eq!(addresses.last_working(2).unwrap(), "stored");
        addresses.set_working(2, "announced");
        assert_eq!(addresses.current(2, Some("logged")).unwrap(), "announced");
        assert_eq!(addresses.last_working(2).unwrap(), "announced");
    }
}
