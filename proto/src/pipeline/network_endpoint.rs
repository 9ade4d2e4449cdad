//! Network endpoints that packages request and operators grant.

use serde::{Deserialize, Serialize};
use std::{fmt, net::IpAddr, str::FromStr};

/// Longest name of a host, in bytes (RFC 1035).
const HOST_LEN_MAX: usize = 253;

/// A host and a port: `api.example.org:443`, `192.0.2.7:8080`, `[2001:db8::7]:443`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Endpoint {
    /// A name in lower case, or an IP address without brackets.
    pub host: String,
    /// 1 to 65535.
    pub port: u16,
}

impl Endpoint {
    /// Creates a normalised endpoint: lower case, without a trailing dot.
    ///
    /// # Errors
    /// Fails if the host name is invalid.
    pub fn new(host: &str, port: u16) -> Result<Self, String> {
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        if let Ok(address) = host.parse::<IpAddr>() {
            return Ok(Self { host: address.to_canonical().to_string(), port });
        }
        let host = host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase();
        let is_label = |label: &str| {
            (1..=63).contains(&label.len())
                && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
        };
        // A name whose last part is a number is another way to write an address (URL Standard, "ends in a number").
        let is_number = |label: &str| label.bytes().all(|byte| byte.is_ascii_digit()) || label.starts_with("0x");
        if host.len() <= HOST_LEN_MAX && host.split('.').all(is_label) && !host.rsplit('.').take(1).any(is_number) {
            Ok(Self { host, port })
        } else {
            Err("it must be HOST:PORT, 'api.example.org:443' for example".to_owned())
        }
    }

    /// Returns the host if it is an IP address.
    pub fn address(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }
}

impl FromStr for Endpoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let is_plain = |host: &str| !host.contains(':') || host.starts_with('[');
        match parts {
            Some((host, port @ 1..)) if is_plain(host) => Self::new(host, port),
            _ => Err("it must be HOST:PORT, 'api.example.org:443' for example".to_owned()),
        }
        .map_err(|reason| format!("'{}': {reason}", text.escape_debug()))
    }
}

impl TryFrom<String> for Endpoint {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Endpoint> for String {
    fn from(endpoint: Endpoint) -> Self {
        endpoint.to_string()
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_normalised() {
        for (text, expected) in [
            ("API.Example.org.:443", "api.example.org:443"),
            ("localhost:8080", "localhost:8080"),
            ("192.0.2.7:80", "192.0.2.7:80"),
            ("[2001:DB8::7]:443", "[2001:db8::7]:443"),
            ("[::ffff:192.0.2.7]:80", "192.0.2.7:80"),
        ] {
            let endpoint: Endpoint = text.parse().unwrap();
            assert_eq!(endpoint.to_string(), expected);
            assert_eq!(serde_json::from_value::<Endpoint>(serde_json::to_value(&endpoint).unwrap()).unwrap(), endpoint);
        }
    }

    #[test]
    fn other_texts_are_rejected_with_an_example() {
        for text in [
            "api.example.org",
            "x:0",
            "x:70000",
            "https://x:443",
            "*.example.org:443",
            "::1:80",
            "2130706433:80",
            "0x7f.1:80",
            ":80",
            "a b:1",
        ] {
            let rejection = text.parse::<Endpoint>().unwrap_err();
            assert!(rejection.contains("api.example.org:443"), "{rejection}");
        }
    }
}
