//! The list of known servers, and address parsing.

use crate::ClientError;
use microtome_proto::{proxy::split_base, tls::is_loopback};
use reqwest::Url;
use std::sync::{Mutex, PoisonError};

/// Limits the list, because servers could report arbitrarily many addresses.
const SERVERS_MAX: usize = 64;

/// Base URLs in the order in which they are tried. Empty only if it was created empty.
#[derive(Debug)]
pub(crate) struct ServerList(Mutex<Vec<String>>);

impl ServerList {
    pub(crate) fn new(servers: impl IntoIterator<Item = String>) -> Self {
        Self(Mutex::new(distinct(servers)))
    }

    pub(crate) fn in_order(&self) -> Vec<String> {
        self.lock().clone()
    }

    /// Rotates the list so that `server`, which just responded, is tried first.
    pub(crate) fn prefer(&self, server: &str) {
        let mut all = self.lock();
        if let Some(at) = all.iter().position(|existing| existing == server) {
            all.rotate_left(at);
        }
    }

    pub(crate) fn replace(&self, servers: impl IntoIterator<Item = String>) {
        let new = distinct(servers);
        if !new.is_empty() {
            *self.lock() = new;
        }
    }

    /// Appends the servers that are not in the list yet.
    pub(crate) fn add(&self, servers: impl IntoIterator<Item = String>) {
        let mut all = self.lock();
        let existing = std::mem::take(&mut *all);
        *all = distinct(existing.into_iter().chain(servers));
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn distinct(servers: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for server in servers {
        let base = with_scheme(&server);
        if !base.is_empty() && !all.contains(&base) && all.len() < SERVERS_MAX {
            all.push(base);
        }
    }
    all
}

/// An address without a scheme means TLS, except on loopback.
fn with_scheme(text: &str) -> String {
    let text = text.trim();
    let base = text.trim_end_matches('/');
    if let Some((scheme, rest)) = base.split_once("://") {
        return format!("{}://{rest}", scheme.to_ascii_lowercase());
    }
    if base.is_empty() || text.contains("://") {
        return base.to_owned();
    }
    let plain = format!("http://{base}");
    if is_loopback(&plain) { plain } else { format!("https://{base}") }
}

/// Normalises user input, such as `HOST:PORT` or a URL copied from a browser, to a server's base URL. Without a
/// scheme, that is `https`, unless the host is this computer's loopback address.
///
/// # Errors
/// [`ClientError::Address`] if the input is not a valid address.
pub fn check_address(text: &str) -> Result<String, ClientError> {
    let invalid = || ClientError::Address(truncated(text));
    let base = with_scheme(text);
    let url = parse(&base).map_err(|_| invalid())?;
    let rest = base.split_once("://").map_or(base.as_str(), |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    // 'http:/HOST' and 'http//HOST' would be read as a host of the name 'http'.
    let is_scheme = matches!(url.host_str(), Some("http" | "https")) && !text.trim().starts_with(&base);
    if authority.ends_with(':') || is_scheme && url.port().is_none() {
        return Err(invalid());
    }
    if let Some((server, _)) = split_base(&base) {
        return Ok(server.to_owned());
    }
    let Some((page, _)) = base.split_once(['?', '#']) else { return Ok(base) };
    // Only pages have a query or a fragment, and the last part of the path is the page's own.
    let host_end = base.len() - rest.len() + authority.len();
    Ok(page[..page.rfind('/').unwrap_or_default().max(host_end)].to_owned())
}

/// Returns a hint for an unreachable address that has no port.
pub(crate) fn port_hint(servers: &str) -> String {
    let without_port = |server: &&str| Url::parse(server).is_ok_and(|url| url.port().is_none());
    let Some(server) = servers.split(", ").find(without_port) else { return String::new() };
    let is_default = server.ends_with(":80") || server.ends_with(":443");
    if is_default { String::new() } else { format!(". The address has no port (try {server}:7400)") }
}

/// Parses an HTTP or HTTPS URL that has a host and no credentials.
pub(crate) fn parse(text: &str) -> Result<Url, ClientError> {
    let url = Url::parse(text).map_err(|_| ClientError::Address(truncated(text)))?;
    let plain = url.username().is_empty() && url.password().is_none();
    match url.scheme() {
        "http" | "https" if url.host().is_some() && plain => Ok(url),
        _ => Err(ClientError::Address(truncated(text))),
    }
}

/// Whether a request to a URL would cross a network unencrypted.
pub(crate) fn is_in_clear(url: &str) -> bool {
    url.starts_with("http:") && !is_loopback(url)
}

fn truncated(text: &str) -> String {
    text.chars().take(200).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_normalised() {
        assert_eq!(check_address("localhost:7400/").unwrap(), "http://localhost:7400");
        assert_eq!(check_address("https://lab.example:7400/").unwrap(), "https://lab.example:7400");
        assert_eq!(check_address("lab:7400/view/m-1?x=1#y").unwrap(), "https://lab:7400");
        assert_eq!(check_address("http://lab:7400/#/runs").unwrap(), "http://lab:7400");
        assert_eq!(check_address("https://lab.example/microtome/").unwrap(), "https://lab.example/microtome");
        for page in ["app/slides/view/m-1#x=1", "app/slides/?state=open", "app/slides/slides?q=a", "app/slides/v1"] {
            assert_eq!(check_address(page).unwrap(), "https://app/slides");
        }
        assert_eq!(check_address("lab:7400?x").unwrap(), "https://lab:7400");
        assert_eq!(check_address("HTTPS://lab:7400").unwrap(), "https://lab:7400");
        assert_eq!(check_address("http:7400").unwrap(), "https://http:7400");
        let misspelt = ["htp://lab:7400", "http//lab:7400", "http:/lab:7400", "https:lab:7400", "lab:", "lab:port"];
        for text in ["", "http://", "ftp://x", "http://user:secret@x", "not an address"].into_iter().chain(misspelt) {
            assert!(matches!(check_address(text), Err(ClientError::Address(_))), "{text}");
        }
    }

    #[test]
    fn an_address_without_a_scheme_means_tls_except_on_loopback() {
        for address in ["s1:7400", "slides.example", "10.0.0.1:7400", "[fd00::1]:7400", "localhost.example:7400"] {
            assert_eq!(check_address(address).unwrap(), format!("https://{address}"));
        }
        for address in ["localhost:7400", "LOCALHOST", "127.0.0.2:7400", "[::1]:7400"] {
            assert_eq!(check_address(address).unwrap(), format!("http://{address}"));
        }
    }

    #[test]
    fn a_missing_port_is_pointed_out() {
        assert!(port_hint("http://a:7400, http://lab").contains("http://lab:7400"));
        assert_eq!(port_hint("http://a:7400, http://lab:80") + &port_hint("http://a:1"), "");
    }

    #[test]
    fn the_last_responding_server_is_tried_first() {
        let servers = ServerList::new(["a:1".to_owned(), "b:1".to_owned(), "a:1/".to_owned()]);
        servers.prefer("https://b:1");
        servers.add(["c:1".to_owned(), "b:1".to_owned()]);
        assert_eq!(servers.in_order(), ["https://b:1", "https://a:1", "https://c:1"]);
        servers.replace([]);
        assert_eq!(servers.in_order().len(), 3);
    }
}
