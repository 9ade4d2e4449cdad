//! Recognises the requests that a browser makes for a foreign website.
//!
//! Scripts and forms send `Origin`, which is `null` after a redirect between two servers. Images and frames send only
//! `Referer`, which a page can suppress, and `Sec-Fetch-Site`, which it cannot. A website whose name leads to loopback
//! looks like our own page in all of these, but not in `Host`. Other programs send none but the last.

use crate::forwarded_headers::is_plain_host;
use http::{HeaderMap, HeaderName, Method, Uri, header};
use microtome_proto::{Code, Problem, tls::is_loopback};

const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");
const FETCH_DESTINATION: HeaderName = HeaderName::from_static("sec-fetch-dest");

/// The origins that settings name. Those on loopback need no naming.
#[derive(Debug)]
pub(super) struct NamedOrigins(Vec<Uri>);

impl NamedOrigins {
    pub(super) fn new<'a>(urls: impl Iterator<Item = &'a String>) -> Self {
        Self(urls.filter_map(|url| url.parse().ok()).collect())
    }

    pub(super) fn check(&self, method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
        // HTTP/1.0 may leave it out, and no browser does.
        let host = without_port(text(headers, &header::HOST).unwrap_or("localhost"));
        let is_local = is_loopback(host) || is_below_localhost(host);
        if !is_local && !self.0.iter().any(|named| has_host(named, host)) {
            let name = if is_plain_host(host) { host } else { "in this request" };
            return Err(refusal(&format!("does not answer under the name {name}")));
        }
        let origin = text(headers, &header::ORIGIN);
        if let Some(page) = origin
            && page != "null"
        {
            return self.check_page(page);
        }
        let site = text(headers, &FETCH_SITE);
        if matches!(site, Some("none" | "same-origin")) || opens_a_tab(method, headers) {
            return Ok(());
        }
        if let Some(page) = text(headers, &header::REFERER) {
            return self.check_page(page);
        }
        if origin.is_none() && (site.is_none() || (site == Some("same-site") && is_local)) {
            return Ok(());
        }
        Err(refusal("does not answer a web page that hides its origin, or that was opened as a file"))
    }

    fn check_page(&self, url: &str) -> Result<(), Problem> {
        let end = url.match_indices('/').nth(2).map_or(url.len(), |(at, _)| at);
        let Ok(page) = url[..end].parse::<Uri>() else {
            return Err(refusal("does not answer a web page whose origin is no URL"));
        };
        let host = page.host().unwrap_or_default();
        let is_page =
            |named: &Uri| named.scheme() == page.scheme() && has_host(named, host) && port(named) == port(&page);
        if is_loopback(host) || is_below_localhost(host) || self.0.iter().any(is_page) {
            return Ok(());
        }
        Err(refusal(&format!("does not answer the web pages of {}", &url[..end])))
    }
}

/// Whether the user follows a link, whose answer the linking page does not get. A download has the destination `empty`.
fn opens_a_tab(method: &Method, headers: &HeaderMap) -> bool {
    method == Method::GET
        && text(headers, &FETCH_MODE) == Some("navigate")
        && matches!(text(headers, &FETCH_DESTINATION), Some("document" | "empty"))
}

/// A value that is no text counts as present.
fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

fn without_port(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    }
}

fn has_host(url: &Uri, host: &str) -> bool {
    url.host().is_some_and(|own| own.eq_ignore_ascii_case(host))
}

fn port(url: &Uri) -> u16 {
    url.port_u16().unwrap_or(if url.scheme_str() == Some("https") { 443 } else { 80 })
}

/// Browsers take these names to loopback without asking a resolver (RFC 6761, 6.3). Other programs may ask one.
fn is_below_localhost(host: &str) -> bool {
    host.trim_end_matches('.').rsplit('.').next().is_some_and(|last| last.eq_ignore_ascii_case("localhost"))
}

fn refusal(finding: &str) -> Problem {
    let way_out = "Use localhost or 127.0.0.1. If the page or the name is your own, add its origin to 'allowed_origins' \
                   under [cluster] in cluster.toml, or turn logins on.";
    let detail = format!("this server has no logins, so it {finding}");
    Problem { way_out: way_out.to_owned(), ..Problem::new(Code::Forbidden, detail) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `request` is a method, and headers as `name=value`.
    fn is_answered(request: &str) -> bool {
        let mut words = request.split(' ');
        let method = words.next().unwrap().parse().unwrap();
        let mut headers = HeaderMap::from_iter([(header::HOST, "127.0.0.1:7400".parse().unwrap())]);
        for (name, value) in words.map(|word| word.split_once('=').unwrap()) {
            headers.insert(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
        }
        let named = ["https://Viewer.lab.example".to_owned(), "http://own-name:7400".to_owned()];
        NamedOrigins::new(named.iter()).check(&method, &headers).is_ok()
    }

    #[test]
    fn programs_and_pages_on_loopback_or_of_named_origins_are_answered() {
        for request in [
            "DELETE",
            "GET host=localhost",
            "GET host=[::1]:7400",
            "GET host=[::1]",
            "GET host=bucket.LOCALHOST:9",
            "GET host=own-name:7400",
            "DELETE origin=http://localhost:5173 sec-fetch-site=cross-site",
            "POST origin=http://[::1]:7400",
            "POST origin=https://viewer.lab.example:443",
            "GET sec-fetch-site=none",
            "GET sec-fetch-site=same-site",
            "GET sec-fetch-site=cross-site referer=http://localhost:8080/a?b",
            "GET origin=null sec-fetch-site=cross-site referer=https://viewer.lab.example/",
            "GET sec-fetch-site=cross-site sec-fetch-mode=navigate sec-fetch-dest=document referer=https://wiki.example/",
        ] {
            assert!(is_answered(request), "{request}");
        }
    }

    #[test]
    fn other_websites_are_refused_however_they_ask() {
        for request in [
            "GET origin=https://news.example",
            "POST origin=https://news.example referer=http://localhost/",
            "OPTIONS origin=http://localhost.news.example",
            "GET origin=http://10.0.0.1:7400",
            "GET origin=http://viewer.lab.example",
            "GET origin=https://viewer.lab.example:8443",
            "GET origin=",
            "POST origin=null",
            "GET origin=null referer=https://news.example/",
            "GET referer=https://news.example/http://localhost/",
            "GET sec-fetch-site=cross-site sec-fetch-mode=no-cors sec-fetch-dest=image",
            "GET sec-fetch-site=cross-site sec-fetch-mode=navigate sec-fetch-dest=iframe",
            "POST origin=null sec-fetch-site=cross-site sec-fetch-mode=navigate sec-fetch-dest=document",
            "GET host=viewer.lab.example sec-fetch-site=same-site",
            "GET host=news.example:7400 sec-fetch-site=same-origin",
            "GET host=127.0.0.1.news.example",
            "GET host=notlocalhost",
            "GET host=0.0.0.0:7400",
        ] {
            assert!(!is_answered(request), "{request}");
        }
    }
}
