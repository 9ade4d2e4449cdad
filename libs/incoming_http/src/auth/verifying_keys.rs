//! Keeps the verification keys up to date from the configuration, files and identity providers. Each server fetches
//! them itself, so checking a token needs no other server of the cluster.
//!
//! If a provider or file cannot be read, its last keys remain in use.

use super::{revoked::RevocationList, secret_rotation::SecretRotation};
use crate::external_requests;
use futures_util::future::{join, join_all};
use microtome_proto::{
    Code, Problem,
    token::{
        Bearer, Checker, InvalidKey, JWKS_LEN_MAX, Jwks, Key, KeyRing, KeysAt, Link, Provider, Purpose, Role, Settings,
        TokenError, now_s,
    },
};
use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError, RwLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::time::Instant;

#[derive(Debug, Clone, Copy)]
pub(super) struct RefreshIntervals {
    /// Interval for a healthy provider.
    pub(super) refresh: Duration,
    /// Interval after a failure or an unknown key id. Stops forged key ids from flooding the provider.
    pub(super) retry: Duration,
    /// Timeout for one fetch.
    pub(super) timeout: Duration,
    /// Interval for files.
    pub(super) files: Duration,
}

impl Default for RefreshIntervals {
    fn default() -> Self {
        Self {
            refresh: Duration::from_secs(300),
            retry: Duration::from_secs(30),
            timeout: Duration::from_secs(5),
            files: Duration::from_secs(5),
        }
    }
}

/// The current keys and their sources.
pub(super) struct VerifyingKeys {
    checker: RwLock<Arc<Checker>>,
    /// The cluster's keys from the configuration or a node's credential, and those from `file`.
    own: parking_lot::Mutex<[Vec<Key>; 2]>,
    /// Counts the changes of `own`.
    generation: AtomicU64,
    /// A file with further cluster keys.
    file: Option<KeySource<PathBuf>>,
    providers: Vec<KeySource<Provider>>,
    intervals: RefreshIntervals,
    pub(super) revoked: RevocationList,
    pub(super) rotation: Option<SecretRotation>,
}

/// A file or provider.
struct KeySource<T> {
    from: T,
    last_read: Mutex<LastRead>,
    /// Time of the last fetch for an unknown key. Locked during such a fetch.
    last_fetch: Arc<tokio::sync::Mutex<Option<Instant>>>,
}

#[derive(Default)]
struct LastRead {
    bytes: Vec<u8>,
    /// Why the last read failed. A failure is logged only once.
    error: Option<String>,
}

impl<T> KeySource<T> {
    fn new(from: T) -> Self {
        Self { from, last_read: Mutex::default(), last_fetch: Arc::default() }
    }

    /// Passes the keys to `put` if they have changed. Holds the lock meanwhile, so that the recorded bytes match the
    /// installed keys even with concurrent updates.
    fn update(
        &self,
        read: Result<Vec<u8>, String>,
        source: &str,
        put: impl FnOnce(Vec<Key>),
    ) -> Result<(), InvalidKey> {
        let mut last_read = self.last_read.lock().unwrap_or_else(PoisonError::into_inner);
        let read = read.and_then(|bytes| {
            if bytes == last_read.bytes && !bytes.is_empty() {
                Ok(None)
            } else {
                Jwks::read(&bytes).map(|set| Some((bytes, set))).map_err(|error| error.to_string())
            }
        });
        match read {
            Ok(changed) => {
                if last_read.error.take().is_some() {
                    tracing::info!(source, "keys can be read again");
                }
                let Some((bytes, set)) = changed else { return Ok(()) };
                last_read.bytes = bytes;
                for reason in &set.left_out {
                    tracing::warn!(source, reason, "skipped a key");
                }
                tracing::info!(source, keys = set.keys.len(), "loaded token verification keys");
                put(set.keys);
                Ok(())
            }
            Err(error) => {
                if last_read.error.replace(error.clone()).is_none() {
                    tracing::warn!(source, error, "cannot read the keys, keeping the previous ones");
                }
                Err(InvalidKey::new(error))
            }
        }
    }
}

impl VerifyingKeys {
    /// Reads the configuration's keys and files.
    pub(super) fn open(settings: &Settings, intervals: RefreshIntervals) -> Result<Self, InvalidKey> {
        let own = settings.own_keys()?;
        let policies = settings.providers.iter().map(|provider| provider.policy.clone());
        let ring = KeyRing::new(own.clone(), policies).with_space_claim(settings.space_claim.clone());
        let keys = Self {
            checker: RwLock::new(Arc::new(Checker::new(ring))),
            own: [own, Vec::new()].into(),
            generation: AtomicU64::new(0),
            file: settings.verifying_keys.clone().map(KeySource::new),
            providers: settings.providers.iter().cloned().map(KeySource::new).collect(),
            intervals,
            revoked: RevocationList::default(),
            rotation: SecretRotation::new(settings)?,
        };
        keys.read_own()?;
        for (index, source) in keys.providers.iter().enumerate() {
            if let KeysAt::File(path) = &source.from.keys {
                keys.update(index, read_file(path))?;
            }
        }
        Ok(keys)
    }

    pub(super) fn cached(&self, token: &str, now_s: u64) -> Option<Arc<Bearer>> {
        self.checker.read().unwrap_or_else(PoisonError::into_inner).remembered(token, now_s)
    }

    /// Verifies a token and returns its bearer. An unknown key triggers a fetch from the provider, so that the first
    /// token signed with a new key is accepted.
    ///
    /// `leeway_s` is the clock skew allowed for server tokens. Others get
    /// [`LEEWAY_S`](microtome_proto::token::LEEWAY_S).
    pub(super) async fn verify(self: &Arc<Self>, token: &str, leeway_s: u64) -> Result<Arc<Bearer>, TokenError> {
        let bearer = match self.check(token) {
            Err(TokenError::UnknownKey { provider: Some(index) } | TokenError::KeysNotThere { provider: index }) => {
                self.refetch(index).await;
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
    fn check(&self, token: &str) -> Result<Arc<Bearer>, TokenError> {
        let (checker, now_s) = (self.current_checker(), now_s());
        if let Some(bearer) = checker.remembered(token, now_s) {
            return Ok(bearer);
        }
        if self.revoked.has(token) {
            return Err(TokenError::Revoked);
        }
        if self.revoked.needs_claims() && self.revoked.has_claims_of(&checker.ring().check(token, now_s)?) {
            return Err(TokenError::Revoked);
        }
        // These stay out of the cache, so that each use is noted.
        if let Some(bearer) = self.rotation.as_ref().and_then(|rotation| rotation.note_use(token, now_s)) {
            return Ok(Arc::new(bearer));
        }
        checker.check(token, now_s)
    }

    /// Updates the revoked set and then clears the cache. In this order, every new verification sees the new set.
    pub(super) fn revoke(&self, version: u64, tokens: Vec<String>) {
        if self.revoked.replace(version, tokens) {
            self.change(|checker| Checker::new(checker.ring().clone()));
        }
    }

    pub(super) fn explain(&self, error: TokenError) -> Problem {
        let problem = match error {
            TokenError::Revoked if self.revoked.issued_before_s() > 0 => {
                Problem::new(error.code(), "the token was revoked, or is from before the cluster was restored")
            }
            error => error.into(),
        };
        with_remedy_for_any_holder(problem)
    }

    pub(super) fn revoked_version(&self) -> u64 {
        self.revoked.version()
    }

    /// Fetches a provider's keys unless that was done recently. Concurrent callers wait for the same fetch.
    async fn refetch(self: &Arc<Self>, index: usize) {
        let Some(source) = self.providers.get(index) else { return };
        let mut last_fetch = Arc::clone(&source.last_fetch).lock_owned().await;
        if last_fetch.is_some_and(|at| at.elapsed() < self.intervals.retry) {
            return;
        }
        *last_fetch = Some(Instant::now());
        let keys = Arc::clone(self);
        // Spawned, so that the fetch completes for the other callers even if this one is cancelled.
        let task = tokio::spawn(async move {
            let _ = keys.fetch(index).await;
            drop(last_fetch);
        });
        let _ = task.await;
    }

    /// Refreshes all sources periodically.
    pub(super) async fn refresh_forever(&self) {
        let files = async {
            loop {
                tokio::time::sleep(self.intervals.files).await;
                let _ = self.read_own();
            }
        };
        let providers = (0..self.providers.len()).map(|index| async move {
            loop {
                let read = self.fetch(index).await;
                let is_file = self.providers.get(index).is_some_and(|one| matches!(one.from.keys, KeysAt::File(_)));
                let wait = match read {
                    _ if is_file => self.intervals.files,
                    Ok(()) => self.intervals.refresh,
                    Err(_) => self.intervals.retry,
                };
                tokio::time::sleep(wait).await;
            }
        });
        join(files, join_all(providers)).await;
    }

    async fn fetch(&self, index: usize) -> Result<(), InvalidKey> {
        let Some(source) = self.providers.get(index) else { return Ok(()) };
        let read = match &source.from.keys {
            KeysAt::Url(url) => external_requests::get(url, self.intervals.timeout).await,
            KeysAt::File(path) => read_file(path),
        };
        self.update(index, read)
    }

    fn update(&self, index: usize, read: Result<Vec<u8>, String>) -> Result<(), InvalidKey> {
        let Some(source) = self.providers.get(index) else { return Ok(()) };
        source.update(read, &source.from.policy.issuer, |keys| {
            self.change(|checker| Checker::new(checker.ring().with_provider(index, keys)));
        })
    }

    fn read_own(&self) -> Result<(), InvalidKey> {
        let Some(source) = &self.file else { return Ok(()) };
        source.update(read_file(&source.from), "the cluster", |keys| self.change_own(|[_, of_file]| *of_file = keys))
    }

    pub(super) fn replace_configured(&self, keys: Vec<Key>) {
        self.change_own(|[configured, _]| *configured = keys);
    }

    fn change_own(&self, change: impl FnOnce(&mut [Vec<Key>; 2])) {
        let mut own = self.own.lock();
        change(&mut own);
        self.change(|checker| Checker::new(checker.ring().with_own(own.concat())));
        self.generation.fetch_add(1, Ordering::Release);
    }

    pub(super) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    pub(super) fn provider_errors(&self) -> Vec<(String, Option<String>)> {
        let error = |source: &KeySource<_>| source.last_read.lock().ok()?.error.clone();
        self.providers.iter().map(|source| (source.from.policy.issuer.clone(), error(source))).collect()
    }

    pub(super) async fn fetch_all(&self) {
        join_all((0..self.providers.len()).map(|index| self.fetch(index))).await;
    }

    /// Returns the number of sources that cannot be read.
    #[cfg(test)]
    pub(super) fn failing(&self) -> usize {
        let own = self.file.iter().map(|source| &source.last_read);
        let all = own.chain(self.providers.iter().map(|source| &source.last_read));
        all.filter(|last_read| last_read.lock().is_ok_and(|last_read| last_read.error.is_some())).count()
    }

    /// See [`KeyRing::check_link`](microtome_proto::token::KeyRing::check_link).
    pub(super) fn check_link(&self, token: &str, purpose: Purpose) -> Result<Link, TokenError> {
        let link = self.current_checker().ring().check_link(token, purpose, now_s())?;
        if link.iat < self.revoked.issued_before_s() { Err(TokenError::Revoked) } else { Ok(link) }
    }

    pub(super) fn current_checker(&self) -> Arc<Checker> {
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

/// Replaces the usual advice for an ended token, because guests and services cannot log in.
pub fn with_remedy_for_any_holder(problem: Problem) -> Problem {
    if !matches!(problem.code, Code::TokenExpired | Code::TokenRevoked) {
        return problem;
    }
    let way_out = "If you had logged in, do so again. Otherwise ask whoever gave you the token or link for a new one.";
    Problem { way_out: way_out.to_owned(), ..problem }
}
