//! Looks up host names, and keeps the last good address of each.
//!
//! A lookup has a thread of its own and outlives the call that began it. So a name server that takes longer than a call
//! may wait still helps the next call, and an outage takes none of the threads that writes need.

use microtome_proto::internal::calls::{REPORTED_MAX, TroubledName};
use parking_lot::Mutex;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::{
    collections::BTreeMap,
    io,
    net::{SocketAddr, ToSocketAddrs as _},
    thread,
    time::{Duration, Instant},
};
use tokio::{sync::watch, time::timeout};

/// How long the result of a lookup is used without another.
const FRESH_FOR: Duration = Duration::from_secs(1);
/// How long a call waits for a lookup if an earlier address is known.
const PATIENCE: Duration = Duration::from_millis(100);
/// A resolver turns to its second name server after five seconds.
const SLOW_AFTER: Duration = Duration::from_secs(3);
/// The trouble with a name that nobody has used for this long is not reported.
const IN_USE_FOR: Duration = Duration::from_secs(300);

static NAMES: Names = Names::new(|name| Ok((name, 0).to_socket_addrs()?.collect()));

/// Gives an HTTP client the names that this process knows.
#[derive(Debug, Clone, Copy)]
pub struct Resolver;

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move { Ok(Box::new(resolve(name.as_str()).await?.into_iter()) as Addrs) })
    }
}

/// A name has never had an address.
#[derive(Debug, thiserror::Error)]
#[error("the lookup of {0} fails")]
pub struct LookupFailed(String);

/// Returns the addresses of a name, with port 0.
///
/// # Errors
/// Fails if no lookup of the name has succeeded in this process.
pub async fn resolve(name: &str) -> Result<Vec<SocketAddr>, LookupFailed> {
    NAMES.resolve(name).await
}

/// Returns the last good addresses of a name, without a lookup.
pub fn last_addresses(name: &str) -> Vec<SocketAddr> {
    NAMES.last_addresses(name)
}

/// Whether a name has been asked for, and has no address yet.
pub(crate) fn is_unresolved(name: &str) -> bool {
    NAMES.known.lock().get(name).is_some_and(|known| known.addresses.is_empty())
}

/// Returns the names whose lookups fail or are slow. It looks them up again, so that the end of the trouble is seen.
pub fn troubled() -> Vec<TroubledName> {
    NAMES.troubled()
}

struct Names {
    look_up: fn(&str) -> io::Result<Vec<SocketAddr>>,
    known: Mutex<BTreeMap<String, KnownName>>,
}

#[derive(Default)]
struct KnownName {
    addresses: Vec<SocketAddr>,
    last_lookup: Outcome,
    started_at: Option<Instant>,
    /// Closes when the lookup in progress ends.
    running: Option<watch::Receiver<()>>,
    used_at: Option<Instant>,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    #[default]
    Quick,
    Slow,
    Failed,
}

impl Names {
    const fn new(look_up: fn(&str) -> io::Result<Vec<SocketAddr>>) -> Self {
        Self { look_up, known: Mutex::new(BTreeMap::new()) }
    }

    async fn resolve(&'static self, name: &str) -> Result<Vec<SocketAddr>, LookupFailed> {
        if let Some((mut running, patience)) = self.lookup_to_await(name) {
            let _ = timeout(patience, running.changed()).await;
        }
        let addresses = self.last_addresses(name);
        if addresses.is_empty() { Err(LookupFailed(name.to_owned())) } else { Ok(addresses) }
    }

    fn last_addresses(&self, name: &str) -> Vec<SocketAddr> {
        self.known.lock().get(name).map(|known| known.addresses.clone()).unwrap_or_default()
    }

    fn lookup_to_await(&'static self, name: &str) -> Option<(watch::Receiver<()>, Duration)> {
        let mut all = self.known.lock();
        let known = all.entry(name.to_owned()).or_default();
        known.used_at = Some(Instant::now());
        self.refresh(name, known);
        let running = known.running.clone()?;
        if known.addresses.is_empty() {
            return Some((running, Duration::MAX));
        }
        if known.last_lookup != Outcome::Quick {
            return None;
        }
        Some((running, PATIENCE.checked_sub(known.started_at?.elapsed())?))
    }

    fn refresh(&'static self, name: &str, known: &mut KnownName) {
        if known.running.is_some() || known.started_at.is_some_and(|at| at.elapsed() < FRESH_FOR) {
            return;
        }
        let (ended, running) = watch::channel(());
        let name = name.to_owned();
        let spawned = thread::Builder::new().name("lookup".to_owned()).spawn(move || {
            self.look_up_now(name);
            drop(ended);
        });
        known.started_at = Some(Instant::now());
        if spawned.is_ok() {
            known.running = Some(running);
        }
    }

    /// Blocks.
    fn look_up_now(&self, name: String) {
        let started_at = Instant::now();
        let found = (self.look_up)(&name).unwrap_or_default();
        let took = started_at.elapsed();
        let mut all = self.known.lock();
        let known = all.entry(name).or_default();
        known.running = None;
        if found.is_empty() {
            known.last_lookup = Outcome::Failed;
            return;
        }
        known.addresses = found;
        known.last_lookup = if took < SLOW_AFTER { Outcome::Quick } else { Outcome::Slow };
    }

    fn troubled(&'static self) -> Vec<TroubledName> {
        let mut troubled = Vec::new();
        for (name, known) in self.known.lock().iter_mut() {
            let is_in_use = known.used_at.is_some_and(|at| at.elapsed() < IN_USE_FOR);
            if is_in_use && known.last_lookup != Outcome::Quick && troubled.len() < REPORTED_MAX {
                troubled.push(TroubledName { name: name.clone(), is_only_slow: known.last_lookup == Outcome::Slow });
                self.refresh(name, known);
            }
        }
        troubled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A name server for one test. It hangs while the test holds the lock, and fails without a number.
    type NameServer = Mutex<Option<u8>>;

    fn answer(server: &NameServer) -> io::Result<Vec<SocketAddr>> {
        Ok(address(server.lock().ok_or(io::ErrorKind::TimedOut)?))
    }

    fn address(number: u8) -> Vec<SocketAddr> {
        vec![SocketAddr::from(([192, 0, 2, number], 0))]
    }

    fn expire(names: &Names) {
        names.known.lock().get_mut("s1").unwrap().started_at = None;
    }

    async fn lookup_ended(names: &Names) {
        let running = names.known.lock()["s1"].running.clone();
        if let Some(mut running) = running {
            running.changed().await.unwrap_err();
        }
    }

    #[tokio::test]
    async fn a_name_keeps_its_last_good_address_until_it_has_another() {
        static SERVER: NameServer = Mutex::new(None);
        static NAMES: Names = Names::new(|_| answer(&SERVER));
        assert!(NAMES.resolve("s1").await.is_err());
        for (given, expected) in [(Some(1), 1), (None, 1), (Some(2), 2)] {
            *SERVER.lock() = given;
            expire(&NAMES);
            NAMES.resolve("s1").await.unwrap();
            lookup_ended(&NAMES).await;
            assert_eq!(NAMES.resolve("s1").await.unwrap(), address(expected));
            assert_eq!(NAMES.troubled().len(), usize::from(given.is_none()));
            lookup_ended(&NAMES).await;
        }
    }

    #[test]
    fn a_lookup_that_hangs_holds_up_only_the_first_use_of_a_name_and_outlives_its_caller() {
        static SERVER: NameServer = Mutex::new(Some(1));
        static NAMES: Names = Names::new(|_| answer(&SERVER));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let outage = SERVER.lock();
        assert!(runtime.block_on(async { timeout(2 * PATIENCE, NAMES.resolve("s1")).await }).is_err());
        drop(outage);
        runtime.block_on(lookup_ended(&NAMES));

        let _outage = SERVER.lock();
        expire(&NAMES);
        assert_eq!(runtime.block_on(NAMES.resolve("s1")).unwrap(), address(1));
    }
}
