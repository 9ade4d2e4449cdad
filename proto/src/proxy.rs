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
    /// This server's base URL for clients, if it differs from the internal one. It may have a path.
    pub public_url: Option<String>,
    /// Public URLs of the coordinators, keyed by internal URL.
    pub coordinators: BTreeMap<String, String>,
    /// Origins whose pages may send credentials. Without logins, a server answers their pages and host names.
    pub allowed_origins: Vec<String>,
}

impl Settings {
    /// Returns the path of the public URL, such as `/slides`, or nothing.
    pub fn base_path(&self) -> &str {
        path_of(self.public_url.as_deref().unwrap_or_default())
    }
}

/// The words with which the servers' own paths begin. A base path has none of them, so it is clear where it ends. Paths
/// of the page that nothing can follow, such as `/slides`, are not among them.
#[rustfmt::skip]
const OWN_SEGMENTS: [&str; 32] = [
    "assets", "batches", "cases", "checks", "consult", "dicomweb", "docs", "dzi", "ga4gh", "healthz", "iiif",
    "index.html", "internal", "login", "manage", "mark", "metrics", "open", "openapi.json", "pipelines", "readyz",
    "regions", "relay", "runs", "schedules", "shared", "spaces", "swift", "t", "tiles", "v1", "view",
];

/// Returns the path of a base URL, without a slash at its end.
pub fn path_of(url: &str) -> &str {
    url.match_indices('/').nth(2).map_or("", |(at, _)| url[at..].trim_end_matches('/'))
}

/// Splits a URL into a server's base URL and one of the servers' own paths, with its query. `None` if it has no such path.
pub fn split_base(url: &str) -> Option<(&str, &str)> {
    let before_query = url.split(['?', '#']).next()?;
    let host_at = before_query.find("://")? + "://".len();
    let mut slashes = before_query[host_at..].match_indices('/').map(|(at, _)| host_at + at);
    let is_own = |at: &usize| before_query[at + 1..].split('/').next().is_some_and(|word| OWN_SEGMENTS.contains(&word));
    slashes.find(is_own).map(|at| url.split_at(at))
}

/// Checks the path of a public URL. It is put into headers and pages as it is.
///
/// # Errors
/// Returns what is wrong with it.
pub fn check_base_path(path: &str) -> Result<(), String> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte);
    for segment in path.split('/').skip(1) {
        if segment.trim_matches('.').is_empty() || !segment.bytes().all(is_plain) {
            return Err("between its slashes, a path may have only letters, digits and - _ . ~".to_owned());
        }
        if OWN_SEGMENTS.contains(&segment) {
            return Err(format!(
                "the servers' own paths begin with '{segment}': choose another word, such as 'slides'"
            ));
        }
    }
    Ok(())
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
    fn a_base_url_ends_where_the_servers_own_paths_begin() {
        assert_eq!(split_base("http://t/t/x/view?a=/v1"), Some(("http://t", "/t/x/view?a=/v1")));
        assert_eq!(split_base("https://app/a/slides/v1/me"), Some(("https://app/a/slides", "/v1/me")));
        for url in ["https://app/slides", "https://app/slides/?a=/v1", "https://view", "/v1/me"] {
            assert_eq!(split_base(url), None, "{url}");
        }
        assert_eq!(["https://app/a/b/", "https://app/", "https://app", ""].map(path_of), ["/a/b", "", "", ""]);
    }

    #[test]
    fn a_base_path_is_plain_and_unlike_the_servers_own() {
        for path in ["", "/slides", "/apps/path-o_1.2"] {
            assert_eq!(check_base_path(path), Ok(()));
        }
        for path in ["/v1", "/api/v1/slides", "/cases", "//a", "/a/..", "/a b", "/a?b", "/a\"", "/%41", "/\u{e4}"] {
            assert!(check_base_path(path).is_err(), "{path}");
        }
    }

    #[test]
    fn the_error_names_the_invalid_entry() {
        for text in ["proxy.lab.example", "10.0.0.0/33", "10.0.0", "", "10.0.0.1:80"] {
            assert!(TrustedProxies::parse(["::1", text]).unwrap_err().contains(&format!("'{text}'")), "{text}");
        }
    }
}
