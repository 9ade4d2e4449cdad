//! Keeps the verification keys up to date from the configuration, files and identity providers. Each server fetches
//! them itself, so checking a token needs no other server of the cluster.
//!
//! If a provider or file cannot be read, its last keys remain in use.

use super::revoked::Revoked;
use crate::outside;
use futures_util::future::{join, join_all};
use microtome_proto::token::{
    Bearer, Checker, InvalidKey, JWKS_LEN_MAX, Jwks, Key, KeysAt, Link, Provider, Purpose, Refused, Role, Settings,
    now_s,
};
use std::{
    fs, io, mem,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError, RwLock},
    time::Duration,
};
use tokio::time::Instant;

#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    /// Interval for a healthy provider.
    pub(super) every: Duration,
    /// Interval after a failure or an unknown key id. Stops forged key ids from flooding the provider.
    pub(super) again_after: Duration,
    /// Timeout for one fetch.
    pub(super) within: Duration,
    /// Interval for files.
    pub(super) files_every: Duration,
}

impl Default for Pace {
    fn default() -> Self {
        Self {
            every: Duration::from_secs(300),
            again_after: Duration::from_secs(30),
            within: Duration::from_secs(5),
            files_every: Duration::from_secs(5),
        }
    }
}

/// The current keys and their sources.
pub(super) struct Keys {
    checker: RwLock<Arc<Checker>>,
    /// The cluster's keys from the configuration.
    configured: Vec<Key>,
    /// A file with further cluster keys.
    file: Option<Source<PathBuf>>,
    providers: Vec<Source<Provider>>,
    pace: Pace,
    revoked: Revoked,
}

/// A file or provider.
struct Source<T> {
    from: T,
    said: Mutex<Said>,
    /// Time of the last fetch for an unknown key. Locked during such a fetch.
    asked: Arc<tokio::sync::Mutex<Option<Instant>>>,
}

#[derive(Default)]
struct Said {
    bytes: Vec<u8>,
    /// Whether the last read failed. A failure is logged only once.
    fails: bool,
}

impl<T> Source<T> {
    fn new(from: T) -> Self {
        Self { from, said: Mutex::default(), asked: Arc::default() }
    }

    /// Passes the keys to `put` if they have changed. Holds the lock meanwhile, so that the recorded bytes match the
    /// installed keys even with concurrent updates.
    fn take(&self, read: Result<Vec<u8>, String>, whose: &str, put: impl FnOnce(Vec<Key>)) -> Result<(), InvalidKey> {
        let mut said = self.said.lock().unwrap_or_else(PoisonError::into_inner);
        let read = read.and_then(|bytes| match bytes == said.bytes && !bytes.is_empty() {
            true => Ok(None),
            false => Jwks::read(&bytes).map(|set| Some((bytes, set))).map_err(|error| error.to_string()),
        });
        match read {
            Ok(news) => {
                if mem::take(&mut said.fails) {
                    tracing::info!(whose, "keys can be read again");
                }
                let Some((bytes, set)) = news else { return Ok(()) };
                said.bytes = bytes;
                for why in &set.left_out {
                    tracing::warn!(whose, why, "skipped a key");
                }
                tracing::info!(whose, keys = set.keys.len(), "loaded token verification keys");
                put(set.keys);
                Ok(())
            }
            Err(error) => {
                if !mem::replace(&mut said.fails, true) {
                    tracing::warn!(whose, error, "cannot read the keys, keeping the previous ones");
                }
                Err(InvalidKey::new(error))
            }
        }
    }
}

impl Keys {
    /// Reads the configuration's keys and files.
    pub(super) fn open(settings: &Settings, pace: Pace) -> Result<Self, InvalidKey> {
        let keys = Self {
            checker: RwLock::new(Arc::new(Checker::new(settings.ring()?))),
            configured: settings.own_keys()?,
            file: settings.verifying_keys.clone().map(Source::new),
            providers: settings.providers.iter().cloned().map(Source::new).collect(),
            pace,
            revoked: Revoked::default(),
        };
        keys.read_own()?;
        for (place, source) in keys.providers.iter().enumerate() {
            if let KeysAt::File(path) = &source.from.keys {
                keys.take(place, read_file(path))?;
            }
        }
        Ok(keys)
    }

    pub(super) fn remembered(&self, token: &str, now_s: u64) -> Option<Arc<Bearer>> {
        self.checker.read().unwrap_or_else(PoisonError::into_inner).remembered(token, now_s)
    }

    /// Verifies a token and returns its bearer. An unknown key triggers a fetch from the provider, so that the first
    /// token signed with a new key is accepted.
    ///
    /// `leeway_s` is the clock skew allowed for server tokens. Others get
    /// [`LEEWAY_S`](microtome_proto::token::LEEWAY_S).
    pub(super) async fn prove(self: &Arc<Self>, token: &str, leeway_s: u64) -> Result<Arc<Bearer>, Refused> {
        let bearer = match self.check(token) {
            Err(Refused::UnknownKey { provider: Some(place) } | Refused::KeysNotThere { provider: place }) => {
                self.ask_again(place).await;
                self.check(token)?
            }
            other => other?,
        };
        if bearer.role == Role::Server {
            bearer.validity.holds_within(now_s(), leeway_s)?;
        }
        Ok(bearer)
    }

    /// Cached tokens need no revocation check, because [`VerifyingKeys::revoke`] clears the cache.
    fn check(&self, token: &str) -> Result<Arc<Bearer>, Refused> {
        let (checker, now_s) = (self.now(), now_s());
        if let Some(bearer) = checker.remembered(token, now_s) {
            return Ok(bearer);
        }
        if self.revoked.has(token) {
            return Err(Refused::Revoked);
        }
        if self.revoked.has_sessions() && self.revoked.has_session_of(&checker.ring().check(token, now_s)?) {
            return Err(Refused::Revoked);
        }
        checker.check(token, now_s)
    }

    /// Updates the revoked set and then clears the cache. In this order, every new verification sees the new set.
    pub(super) fn revoke(&self, version: u64, tokens: Vec<String>) {
        if self.revoked.replace(version, tokens) {
            self.change(|checker| Checker::new(checker.ring().clone()));
        }
    }

    pub(super) fn revoked_version(&self) -> u64 {
        self.revoked.version()
    }

    /// Fetches a provider's keys unless that was done recently. Concurrent callers wait for the same fetch.
    async fn ask_again(self: &Arc<Self>, place: usize) {
        let Some(source) = self.providers.get(place) else { return };
        let mut asked = Arc::clone(&source.asked).lock_owned().await;
        if asked.is_some_and(|at| at.elapsed() < self.pace.again_after) {
            return;
        }
        *asked = Some(Instant::now());
        let keys = Arc::clone(self);
        // Spawned, so that the fetch completes for the other callers even if this one is cancelled.
        let asking = tokio::spawn(async move {
            let _ = keys.ask(place).await;
            drop(asked);
        });
        let _ = asking.await;
    }

    /// Refreshes all sources periodically.
    pub(super) async fn follow(&self) {
        let files = async {
            loop {
                tokio::time::sleep(self.pace.files_every).await;
                let _ = self.read_own();
            }
        };
        let providers = (0..self.providers.len()).map(|place| async move {
            loop {
                let read = self.ask(place).await;
                let is_file = self.providers.get(place).is_some_and(|one| matches!(one.from.keys, KeysAt::File(_)));
                let wait = match read {
                    _ if is_file => self.pace.files_every,
                    Ok(()) => self.pace.every,
                    Err(_) => self.pace.again_after,
                };
                tokio::time::sleep(wait).await;
            }
        });
        join(files, join_all(providers)).await;
    }

    async fn ask(&self, place: usize) -> Result<(), InvalidKey> {
        let Some(source) = self.providers.get(place) else { return Ok(()) };
        let read = match &source.from.keys {
            KeysAt::Url(url) => outside::get(url, self.pace.within).await,
            KeysAt::File(path) => read_file(path),
        };
        self.take(place, read)
    }

    fn take(&self, place: usize, read: Result<Vec<u8>, String>) -> Result<(), InvalidKey> {
        let Some(source) = self.providers.get(place) else { return Ok(()) };
        source.take(read, &source.from.policy.issuer, |keys| {
            self.change(|checker| Checker::new(checker.ring().with_provider(place, keys)));
        })
    }

    fn read_own(&self) -> Result<(), InvalidKey> {
        let Some(source) = &self.file else { return Ok(()) };
        source.take(read_file(&source.from), "the cluster", |more| {
            let own = self.configured.iter().cloned().chain(more).collect();
            self.change(|checker| Checker::new(checker.ring().with_own(own)));
        })
    }

    /// Returns the number of sources that cannot be read.
    #[cfg(test)]
    pub(super) fn failing(&self) -> usize {
        let own = self.file.iter().map(|source| &source.said);
        let all = own.chain(self.providers.iter().map(|source| &source.said));
        all.filter(|said| said.lock().is_ok_and(|said| said.fails)).count()
    }

    /// See [`KeyRing::check_link`](microtome_proto::token::KeyRing::check_link).
    pub(super) fn check_link(&self, token: &str, purpose: Purpose) -> Result<Link, Refused> {
        self.now().ring().check_link(token, purpose, now_s())
    }

    fn now(&self) -> Arc<Checker> {
        Arc::clone(&self.checker.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Replaces the checker, which discards its cache.
    fn change(&self, change: impl FnOnce(&Checker) -> Checker) {
        let mut checker = self.checker.write().unwrap_or_else(PoisonError::into_inner);
        *checker = Arc::new(change(&checker));
    }
}

fn read_file(path: &Path) -> Result<Vec<u8>, String> {
    let failed = |error: io::Error| format!("cannot read {}: {error}", path.display());
    let file = fs::metadata(path).map_err(failed)?;
    if !file.is_file() || file.len() > JWKS_LEN_MAX as u64 {
        return Err(format!("{} is not a file of at most {JWKS_LEN_MAX} bytes", path.display()));
    }
    fs::read(path).map_err(failed)
}
