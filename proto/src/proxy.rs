//! Reverse proxy settings: trusted proxies and public URLs.

use ipnet::IpNet;
use std::{collections::BTreeMap, net::IpAddr, str::FromStr};

/// Node label that holds its public URL, so that all coordinators know it.
pub const PUBLIC_URL_LABEL: &str = "public_url";
/// Header with which servers request internal URLs instead of public ones.
pub const ADDRESSES: &str = "microtome-addresses";
/// Value of the [`ADDRESSES`] header.
pub const INTERNAL: &str = "internal";
/// Header that names the trace and the span that a request belongs to (W3C Trace Context).
pub const TRACE_PARENT: &str = "traceparent";
/// Maximum number of trusted networks.
pub const TRUSTED_MAX: usize = 256;

/// A server's reverse proxy settings. By default, forwarding headers are ignored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// Proxies trusted to report the client's address, scheme and host.
    pub trusted: TrustedProxies,
    /// This server's base URL for clients, if it differs from the internal one.
    pub public_url: Option<String>,
    /// Public URLs of the coordinators, keyed by internal URL.
    pub coordinators: BTreeMap<String, String>,
    /// Origins beside those on loopback, whose pages and host names a server without logins answers.
    pub allowed_origins: Vec<String>,
}

/// Addresses and networks of proxies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrustedProxies(Vec<IpNet>);

impl TrustedProxies {
    /// From addresses (`10.0.0.7`, `fd00::7`) and networks (`10.0.0.0/24`, `fd00::/64`).
    ///
    /// # Errors
    /// Returns a message that names the first invalid entry.
    pub fn parse<'a>(all: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        let networks: Vec<IpNet> = all.into_iter().map(network).collect::<Result<_, _>>()?;
        match networks.len() {
            ..=TRUSTED_MAX => Ok(Self(networks)),
            len => Err(format!("{len} trusted proxies: at most {TRUSTED_MAX} addresses and networks are allowed")),
        }
    }

    /// Whether none is trusted.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether this address is a trusted proxy's.
    pub fn contains(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.0.iter().any(|network| network.contains(&address))
    }
}

/// Addresses and networks behind each of which there are many people.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SharedAddresses(Vec<IpNet>);

impl SharedAddresses {
    /// As [`TrustedProxies::parse`].
    ///
    /// # Errors
    /// Returns a message that names the first invalid entry.
    pub fn parse<'a>(all: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        all.into_iter().map(network).collect::<Result<_, _>>().map(Self)
    }

    /// Whether this address is one of them.
    pub fn contains(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.0.iter().any(|network| network.contains(&address))
    }
}

fn network(text: &str) -> Result<IpNet, String> {
    let text = text.trim();
    let network =
        IpNet::from_str(text).or_else(|_| IpAddr::from_str(text).map(|address| address.to_canonical().into()));
    network
        .map_err(|_| format!("'{text}' is neither an address nor a network: write 10.0.0.7, 10.0.0.0/24 or fd00::/64"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_and_networks_of_both_kinds_are_trusted() {
        let trusted = TrustedProxies::parse(["10.1.0.0/16", "192.0.2.7", "fd00::/64", " ::1 "]).unwrap();
        let contains = |text: &str| trusted.contains(text.parse().unwrap());
        assert!(["10.1.255.3", "192.0.2.7", "fd00::9", "::1", "::ffff:192.0.2.7"].into_iter().all(contains));
        assert!(!["10.2.0.1", "192.0.2.8", "fd00:1::9", "127.0.0.1"].into_iter().any(contains));
        assert!(!TrustedProxies::default().contains("127.0.0.1".parse().unwrap()));
    }

    #[test]
    fn the_error_names_the_invalid_entry() {
        for text in ["proxy.lab.example", "10.0.0.0/33", "10.0.0", "", "10.0.0.1:80"] {
            assert!(TrustedProxies::parse(["::1", text]).unwrap_err().contains(&format!("'{text}'")), "{text}");
        }
    }
}
