//! Limits wrong passwords, wrong invitations and mailed links per name and per address within 15 minutes. The counters
//! are in the leader's memory, so a new leader starts from zero. Callers pass in the time.

use microtome_proto::{
    limits::{LOGIN_FAILURES_PER_ADDRESS_MAX, LOGIN_FAILURES_PER_NAME_MAX, SHARED_ADDRESS_FACTOR},
    proxy::SharedAddresses,
};
use std::{
    collections::HashMap,
    net::{IpAddr, Ipv6Addr, SocketAddr},
};

/// Length of the window that starts with the first failure, in milliseconds.
const WINDOW_MS: u64 = 15 * 60_000;
/// Maximum number of names, and of addresses, to track. When it is reached, the older half is evicted.
const TRACKED_MAX: usize = 10_000;

/// Maximum registration or e-mail requests per account or e-mail address within [`WINDOW_MS`].
const REGISTRATIONS_PER_NAME_MAX: u32 = 5;
/// Maximum such requests per network address. Everybody in a class of 200 can ask twice.
const REGISTRATIONS_PER_ADDRESS_MAX: u32 = 500;

/// Rate limiter for logins and similar requests.
#[derive(Debug)]
pub(crate) struct AttemptLimiter {
    names: FailureCounts,
    addresses: FailureCounts,
    per_name: u32,
    per_address: u32,
    shared: SharedAddresses,
}

/// An address that has reached its limit.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct BlockedAddress {
    /// For IPv6, the /64.
    pub(crate) network: String,
    pub(crate) limit: u32,
    pub(crate) is_shared: bool,
    pub(crate) wait_s: u32,
}

impl AttemptLimiter {
    /// Creates the limiter for wrong passwords and invitations.
    pub(crate) fn for_failures(shared: &SharedAddresses) -> Self {
        Self::limited(LOGIN_FAILURES_PER_NAME_MAX, LOGIN_FAILURES_PER_ADDRESS_MAX, shared)
    }

    /// Creates the limiter that keeps anybody from flooding the cluster with accounts, or others with e-mails.
    pub(crate) fn for_registration(shared: &SharedAddresses) -> Self {
        Self::limited(REGISTRATIONS_PER_NAME_MAX, REGISTRATIONS_PER_ADDRESS_MAX, shared)
    }

    fn limited(per_name: u32, per_address: u32, shared: &SharedAddresses) -> Self {
        let shared = shared.clone();
        Self { names: FailureCounts::default(), addresses: FailureCounts::default(), per_name, per_address, shared }
    }

    /// Counts nothing.
    ///
    /// # Errors
    /// Returns the seconds to wait if a limit is reached.
    pub(crate) fn check(&mut self, name: Option<&str>, address: &str, now_ms: u64) -> Result<(), u32> {
        let for_name = name.and_then(|name| self.names.wait_s(&name.to_lowercase(), self.per_name, now_ms));
        let for_address = self.blocked(address, now_ms).map(|blocked| blocked.wait_s);
        for_name.max(for_address).map_or(Ok(()), Err)
    }

    /// Counts an attempt.
    ///
    /// # Errors
    /// As [`AttemptLimiter::check`].
    pub(crate) fn count(&mut self, name: Option<&str>, address: &str, now_ms: u64) -> Result<(), u32> {
        self.check(name, address, now_ms)?;
        if let Some(name) = name {
            self.names.count(name.to_lowercase(), now_ms);
        }
        self.addresses.count(network(address), now_ms);
        Ok(())
    }

    pub(crate) fn blocked(&mut self, address: &str, now_ms: u64) -> Option<BlockedAddress> {
        let is_shared = parse(address).is_some_and(|address| self.shared.contains(address));
        let limit = if is_shared { self.per_address * SHARED_ADDRESS_FACTOR } else { self.per_address };
        let network = network(address);
        let wait_s = self.addresses.wait_s(&network, limit, now_ms)?;
        Some(BlockedAddress { network, limit, is_shared, wait_s })
    }

    /// Lets a name try again. Its address keeps the failures, or an attacker could reset them with their own account.
    pub(crate) fn forgive(&mut self, name: &str) {
        self.names.0.remove(&name.to_lowercase());
    }
}

#[derive(Debug)]
struct Failures {
    count: u32,
    since_ms: u64,
}

#[derive(Debug, Default)]
struct FailureCounts(HashMap<String, Failures>);

impl FailureCounts {
    fn wait_s(&mut self, key: &str, max: u32, now_ms: u64) -> Option<u32> {
        let failures = self.0.get(key)?;
        let ends_ms = failures.since_ms.saturating_add(WINDOW_MS);
        if ends_ms <= now_ms {
            self.0.remove(key);
            return None;
        }
        (failures.count >= max).then(|| u32::try_from((ends_ms - now_ms).div_ceil(1000)).unwrap_or(u32::MAX))
    }

    fn count(&mut self, key: String, now_ms: u64) {
        if self.0.len() >= TRACKED_MAX && !self.0.contains_key(&key) {
            let mut starts: Vec<u64> = self.0.values().map(|failures| failures.since_ms).collect();
            let (_, middle, _) = starts.select_nth_unstable(TRACKED_MAX / 2);
            let (middle, kept_max) = (*middle, TRACKED_MAX / 2);
            let mut kept = 0;
            self.0.retain(|_, failures| {
                let is_kept = failures.since_ms >= middle && kept < kept_max;
                kept += usize::from(is_kept);
                is_kept
            });
        }
        self.0.entry(key).or_insert(Failures { count: 0, since_ms: now_ms }).count += 1;
    }
}

fn parse(address: &str) -> Option<IpAddr> {
    let parsed = address.parse::<SocketAddr>().map(|address| address.ip()).or_else(|_| address.parse::<IpAddr>());
    parsed.ok().map(|address| address.to_canonical())
}

/// Maps an IPv6 address to its /64 network, since one client usually controls all of it.
fn network(address: &str) -> String {
    match parse(address) {
        Some(IpAddr::V6(address)) => {
            let [a, b, c, d, ..] = address.segments();
            format!("{}/64", Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0))
        }
        Some(address) => address.to_string(),
        None => address.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limiter() -> AttemptLimiter {
        AttemptLimiter::for_failures(&SharedAddresses::parse(["192.0.2.0/24"]).unwrap())
    }

    #[test]
    fn failures_are_limited_per_name_and_reset_by_a_login() {
        let mut attempts = limiter();
        for nth in 0..LOGIN_FAILURES_PER_NAME_MAX {
            assert_eq!(attempts.count(Some("Ada"), &format!("10.0.0.{nth}"), 1_000), Ok(()));
        }
        // The limit applies from any address and ignores case.
        assert_eq!(attempts.check(Some("ADA"), "10.0.1.1", 61_000), Err(840));
        assert_eq!(attempts.check(Some("bob"), "10.0.1.1", 61_000), Ok(()));
        assert_eq!(attempts.check(Some("ada"), "10.0.1.1", 1_000 + WINDOW_MS), Ok(()), "a quarter of an hour later");
        for _ in 0..30 {
            attempts.forgive("ada");
            assert_eq!(attempts.count(Some("ada"), "10.0.1.1", 2_000_000), Ok(()));
        }
    }

    #[test]
    fn failures_are_limited_per_address_and_a_shared_one_has_more() {
        let mut attempts = limiter();
        for (address, limit, is_shared) in [("10.0.0.1", 100, false), ("192.0.2.7", 2_000, true)] {
            for _ in 0..limit {
                assert_eq!(attempts.check(Some("own"), address, 0), Ok(()));
                attempts.forgive("own");
                assert_eq!(attempts.count(None, address, 0), Ok(()));
            }
            assert_eq!(attempts.check(Some("another"), address, 0), Err(900));
            let blocked = BlockedAddress { network: address.to_owned(), limit, is_shared, wait_s: 900 };
            assert_eq!(attempts.blocked(&format!("{address}:50000"), 0), Some(blocked));
        }
        assert_eq!(attempts.check(Some("another"), "10.0.0.2", 0), Ok(()));
        assert_eq!(attempts.blocked("10.0.0.1", WINDOW_MS), None);
    }

    #[test]
    fn memory_is_bounded_and_a_network_counts_as_one() {
        let mut attempts = limiter();
        for nth in 0..2 * TRACKED_MAX {
            let address = format!("10.{}.{}.{}", nth >> 16, (nth >> 8) & 255, nth & 255);
            assert_eq!(attempts.count(Some(&format!("name {nth}")), &address, nth as u64), Ok(()));
            assert!(attempts.names.0.len() <= TRACKED_MAX && attempts.addresses.0.len() <= TRACKED_MAX);
        }
        assert!(!attempts.names.0.contains_key("name 0") && attempts.names.0.contains_key("name 19999"));
        assert_eq!(network("2001:db8:1:2:3::4"), network("[2001:db8:1:2::9]:7400"));
        assert_ne!(network("2001:db8:1:2::1"), network("2001:db8:1:3::1"));
        assert_eq!(network("::ffff:10.0.0.1"), network("10.0.0.1"));
    }
}
