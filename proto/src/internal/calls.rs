//! What a server tells about its calls to other servers.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The most failed calls and lookups that a node reports.
pub const REPORTED_MAX: usize = 16;

/// Why a call has failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CallFailure {
    /// The name has no address.
    Lookup,
    Refused,
    /// Packets are lost, or find no route.
    NoAnswer,
    /// With the reason why it is not trusted.
    Certificate(String),
    /// Something answers, but not as that server would.
    WrongAnswer(String),
}

impl CallFailure {
    /// What to do if the server at `address` is known to run.
    pub fn remedy(&self, address: &str) -> String {
        let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
        match self {
            Self::Lookup => format!("Check the caller's name servers and its /etc/hosts for {host}."),
            Self::Refused => {
                format!("Check that no firewall rejects TCP port {port} of {host}, and that its server listens there.")
            }
            Self::NoAnswer => format!(
                "Check that firewalls let TCP port {port} through to {host}, that this is still its address, and that \
                 large packets pass (MTU)."
            ),
            Self::Certificate(_) => format!(
                "Check that {host} leads to the right machine. There, check the clock and run 'microtome cluster check'."
            ),
            Self::WrongAnswer(_) => format!("Check that {address} leads to that server, and see its log."),
        }
    }
}

impl fmt::Display for CallFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lookup => f.write_str("the lookup of the name fails"),
            Self::Refused => f.write_str("the connection is refused"),
            Self::NoAnswer => f.write_str("no answer"),
            Self::Certificate(reason) => write!(f, "its certificate is not trusted ({reason})"),
            Self::WrongAnswer(what) => f.write_str(what),
        }
    }
}

/// An address at which all recent calls have failed. Unlike times, ages do not depend on the caller's clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedCall {
    /// See [`address_of`].
    pub address: String,
    /// That of the last call.
    pub failure: CallFailure,
    /// Milliseconds since the first of these calls began.
    pub first_age_ms: u64,
    /// Milliseconds since the last one began.
    pub last_age_ms: u64,
}

/// A name whose lookup fails or is slow.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TroubledName {
    pub name: String,
    /// Whether the lookup succeeds in the end.
    pub is_only_slow: bool,
}

/// Returns `HOST:PORT` of a URL.
pub fn address_of(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
    let authority = rest.split('/').next().unwrap_or(rest).to_ascii_lowercase();
    if authority.contains(':') && !authority.ends_with(']') {
        return authority;
    }
    let port = if scheme == "https" { 443 } else { 80 };
    format!("{authority}:{port}")
}

/// Returns the host of a URL.
pub fn host_of(url: &str) -> String {
    let mut address = address_of(url);
    address.truncate(address.rfind(':').unwrap_or(address.len()));
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_a_port_and_no_scheme() {
        for (url, address, host) in [
            ("http://Slides-1:7400/", "slides-1:7400", "slides-1"),
            ("https://slides-1", "slides-1:443", "slides-1"),
            ("http://[::1]", "[::1]:80", "[::1]"),
            ("https://[::1]:7500/v1", "[::1]:7500", "[::1]"),
        ] {
            assert_eq!(address_of(url), address);
            assert_eq!(host_of(url), host);
        }
    }
}
