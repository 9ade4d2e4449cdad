//! Client errors. Each message names the server or file and suggests a remedy.

use crate::{server_addresses::port_hint, upload_source::WrongHash};
use microtome_outgoing_http::{diagnose, proxies::NOTE_START, root_cause};
use microtome_proto::{Code, Problem, internal::calls::CallFailure};
use std::{io, path::Path};

/// A call failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// A server rejected the request.
    #[error("{}: {} ({}). {}", .0.title, .0.detail.trim_end_matches('.'), .0.code, .0.way_out)]
    Problem(Problem),
    /// No server responded before the deadline.
    #[error("no response from {servers}: {}", with_advice(.cause, &reach_advice(.servers, .cause)))]
    Unreachable {
        /// The addresses that were tried.
        servers: String,
        /// The last failure.
        cause: String,
    },
    /// The string is not a valid server address.
    #[error(
        "'{0}' is not a valid server address: expected http://HOST:PORT or https://HOST:PORT, such as \
         http://127.0.0.1:7400"
    )]
    Address(String),
    /// A server's certificate could not be verified.
    #[error(
        "the certificate of {server} is not trusted: {}", with_advice(.cause, &format!(". {}", trust_remedy(.cause)))
    )]
    Untrusted {
        /// The server.
        server: String,
        /// Why verification failed.
        cause: String,
    },
    /// A file on this machine could not be read or written.
    #[error("cannot {doing}: {source}")]
    Io {
        /// The attempted operation, including the file name.
        doing: String,
        /// Why it failed.
        source: io::Error,
    },
    /// The upload no longer exists on its node.
    #[error("the upload at {url} is gone: it was deleted, or its node lost it or its disk. Upload the file again")]
    UploadGone {
        /// The upload's address.
        url: String,
    },
    /// The upload made no progress within the time limit.
    #[error(
        "the upload to {url} stopped at byte {offset}: {}",
        with_advice(.cause, ". Fix the cause and repeat the command to resume")
    )]
    UploadStopped {
        /// The upload's address.
        url: String,
        /// Bytes that the node holds durably.
        offset: u64,
        /// The last failure.
        cause: String,
    },
    /// The file changed while it was sent.
    #[error(
        "{name} changed while it was sent (it had {expected} bytes at the start). Upload it again when it is no \
         longer being written"
    )]
    SourceChanged {
        /// The file.
        name: String,
        /// Its length at the beginning, in bytes.
        expected: u64,
    },
    /// The source's content does not match the checksum that it provided.
    #[error("{name}: {cause}. Repeat the command; if the error persists, the source file is damaged")]
    SourceDamaged {
        /// The source.
        name: String,
        /// Both hashes.
        cause: WrongHash,
    },
    /// No replica returned data that matches the material's hash.
    #[error(
        "{name} failed verification on every replica: its BLAKE3 hash is {found}, expected {expected}. Check \
         'microtome materials show' and the disks of its nodes"
    )]
    Damaged {
        /// The material's name.
        name: String,
        /// The hash in the cluster state.
        expected: String,
        /// The hash of the received data.
        found: String,
    },
    /// A server sent a response that this version does not understand.
    #[error(
        "unexpected response from {server}: {}",
        with_advice(.what, ". Check the address, and that client and server have the same version")
    )]
    Protocol {
        /// The server.
        server: String,
        /// Description of the response.
        what: String,
    },
}

impl ClientError {
    /// Returns the error code if a server rejected the request.
    pub fn code(&self) -> Option<Code> {
        match self {
            Self::Problem(problem) => Some(problem.code),
            _ => None,
        }
    }

    pub(crate) fn protocol(server: &str, what: impl Into<String>) -> Self {
        Self::Protocol { server: server.to_owned(), what: what.into() }
    }

    pub(crate) fn io(doing: &str, path: &Path, source: io::Error) -> Self {
        Self::Io { doing: format!("{doing} {}", path.display()), source }
    }
}

/// Lets a server pass on the failure of a request to another server.
impl From<ClientError> for Problem {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Problem(problem) => problem,
            ClientError::Unreachable { .. } => Self::new(Code::Unavailable, error.to_string()),
            _ => Self::new(Code::Internal, error.to_string()),
        }
    }
}

/// A note about a proxy stays at the end, so that its line can be copied.
fn with_advice(cause: &str, advice: &str) -> String {
    let (what, note) = cause.split_at(cause.find(NOTE_START).unwrap_or(cause.len()));
    format!("{what}{advice}{note}")
}

fn reach_advice(servers: &str, cause: &str) -> String {
    // The usual remedies would be about the wrong machine.
    if cause.contains(NOTE_START) {
        return port_hint(servers);
    }
    let remedy = reach_remedy(cause);
    format!("{}. {remedy}, or specify a running one with --server or MICROTOME_SERVER", port_hint(servers))
}

fn reach_remedy(cause: &str) -> &'static str {
    if cause.contains("lookup") {
        "Check the name, and this computer's name servers"
    } else if cause.contains("timed out") || cause.contains("route") || cause.contains("unreachable") {
        "Check that the server runs and that no firewall blocks its port"
    } else {
        "Start the server"
    }
}

fn trust_remedy(cause: &str) -> &'static str {
    if cause.contains("not valid for name") {
        "Use one of its names, or have an administrator add this one to 'names' under [tls], or to the certificate"
    } else if cause.contains("expired") {
        "Have an administrator renew it, and use another coordinator meanwhile"
    } else {
        "Specify its CA file with --ca or MICROTOME_CA ('microtome cluster ca' prints the cluster's own; for other certificates, ask your organisation). If you have, the server may not send its intermediate certificate"
    }
}

/// The system trust store is empty.
#[derive(Debug, thiserror::Error)]
#[error("this machine has no CA certificates")]
pub(crate) struct NoAuthorities;

/// Returns a TLS error if the request failed because of TLS. Its cause ends with `proxy_note`.
pub(crate) fn tls_error(server: &str, error: &reqwest::Error, proxy_note: &str) -> Option<ClientError> {
    let mut next: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(inner) = next {
        // `io::Error::source` skips the wrapped error.
        if let Some(wrapped) = inner.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            next = Some(wrapped);
            continue;
        }
        match inner.downcast_ref::<rustls::Error>() {
            Some(rustls::Error::InvalidCertificate(reason)) => {
                return Some(ClientError::Untrusted {
                    server: server.to_owned(),
                    cause: format!("{reason}{proxy_note}"),
                });
            }
            Some(rustls::Error::InvalidMessage(_)) => {
                let cause = format!(
                    "the server does not use TLS (write http:// before its address, if you want no encryption){proxy_note}"
                );
                return Some(ClientError::Unreachable { servers: server.to_owned(), cause });
            }
            _ => next = inner.source(),
        }
    }
    None
}

/// Describes why a request or response failed.
pub(crate) fn cause(error: &reqwest::Error) -> String {
    if diagnose(error) == CallFailure::Lookup {
        return CallFailure::Lookup.to_string();
    }
    if error.is_timeout() {
        return "timed out".to_owned();
    }
    let cause = root_cause(error).to_string();
    // hyper keeps the type of this error, and the proxy's status, to itself.
    if cause.starts_with("tunnel error") {
        return format!(
            "the proxy refuses ({cause}). Check its user and password, and that it allows CONNECT to this port"
        );
    }
    cause
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_behind_a_proxy_ends_with_the_line_to_set() {
        let note = format!("{NOTE_START}http://proxy:3128. If lab is in your own network, set NO_PROXY=lab");
        let cause = format!("timed out{note}");
        let unreachable = ClientError::Unreachable { servers: "https://lab:7400".to_owned(), cause: cause.clone() };
        assert_eq!(unreachable.to_string(), format!("no response from https://lab:7400: timed out{note}"));
        let stopped = ClientError::UploadStopped { url: String::new(), offset: 0, cause };
        assert!(stopped.to_string().ends_with(&format!("repeat the command to resume{note}")), "{stopped}");
    }

    #[test]
    fn a_problem_is_formatted_with_its_remedy() {
        let text = ClientError::Problem(Problem::new(Code::NoSpace, "no node has 7 bytes.")).to_string();
        assert_eq!(
            text,
            "No node has enough free space: no node has 7 bytes (no_space). Delete materials, add a node, or lower the population. But first see 'microtome status': a failed disk counts as full."
        );
    }
}
