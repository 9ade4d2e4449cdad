//! TLS settings.
//!
//! A server with a certificate accepts plain HTTP and TLS on the same port, so any of its URLs can be converted with
//! [`to_https`].

use std::{borrow::Cow, fmt, net::IpAddr, path::PathBuf, str::FromStr};

const PLAIN: &str = "http://";
const PLAIN_PORT: &str = ":80";

/// TLS settings. They must be the same on every server, except for the certificate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// The server's certificate chain (PEM) and key (PKCS#8, PKCS#1 or SEC1 in PEM), reloaded on change. By default,
    /// the cluster's authority issues a certificate.
    pub certificate: Option<CertificateFiles>,
    /// PEM file with authorities to trust in addition to the cluster's. Reloaded on change.
    pub ca_file: Option<PathBuf>,
    /// Whether servers use TLS with each other. See [`Settings::between_servers`].
    pub between_servers: Option<BetweenServers>,
}

/// A certificate supplied by the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The certificate and its intermediates.
    pub certificate: PathBuf,
    /// Its key.
    pub key: PathBuf,
}

/// Whether requests between servers use TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BetweenServers {
    /// Uses TLS and rejects unencrypted requests from other machines.
    On,
    /// Uses TLS but accepts unencrypted requests. For upgrades, while some servers are still [`BetweenServers::Off`].
    Prefer,
    /// Does not use TLS. For upgrades, while some servers do not support it.
    Off,
}

impl Settings {
    /// Returns the effective mode. The default is `On` if there is a secret or signing key.
    pub fn between_servers(&self, has_secret: bool) -> BetweenServers {
        let default = if has_secret { BetweenServers::On } else { BetweenServers::Off };
        self.between_servers.unwrap_or(default)
    }

    /// Validates the settings.
    ///
    /// # Errors
    /// Returns the problem and its fix.
    pub fn check(&self, has_secret: bool) -> Result<(), &'static str> {
        match self.between_servers {
            Some(BetweenServers::On | BetweenServers::Prefer) if !has_secret => {
                Err("TLS between servers needs a shared secret: set 'secret' or 'signing_key_file' under [auth], or \
                 remove 'between_servers'")
            }
            _ => Ok(()),
        }
    }
}

impl BetweenServers {
    /// Whether calls go over TLS.
    pub const fn encrypts(self) -> bool {
        matches!(self, Self::On | Self::Prefer)
    }

    const fn as_str(self) -> &'static str {
        match self {
            Self::On => "on",
            Self::Prefer => "prefer",
            Self::Off => "off",
        }
    }
}

impl fmt::Display for BetweenServers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for BetweenServers {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let all = [Self::On, Self::Prefer, Self::Off];
        let found = all.into_iter().find(|one| one.as_str() == text);
        found.ok_or_else(|| format!("'{text}' is not valid: use 'on', 'prefer' or 'off'"))
    }
}

/// Converts an `http` URL to `https` on the same host and port. Returns other URLs unchanged.
pub fn to_https(url: &str) -> Cow<'_, str> {
    let split = url.split_at_checked(PLAIN.len()).filter(|(scheme, _)| scheme.eq_ignore_ascii_case(PLAIN));
    let Some((_, rest)) = split else { return Cow::Borrowed(url) };
    let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    // Ignore the colons inside an IPv6 address.
    let has_port = authority.rsplit_once(':').is_some_and(|(_, port)| !port.ends_with(']'));
    let port = if has_port { "" } else { PLAIN_PORT };
    Cow::Owned(format!("https://{authority}{port}{path}"))
}

/// Whether a URL, or a host with or without a port, is this machine's loopback address.
pub fn is_loopback(address: &str) -> bool {
    let rest = address.split_once("://").map_or(address, |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = match authority.rsplit_once(':') {
        // Bracketed IPv6 addresses contain colons.
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    };
    host.eq_ignore_ascii_case("localhost")
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_is_told_by_the_host_alone() {
        for address in ["localhost", "http://127.0.0.2:7400/x", "[::1]", "https://[::1]:1?x", "LOCALHOST:7400"] {
            assert!(is_loopback(address), "{address}");
        }
        assert!(is_loopback("http://[::ffff:127.0.0.1]:7400"));
        assert!(!is_loopback("http://a.localhost"), "a resolver may ask the network for it");
        for address in ["", "s1:7400", "0.0.0.0:7400", "localhost.example", "http://s1/localhost", "localhost:1@s1"] {
            assert!(!is_loopback(address), "{address}");
        }
    }

    #[test]
    fn conversion_to_https_keeps_the_port() {
        for (plain, encrypted) in [
            ("http://10.0.0.1:7500", "https://10.0.0.1:7500"),
            ("HTTP://node/v1/uploads/m-1?token=a:b", "https://node:80/v1/uploads/m-1?token=a:b"),
            ("http://[::1]/x", "https://[::1]:80/x"),
            ("http://[::1]:7500?x", "https://[::1]:7500?x"),
            ("https://node/x", "https://node/x"),
            ("/v1/materials", "/v1/materials"),
            ("", ""),
        ] {
            assert_eq!(to_https(plain), encrypted);
        }
    }

    #[test]
    fn servers_with_a_secret_encrypt_by_default() {
        let configured = |between_servers| Settings { between_servers, ..Settings::default() };
        assert_eq!(configured(None).between_servers(true), BetweenServers::On);
        assert_eq!(configured(None).between_servers(false), BetweenServers::Off);
        assert_eq!(configured(Some(BetweenServers::Off)).between_servers(true), BetweenServers::Off);
        assert!(configured(Some(BetweenServers::On)).check(false).unwrap_err().contains("secret"));
        assert!(configured(Some(BetweenServers::On)).check(true).is_ok() && configured(None).check(false).is_ok());
        for one in [BetweenServers::On, BetweenServers::Prefer, BetweenServers::Off] {
            assert_eq!(one.to_string().parse(), Ok(one));
        }
        assert!("yes".parse::<BetweenServers>().unwrap_err().contains("'yes'"));
    }
}
