//! The names in a coordinator's certificate.

use crate::Config;
use dns_lookup::AddrInfoHints;
use microtome_incoming_http::Tls;
use std::{collections::BTreeMap, thread, time::Duration};
use tokio_util::sync::CancellationToken;

/// The flag of `getaddrinfo` with which `hostname -f` asks.
const AI_CANONNAME: i32 = 2;
const LOOKUP_INTERVAL: Duration = Duration::from_secs(30);

/// Host names and IP addresses that the operator adds to the certificates from the cluster's authority.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CertificateNames {
    /// For this coordinator.
    pub own: Vec<String>,
    /// By the host in a node's `url`.
    pub of_nodes: BTreeMap<String, Vec<String>>,
}

/// Returns the addresses besides its `url` at which clients may call a coordinator.
pub(crate) fn configured(config: &Config) -> impl Iterator<Item = &String> {
    config
        .certificate_names
        .own
        .iter()
        .chain(&config.proxy.public_url)
        .chain(&config.accounts.url)
        .chain([&config.listen])
}

/// Adds the machine's full name once it is known. A slow name server must delay neither the start nor the stop.
pub(crate) fn add_full_name(tls: Tls, stop: CancellationToken) {
    thread::spawn(move || {
        while !stop.is_cancelled() {
            if let Some(name) = full_name() {
                return tls.add_host(&name);
            }
            thread::sleep(LOOKUP_INTERVAL);
        }
    });
}

fn full_name() -> Option<String> {
    let hints = AddrInfoHints { flags: AI_CANONNAME, ..AddrInfoHints::default() };
    let machine = dns_lookup::get_hostname().ok()?;
    dns_lookup::getaddrinfo(Some(&machine), None, Some(hints)).ok()?.next()?.ok()?.canonname
}
