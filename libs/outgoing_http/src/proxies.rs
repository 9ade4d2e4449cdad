//! The proxies that the environment names: which requests take one, and what a failure behind it says.

use crate::redirects::is_from_cluster;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use reqwest::{
    ClientBuilder, NoProxy, Proxy, StatusCode, Url,
    header::{CONTENT_TYPE, HeaderMap},
};
use std::{env, sync::LazyLock};

/// How a [`note`] begins.
pub const NOTE_START: &str = ". The request went through the proxy ";
/// To a proxy, these addresses would mean its own machine.
const LOOPBACK: &str = "localhost,127.0.0.0/8,::1";
/// reqwest takes `*` for all names, but for no address.
const ALL_ADDRESSES: &str = "0.0.0.0/0,::/0";

pub(crate) static ENVIRONMENT: LazyLock<Proxies> = LazyLock::new(|| Proxies::read(|name| env::var(name).ok()));

/// Returns the end of the message about a failed request: its proxy, and the line that avoids it. Empty without a proxy.
///
/// This is not for a [server's calls](crate::clients::Caller::Server) to the cluster, which take none.
pub fn note(url: &Url) -> String {
    ENVIRONMENT.note(url)
}

/// Describes a response that seems to come from the proxy instead of the server, with the [`note`].
pub fn own_answer(url: &Url, status: StatusCode, headers: &HeaderMap) -> Option<String> {
    ENVIRONMENT.own_answer(url, status, headers)
}

/// reqwest reads the same variables, but neither takes further exceptions nor tells which proxy it has chosen.
pub(crate) struct Proxies {
    http: Option<Url>,
    https: Option<Url>,
    /// As the user has written it.
    no_proxy: String,
}

impl Proxies {
    fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let text = |name: &str| variable(name).or_else(|| variable(&name.to_lowercase())).unwrap_or_default();
        let all = parse(&text("ALL_PROXY"));
        Self {
            http: parse(&text("HTTP_PROXY")).or_else(|| all.clone()),
            https: parse(&text("HTTPS_PROXY")).or(all),
            no_proxy: text("NO_PROXY"),
        }
    }

    pub(crate) fn apply(&self, mut builder: ClientBuilder) -> ClientBuilder {
        let proxies = [self.http.clone().map(Proxy::http), self.https.clone().map(Proxy::https)];
        for proxy in proxies.into_iter().flatten().flatten() {
            builder = builder.proxy(proxy.no_proxy(NoProxy::from_string(&self.exceptions())));
        }
        builder
    }

    fn entries(&self) -> impl Iterator<Item = &str> {
        self.no_proxy.split(',').map(str::trim).filter(|entry| !entry.is_empty())
    }

    fn exceptions(&self) -> String {
        let mut all: Vec<&str> = self.entries().collect();
        all.push(if all.contains(&"*") { ALL_ADDRESSES } else { LOOPBACK });
        all.join(",")
    }

    /// Asks the matcher that reqwest uses.
    fn proxy_of(&self, url: &Url) -> Option<Intercept> {
        let proxy = if url.scheme() == "https" { &self.https } else { &self.http };
        let matcher = Matcher::builder().all(proxy.as_ref()?.as_str()).no(self.exceptions()).build();
        matcher.intercept(&url.origin().ascii_serialization().parse().ok()?)
    }

    fn note(&self, url: &Url) -> String {
        let Some(proxy) = self.proxy_of(url) else { return String::new() };
        // The matcher has taken the user and the password out of it.
        let address = proxy.uri().to_string();
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let entries: Vec<&str> = self.entries().chain([host]).collect();
        format!(
            "{NOTE_START}{}. If {host} is in your own network, set NO_PROXY={}",
            address.trim_end_matches('/'),
            entries.join(",")
        )
    }

    fn own_answer(&self, url: &Url, status: StatusCode, headers: &HeaderMap) -> Option<String> {
        // A proxy cannot answer inside the tunnel that https and SOCKS use.
        if url.scheme() != "http" || !matches!(status.as_u16(), 403 | 407 | 502..=504) {
            return None;
        }
        if !matches!(self.proxy_of(url)?.uri().scheme_str(), Some("http" | "https")) {
            return None;
        }
        if status == StatusCode::PROXY_AUTHENTICATION_REQUIRED {
            return Some(format!("the proxy refuses ({status}). Check its user and password{}", self.note(url)));
        }
        // Proxies answer with a page, whereas the cluster, S3 and Keystone answer with a document for programs.
        let media_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        if is_from_cluster(headers) || media_type.contains("json") || media_type.contains("/xml") {
            return None;
        }
        Some(format!("the answer is {status}{}", self.note(url)))
    }
}

/// An address without a scheme is that of an HTTP proxy.
fn parse(text: &str) -> Option<Url> {
    let text = text.trim();
    if text.contains("://") { Url::parse(text).ok() } else { Url::parse(&format!("http://{text}")).ok() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        clients::{Caller, inside},
        mock_server::MockServer,
    };

    fn proxies(variables: &[(&str, &str)]) -> Proxies {
        Proxies::read(|name| variables.iter().find(|(own, _)| *own == name).map(|(_, value)| (*value).to_owned()))
    }

    fn url(text: &str) -> Url {
        text.parse().unwrap()
    }

    fn chosen(proxies: &Proxies, target: &str) -> Option<String> {
        Some(proxies.proxy_of(&url(target))?.uri().host()?.to_owned())
    }

    #[test]
    fn the_variable_of_the_scheme_comes_before_all_proxy() {
        let all = proxies(&[("https_proxy", "secure:3128"), ("HTTP_PROXY", ""), ("ALL_PROXY", "socks5h://any:1080")]);
        assert_eq!(chosen(&all, "https://slides.invalid").unwrap(), "secure");
        assert_eq!(chosen(&all, "http://slides.invalid").unwrap(), "any");
        assert_eq!(chosen(&proxies(&[("HTTPS_PROXY", "secure:3128")]), "http://slides.invalid"), None);
    }

    #[test]
    fn loopback_and_the_entries_of_no_proxy_take_no_proxy() {
        let some = proxies(&[("ALL_PROXY", "proxy:3128"), ("no_proxy", ".lab.invalid, 192.0.2.0/24")]);
        let all = proxies(&[("ALL_PROXY", "proxy:3128"), ("NO_PROXY", "*")]);
        for host in ["localhost", "LOCALHOST", "127.0.0.1", "127.8.9.1", "[::1]", "s1.lab.invalid", "192.0.2.7"] {
            assert_eq!(chosen(&some, &format!("https://{host}:7400")), None, "{host}");
            assert_eq!(chosen(&all, &format!("https://{host}:7400")), None, "{host}");
        }
        for host in ["localhost.invalid", "otherlab.invalid", "198.51.100.7", "[2001:db8::1]"] {
            assert!(chosen(&some, &format!("https://{host}:7400")).is_some(), "{host}");
            assert_eq!(chosen(&all, &format!("https://{host}:7400")), None, "{host}");
        }
    }

    #[test]
    fn the_note_hides_the_password_and_keeps_the_entries_of_no_proxy() {
        assert_eq!(
            proxies(&[("HTTPS_PROXY", "http://ada:p@ss word@proxy:3128")]).note(&url("https://s1.invalid:7400/a?b")),
            ". The request went through the proxy http://proxy:3128. If s1.invalid is in your own network, set \
             NO_PROXY=s1.invalid"
        );
        let with_entries = proxies(&[("HTTP_PROXY", "proxy:3128"), ("no_proxy", "a.invalid, .b.invalid,")]);
        let note = with_entries.note(&url("http://[2001:db8::1]:7400"));
        assert!(note.ends_with("set NO_PROXY=a.invalid,.b.invalid,2001:db8::1"), "{note}");
        assert_eq!(with_entries.note(&url("http://a.invalid")), "");
    }

    #[test]
    fn only_an_answer_that_the_proxy_can_have_given_is_blamed_on_it() {
        let http = proxies(&[("ALL_PROXY", "proxy:3128")]);
        let is_blamed = |proxies: &Proxies, target: &str, status: u16, media_type: &str| {
            let headers = HeaderMap::from_iter([(CONTENT_TYPE, media_type.parse().unwrap())]);
            let answer = proxies.own_answer(&url(target), StatusCode::from_u16(status).unwrap(), &headers);
            answer.is_some_and(|answer| answer.ends_with("NO_PROXY=s1.invalid"))
        };
        for status in [403, 407, 502, 503, 504] {
            assert!(is_blamed(&http, "http://s1.invalid", status, "text/html"), "{status}");
        }
        assert!(!is_blamed(&http, "http://s1.invalid", 404, "text/html"));
        assert!(!is_blamed(&http, "http://s1.invalid", 403, "application/problem+json"));
        assert!(!is_blamed(&http, "http://s1.invalid", 403, "application/xml"));
        assert!(!is_blamed(&http, "https://s1.invalid", 502, "text/html"));
        assert!(!is_blamed(&proxies(&[("ALL_PROXY", "socks5h://proxy")]), "http://s1.invalid", 502, "text/html"));
    }

    #[tokio::test]
    async fn a_client_takes_the_proxy_with_its_password_but_not_to_loopback() {
        let proxy = MockServer::start(|_| "200 OK".to_owned());
        let local = MockServer::start(|_| "200 OK".to_owned());
        let proxies = proxies(&[("HTTP_PROXY", &proxy.url.replace("//", "//a:b@"))]);
        let client = proxies.apply(inside(Caller::Server)).tls_certs_only([]).build().unwrap();
        client.get("http://slides.invalid/a").send().await.unwrap();
        client.get(&local.url).send().await.unwrap();

        let [proxied] = proxy.requests().try_into().unwrap();
        assert!(proxied.starts_with("GET http://slides.invalid/a ") && proxied.contains("Basic YTpi"), "{proxied}");
        let [direct] = local.requests().try_into().unwrap();
        assert!(!direct.contains("YTpi"), "{direct}");
    }
}
