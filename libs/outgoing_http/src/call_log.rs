//! Remembers which servers this one can call.
//!
//! A real call that fails only makes a server suspect. A test call then decides, on a new connection, because a firewall
//! often spares those that are open.

use crate::{
    clients::{self, Caller},
    diagnose,
};
use microtome_proto::{
    internal::{
        NodeIdentity,
        calls::{CallFailure, FailedCall, REPORTED_MAX, address_of},
    },
    tls::to_https,
};
use parking_lot::Mutex;
use reqwest::{
    StatusCode,
    header::{HeaderMap, HeaderName, HeaderValue},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

const TIMEOUT: Duration = Duration::from_secs(2);
/// How long the result of a test call stands for another.
const FRESH_FOR: Duration = Duration::from_millis(900);
/// The time between test calls to a server that answers.
const IDLE_INTERVAL: Duration = Duration::from_millis(1_900);
/// The servers of a larger cluster take turns.
const CALLS_PER_ROUND_MAX: usize = 64;
/// Until a failure has lasted this long, its server does not wait for its turn.
const URGENT_FOR: Duration = Duration::from_secs(6);
/// An address that fails for this long may have left the cluster.
const TROUBLED_FOR_MAX: Duration = Duration::from_secs(86_400);
/// More than an ordinary packet holds. With a wrong MTU, only such packets are lost.
const PADDING: &[u8] = &[b'x'; 1_600];
const IDENTITY_LEN_MAX: usize = 4 << 10;

/// Returns a client for test calls. Each makes a new connection, verifies the certificate, and sends a full packet.
///
/// # Errors
/// Fails if the client cannot be built.
pub fn test_caller(mut tls: rustls::ClientConfig) -> reqwest::Result<reqwest::Client> {
    tls.resumption = rustls::client::Resumption::disabled();
    let padding = HeaderValue::from_bytes(PADDING).map(|value| (HeaderName::from_static("microtome-padding"), value));
    clients::inside(Caller::Server)
        .default_headers(HeaderMap::from_iter(padding))
        .tls_backend_preconfigured(tls)
        .pool_max_idle_per_host(0)
        .build()
}

/// Calls that have failed one after the other.
#[derive(Debug, Clone)]
pub struct Outage {
    address: String,
    failure: CallFailure,
    first_at: Instant,
    last_at: Instant,
}

impl Outage {
    /// Adds a failed call that began at `started_at` to those before it, if any.
    pub fn after(before: Option<&Self>, url: &str, failure: CallFailure, started_at: Instant) -> Self {
        let address = address_of(url);
        if before.is_none_or(|before| before.failure != failure) {
            tracing::info!("cannot call {address}: {failure}");
        }
        let first_at = before.map_or(started_at, |before| before.first_at);
        Self { address, failure, first_at, last_at: started_at }
    }

    /// Returns the time since the first call began.
    pub fn duration(&self) -> Duration {
        self.first_at.elapsed()
    }

    /// Returns it in the form that is sent.
    pub fn report(&self) -> FailedCall {
        let age_ms = |at: Instant| u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
        FailedCall {
            address: self.address.clone(),
            failure: self.failure.clone(),
            first_age_ms: age_ms(self.first_at),
            last_age_ms: age_ms(self.last_at),
        }
    }
}

/// What this server knows from its calls to others.
#[derive(Debug)]
pub struct CallLog {
    http: reqwest::Client,
    encrypts: bool,
    /// By address.
    callees: Mutex<BTreeMap<String, Arc<Callee>>>,
}

#[derive(Debug)]
struct Callee {
    url: String,
    /// Held during a test call, which all who wait for it share. It has the end of the last one.
    turn: tokio::sync::Mutex<Option<Instant>>,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    is_suspect: bool,
    /// When the last test call began.
    tried_at: Option<Instant>,
    outage: Option<Outage>,
    /// Of the node that has answered the last test call.
    instance: Option<String>,
}

impl Seen {
    fn is_troubled(&self) -> bool {
        self.is_suspect || self.outage.is_some()
    }

    /// Whether a real call has failed since a test call was answered.
    fn is_in_doubt(&self) -> bool {
        self.is_suspect && self.outage.is_none()
    }

    fn is_urgent(&self) -> bool {
        self.is_suspect || self.outage.as_ref().is_some_and(|outage| outage.duration() < URGENT_FOR)
    }

    fn is_due(&self) -> bool {
        let interval = if self.is_troubled() { FRESH_FOR } else { IDLE_INTERVAL };
        self.tried_at.is_none_or(|at| at.elapsed() >= interval)
    }
}

impl CallLog {
    /// With `encrypts`, test calls use TLS even for `http` URLs.
    ///
    /// # Errors
    /// Fails if the client cannot be built.
    pub fn new(tls: rustls::ClientConfig, encrypts: bool) -> reqwest::Result<Arc<Self>> {
        Ok(Arc::new(Self { http: test_caller(tls)?, encrypts, callees: Mutex::default() }))
    }

    /// Notes that a real call to the server at this base URL got no response.
    pub fn suspect(&self, url: &str) {
        self.callee(url).seen.lock().is_suspect = true;
    }

    /// Whether the last call to a server has failed.
    pub fn has_failed(&self, url: &str) -> bool {
        self.callees.lock().get(&address_of(url)).is_some_and(|callee| callee.seen.lock().is_troubled())
    }

    /// If the node with this instance has answered the last test call, returns how long ago that began.
    pub fn answer_age(&self, url: &str, instance: &str) -> Option<Duration> {
        let callees = self.callees.lock();
        let seen = callees.get(&address_of(url))?.seen.lock();
        if seen.instance.as_deref() == Some(instance) { Some(seen.tried_at?.elapsed()) } else { None }
    }

    /// Returns the servers whose last test call has failed.
    pub fn failed_calls(&self) -> Vec<FailedCall> {
        self.callees.lock().values().filter_map(|callee| Some(callee.seen.lock().outage.as_ref()?.report())).collect()
    }

    /// Returns the URLs of the servers whose last call has failed, or of the most recent few.
    pub fn troubled(&self) -> Vec<String> {
        let mut troubled = Vec::new();
        for callee in self.callees.lock().values() {
            let seen = callee.seen.lock();
            let lasted = seen.outage.as_ref().map_or(Duration::ZERO, Outage::duration);
            if seen.is_troubled() && lasted < TROUBLED_FOR_MAX {
                troubled.push((lasted, callee.url.clone()));
            }
        }
        troubled.sort_unstable();
        troubled.into_iter().take(REPORTED_MAX).map(|(_, url)| url).collect()
    }

    /// Starts the test calls that are due, and forgets all other servers than these. Call it once a second.
    pub fn start_round(self: &Arc<Self>, urls: &[String]) {
        let addresses: BTreeSet<_> = urls.iter().map(|url| address_of(url)).collect();
        self.callees.lock().retain(|address, _| addresses.contains(address));
        let mut due: Vec<_> = urls.iter().map(|url| self.callee(url)).collect();
        due.retain(|callee| callee.turn.try_lock().is_ok() && callee.seen.lock().is_due());
        due.sort_by_cached_key(|callee| {
            let seen = callee.seen.lock();
            (!seen.is_urgent(), seen.tried_at)
        });
        for callee in due.into_iter().take(CALLS_PER_ROUND_MAX) {
            let log = Arc::clone(self);
            tokio::spawn(async move { log.test(&callee, Duration::ZERO).await });
        }
    }

    /// Returns how the calls to a server fail now, or `None` if it answers.
    pub async fn failure_now(&self, url: &str) -> Option<FailedCall> {
        let callee = self.callee(url);
        self.test(&callee, FRESH_FOR).await;
        Some(callee.seen.lock().outage.as_ref()?.report())
    }

    /// Like [`Self::failure_now`], for a caller who has reason to doubt the server. An answer counts only if its test
    /// call has begun after this question.
    pub async fn failure_from_now_on(&self, url: &str) -> Option<FailedCall> {
        let asked_at = Instant::now();
        let callee = self.callee(url);
        let mut ended_at = callee.turn.lock().await;
        let is_known = {
            let seen = callee.seen.lock();
            match seen.outage {
                Some(_) => ended_at.is_some_and(|at| at.elapsed() < FRESH_FOR),
                None => seen.tried_at.is_some_and(|at| at >= asked_at),
            }
        };
        if !is_known {
            *ended_at = Some(self.call(&callee).await);
        }
        Some(callee.seen.lock().outage.as_ref()?.report())
    }

    /// Waits for `work` until its server has missed this many test calls in a row.
    ///
    /// # Errors
    /// Returns the last of these failures.
    pub async fn while_answering<T>(
        &self,
        url: &str,
        misses_max: u32,
        work: impl Future<Output = T>,
    ) -> Result<T, FailedCall> {
        let silence = async {
            let mut misses = 0;
            loop {
                tokio::time::sleep(Duration::from_secs(1)).await;
                match Box::pin(self.failure_now(url)).await {
                    Some(failed) if misses + 1 >= misses_max => return failed,
                    Some(_) => misses += 1,
                    None => misses = 0,
                }
            }
        };
        tokio::select! {
            biased;
            done = work => Ok(done),
            failed = silence => Err(failed),
        }
    }

    fn callee(&self, url: &str) -> Arc<Callee> {
        let new = || Arc::new(Callee { url: url.to_owned(), turn: None.into(), seen: Mutex::default() });
        Arc::clone(self.callees.lock().entry(address_of(url)).or_insert_with(new))
    }

    /// Makes a test call, unless one has ended within `fresh_for` and its result still stands.
    async fn test(&self, callee: &Callee, fresh_for: Duration) {
        let mut ended_at = callee.turn.lock().await;
        if ended_at.is_some_and(|at| at.elapsed() < fresh_for) && !callee.seen.lock().is_in_doubt() {
            return;
        }
        *ended_at = Some(self.call(callee).await);
    }

    /// Makes a test call, for which the caller holds the turn. Returns when it has ended.
    async fn call(&self, callee: &Callee) -> Instant {
        let started_at = Instant::now();
        let answer = self.ask_identity(&callee.url).await;
        let mut seen = callee.seen.lock();
        let mut now = Seen { tried_at: Some(started_at), ..Seen::default() };
        match answer {
            Ok(instance) => now.instance = instance,
            Err(failure) => now.outage = Some(Outage::after(seen.outage.as_ref(), &callee.url, failure, started_at)),
        }
        *seen = now;
        Instant::now()
    }

    /// Sends no token. A coordinator answers with an error, which shows as well that it can be called.
    async fn ask_identity(&self, url: &str) -> Result<Option<String>, CallFailure> {
        let url = if self.encrypts { to_https(url) } else { url.into() };
        let request = self.http.get(format!("{url}/internal/v1/identity")).timeout(TIMEOUT);
        let mut response = request.send().await.map_err(|error| diagnose(&error))?;
        if matches!(response.status(), StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT) {
            return Err(CallFailure::WrongAnswer(format!("a proxy answers with {}", response.status())));
        }
        let mut body = Vec::new();
        while body.len() < IDENTITY_LEN_MAX
            && let Some(chunk) = response.chunk().await.map_err(|error| diagnose(&error))?
        {
            body.extend_from_slice(&chunk);
        }
        Ok(serde_json::from_slice(&body).ok().map(|identity: NodeIdentity| identity.instance))
    }
}
