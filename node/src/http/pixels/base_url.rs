//! This server's base URL as the client sees it, for responses that link to themselves.

use crate::node::Node;
use axum::http::{HeaderMap, header};
use microtome_incoming_http::{Scheme, forwarded_headers::is_plain_host, original_client::relay_base};
use microtome_proto::proxy::path_of;

/// Returns the address at which a request's client has reached this node.
pub(in crate::http) fn of_node(node: &Node, headers: &HeaderMap, scheme: Scheme) -> String {
    let public_urls = node.store.locator.public_urls();
    let path = public_urls.get(&node.store.url).map_or("", |public| path_of(public));
    base(headers, scheme, &node.store.url, path)
}

/// Builds the base URL from the `Host` header. Falls back to `own` unless the header is a plain host with an optional
/// port. `path` is that of this node's `public_url`.
fn base(headers: &HeaderMap, scheme: Scheme, own: &str, path: &str) -> String {
    if let Some(relay) = relay_base(headers) {
        return relay.to_owned();
    }
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).map(str::trim);
    match host.filter(|host| is_plain_host(host)) {
        Some(host) => format!("{}://{host}{path}", scheme.as_str()),
        None => scheme.address(own).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base_for(host: &str) -> String {
        let headers = [(header::HOST, host.parse().unwrap())];
        base(&HeaderMap::from_iter(headers), Scheme::Http, "http://own:7500", "")
    }

    #[test]
    fn the_base_url_uses_the_host_header() {
        assert_eq!(base_for("127.0.0.1:7500"), "http://127.0.0.1:7500");
        assert_eq!(base_for("[::1]:80"), "http://[::1]:80");
    }

    #[test]
    fn unsafe_host_headers_are_ignored() {
        let long = "a".repeat(300);
        for host in
            ["", "a b", "a/b", "a\"b", "user@host", "a,b", "a?b", "a#b", "<b>", ":80", "a:b:c", "[::1", "h%41", &long]
        {
            assert_eq!(base_for(host), "http://own:7500", "{host}");
        }
        assert_eq!(base(&HeaderMap::new(), Scheme::Http, "http://own:7500", ""), "http://own:7500");
        assert_eq!(base(&HeaderMap::new(), Scheme::Https, "http://own:7500", ""), "https://own:7500");
    }
}
