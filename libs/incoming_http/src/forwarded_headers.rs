//! Resolves the forwarding headers of reverse proxies.
//!
//! The headers are used only if the connection comes from a trusted proxy. They are resolved once, as the request comes
//! in, and removed from all requests. After that, [`ClientIp`], [`Scheme`] and `Host` are always the client's.
//!
//! `X-Forwarded-For` is read from the right, up to the first address that is not a trusted proxy. The client could have
//! forged any entry further left.

use crate::{ClientIp, Scheme, base_path::BasePath};
use http::{HeaderMap, HeaderName, HeaderValue, Request, header, uri::Authority};
use microtome_proto::{
    proxy::{Settings, TrustedProxies},
    token::origin,
};
use std::net::{IpAddr, SocketAddr};

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const FORWARDED_PORT: HeaderName = HeaderName::from_static("x-forwarded-port");
/// All forwarding headers.
const HEADERS: [HeaderName; 5] = [FORWARDED_FOR, FORWARDED_PROTO, FORWARDED_HOST, FORWARDED_PORT, header::FORWARDED];
/// Longest host that is echoed in a response: a 253-byte name and a port.
const HOST_LEN_MAX: usize = 260;

/// The proxies in front of this server.
#[derive(Debug, Clone, Default)]
pub struct Proxies {
    trusted: TrustedProxies,
    /// Scheme and host of `public_url`, used if the proxy omits them.
    public: Option<(Scheme, HeaderValue)>,
    pub(crate) base_path: Option<BasePath>,
}

/// Request extension that describes the connection from a trusted proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Proxied {
    /// The proxy.
    pub peer: ClientIp,
    /// How the proxy reached this server.
    pub scheme: Scheme,
}

/// Request extension for a request that has forwarding headers, or comes from a trusted proxy. Anybody can send those
/// headers, so it grants nothing.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SeemsProxied;

/// The client as reported by a proxy.
#[derive(Debug, Default, PartialEq, Eq)]
struct ForwardedClient {
    address: Option<IpAddr>,
    scheme: Option<Scheme>,
    host: Option<String>,
}

impl Proxies {
    /// Creates the resolver from the configuration.
    pub fn new(settings: &Settings) -> Self {
        let public = settings.public_url.as_deref().and_then(|url| {
            let (scheme, _) = url.split_once("://")?;
            let scheme = if scheme.eq_ignore_ascii_case("https") { Scheme::Https } else { Scheme::Http };
            Some((scheme, HeaderValue::try_from(origin(url)).ok()?))
        });
        Self { trusted: settings.trusted.clone(), public, base_path: BasePath::of(settings) }
    }

    /// Sets the client's address, scheme and host on a request.
    pub(crate) fn resolve<B>(&self, peer: ClientIp, scheme: Scheme, request: &mut Request<B>) {
        request.extensions_mut().insert(peer);
        request.extensions_mut().insert(scheme);
        let is_forwarded = HEADERS.iter().any(|name| request.headers().contains_key(name));
        if is_forwarded || self.trusted.contains(peer.0) {
            request.extensions_mut().insert(SeemsProxied);
        }
        if !is_forwarded {
            // A direct request, possibly from the proxy's machine.
            return;
        }
        if self.trusted.contains(peer.0) {
            let client = client(&self.trusted, peer.0, request.headers());
            let (public_scheme, public_host) = self.public.clone().unzip();
            let client_scheme = client.scheme.or(public_scheme).unwrap_or(scheme);
            let host = client.host.and_then(|host| HeaderValue::try_from(host).ok()).or(public_host);
            if let Some(host) = host {
                request.headers_mut().insert(header::HOST, host);
            }
            let extensions = request.extensions_mut();
            extensions.insert(ClientIp(client.address.unwrap_or(peer.0)));
            extensions.insert(client_scheme);
            extensions.insert(Proxied { peer, scheme });
        }
        // Later layers must not trust these headers.
        for name in HEADERS {
            request.headers_mut().remove(name);
        }
    }
}

/// Parses a trusted proxy's headers. `Forwarded` (RFC 7239) is used only if there is no `X-Forwarded-…`.
fn client(trusted: &TrustedProxies, proxy: IpAddr, headers: &HeaderMap) -> ForwardedClient {
    let (addresses, protos, hosts, ports);
    let forwarded: Vec<&str> = list(headers, &header::FORWARDED);
    if [FORWARDED_FOR, FORWARDED_PROTO, FORWARDED_HOST].iter().any(|name| headers.contains_key(name)) {
        addresses = list(headers, &FORWARDED_FOR);
        protos = list(headers, &FORWARDED_PROTO);
        hosts = list(headers, &FORWARDED_HOST);
        ports = list(headers, &FORWARDED_PORT);
    } else {
        let all = |name: &str| forwarded.iter().map(|element| parameter(element, name).unwrap_or_default()).collect();
        (addresses, protos, hosts, ports) = (all("for"), all("proto"), all("host"), Vec::new());
    }
    let (mut client, mut hops) = (proxy, 0);
    for text in addresses.iter().rev() {
        let Some(address) = address(text).filter(|_| trusted.contains(client)) else { break };
        (client, hops) = (address, hops + 1);
    }
    // Each proxy appends one value, or there is one for all.
    let value_for_client =
        |all: &[&str]| all.len().checked_sub(hops.clamp(1, all.len().max(1))).map(|at| all[at].to_owned());
    let scheme = value_for_client(&protos).and_then(|text| match text.to_ascii_lowercase().as_str() {
        "https" => Some(Scheme::Https),
        "http" => Some(Scheme::Http),
        _ => None,
    });
    let host = value_for_client(&hosts).filter(|host| is_plain_host(host)).map(|host| {
        let has_port = host.parse::<Authority>().is_ok_and(|authority| authority.port().is_some());
        let default_port = if scheme == Some(Scheme::Https) { 443 } else { 80 };
        match value_for_client(&ports).and_then(|port| port.parse::<u16>().ok()) {
            Some(port) if !has_port && port != default_port && port != 0 => format!("{host}:{port}"),
            _ => host,
        }
    });
    ForwardedClient { address: (hops > 0).then_some(client), scheme, host }
}

/// Returns the values from all lines of a list header. Quoted commas are not separators.
fn list<'h>(headers: &'h HeaderMap, name: &HeaderName) -> Vec<&'h str> {
    let lines = headers.get_all(name).into_iter().map(|value| value.to_str().unwrap_or_default());
    lines.flat_map(|line| split_unquoted(line, ',')).collect()
}

fn split_unquoted(text: &str, by: char) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let parts = text.split(move |c| {
        is_quoted ^= c == '"';
        c == by && !is_quoted
    });
    parts.map(str::trim)
}

/// A parameter of an element of `Forwarded`, without quotes.
fn parameter<'h>(element: &'h str, name: &str) -> Option<&'h str> {
    let mut pairs = split_unquoted(element, ';').filter_map(|pair| pair.split_once('='));
    pairs.find_map(|(key, value)| key.trim().eq_ignore_ascii_case(name).then(|| value.trim().trim_matches('"')))
}

/// Parses an IP address with an optional port. IPv6 may be in brackets.
fn address(text: &str) -> Option<IpAddr> {
    let text = text.trim().trim_matches('"');
    let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    let address = bare.parse().ok().or_else(|| text.parse::<SocketAddr>().ok().map(|address| address.ip()));
    address.map(|address: IpAddr| address.to_canonical())
}

/// Whether `host` is a name or IP address, with an optional port, that is safe to embed in a URL, header or JSON
/// string.
pub fn is_plain_host(host: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
    let authority = (host.len() <= HOST_LEN_MAX && host.bytes().all(plain)).then(|| host.parse::<Authority>().ok());
    authority.flatten().is_some_and(|authority| !authority.host().is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROXY: &str = "10.0.0.1";

    /// Returns the resolved address, scheme and host of a request from `from`.
    fn resolved(from: &str, headers: &[(&'static str, &str)]) -> (String, Scheme, String) {
        let trusted = TrustedProxies::parse(["10.0.0.0/24", "fd00::1"]).unwrap();
        let proxies = Proxies::new(&Settings { trusted, ..Settings::default() });
        let mut request = Request::new(());
        request.headers_mut().insert(header::HOST, HeaderValue::from_static("own:7400"));
        for (name, value) in headers {
            request.headers_mut().append(*name, value.parse().unwrap());
        }
        proxies.resolve(ClientIp(from.parse().unwrap()), Scheme::Http, &mut request);
        assert!(request.headers().len() == 1, "{:?}", request.headers());
        let host = request.headers()[header::HOST].to_str().unwrap().to_owned();
        let extensions = request.extensions();
        (extensions.get::<ClientIp>().unwrap().0.to_string(), Scheme::of(extensions), host)
    }

    fn resolved_address(headers: &[(&'static str, &str)]) -> String {
        resolved(PROXY, headers).0
    }

    #[test]
    fn a_trusted_proxy_sets_address_scheme_and_host() {
        let headers = [
            ("x-forwarded-for", "192.0.2.7"),
            ("x-forwarded-proto", "https"),
            ("x-forwarded-host", "slides.example:8443"),
        ];
        let expected = ("192.0.2.7".to_owned(), Scheme::Https, "slides.example:8443".to_owned());
        assert_eq!(resolved(PROXY, &headers), expected);
        let forwarded = [("forwarded", "for=192.0.2.7;proto=https;host=\"slides.example:8443\"")];
        assert_eq!(resolved(PROXY, &forwarded), expected);
        let with_port = [headers[1], ("x-forwarded-host", "slides.example"), ("x-forwarded-port", "8443")];
        assert_eq!(resolved(PROXY, &with_port).2, "slides.example:8443");
        let default_port = [headers[1], ("x-forwarded-host", "slides.example"), ("x-forwarded-port", "443")];
        assert_eq!(resolved(PROXY, &default_port).2, "slides.example");
    }

    #[test]
    fn headers_of_others_are_ignored() {
        let headers = [
            ("x-forwarded-for", "192.0.2.7"),
            ("x-forwarded-proto", "https"),
            ("x-forwarded-host", "slides.example"),
            ("forwarded", "for=192.0.2.7;proto=https"),
        ];
        assert_eq!(resolved("192.0.2.1", &headers), ("192.0.2.1".to_owned(), Scheme::Http, "own:7400".to_owned()));
        let mut request = Request::new(());
        request.headers_mut().insert(FORWARDED_PROTO, HeaderValue::from_static("https"));
        Proxies::default().resolve(ClientIp(PROXY.parse().unwrap()), Scheme::Http, &mut request);
        assert!(request.headers().is_empty(), "untrusted forwarding headers are removed");
    }

    #[test]
    fn only_what_trusted_proxies_appended_counts() {
        assert_eq!(
            resolved_address(&[("x-forwarded-for", "1.1.1.1, 192.0.2.7")]),
            "192.0.2.7",
            "1.1.1.1 was supplied by the client"
        );
        assert_eq!(resolved_address(&[("x-forwarded-for", "1.1.1.1, 192.0.2.7, 10.0.0.9")]), "192.0.2.7");
        assert_eq!(resolved_address(&[("x-forwarded-for", "1.1.1.1"), ("x-forwarded-for", "192.0.2.7")]), "192.0.2.7");
        assert_eq!(resolved_address(&[("forwarded", "for=1.1.1.1, for=\"[2001:db8::7]:4711\"")]), "2001:db8::7");
        assert_eq!(resolved_address(&[("forwarded", "for=1.1.1.1"), ("x-forwarded-for", "192.0.2.7")]), "192.0.2.7");
        // A scheme supplied by the client is to the left of the proxy's.
        assert_eq!(
            resolved(PROXY, &[("x-forwarded-for", "1.1.1.1, 192.0.2.7"), ("x-forwarded-proto", "https, http")]).1,
            Scheme::Http
        );
    }

    #[test]
    fn malformed_values_are_ignored() {
        for text in ["", "unknown", "_hidden", "300.1.1.1", "192.0.2.7, x", "192.0.2.7,", "é"] {
            assert_eq!(resolved_address(&[("x-forwarded-for", text)]), PROXY, "{text}");
        }
        for (text, expected) in
            [("192.0.2.7:4711", "192.0.2.7"), ("[2001:db8::7]", "2001:db8::7"), ("::ffff:192.0.2.7", "192.0.2.7")]
        {
            assert_eq!(resolved_address(&[("x-forwarded-for", text)]), expected);
        }
        for host in ["a/b", "a b", "user@host", "\"", ""] {
            assert_eq!(
                resolved(PROXY, &[("x-forwarded-host", host), ("x-forwarded-proto", "gopher")]).2,
                "own:7400",
                "{host}"
            );
        }
    }

    #[test]
    fn the_public_url_fills_in_missing_headers() {
        let settings = Settings {
            trusted: TrustedProxies::parse([PROXY]).unwrap(),
            public_url: Some("https://slides.example/below".to_owned()),
            ..Settings::default()
        };
        let mut request = Request::new(());
        request.headers_mut().insert(FORWARDED_FOR, HeaderValue::from_static("192.0.2.7"));
        Proxies::new(&settings).resolve(ClientIp(PROXY.parse().unwrap()), Scheme::Http, &mut request);
        assert_eq!(request.headers()[header::HOST], "slides.example");
        assert_eq!(Scheme::of(request.extensions()), Scheme::Https);
    }
}
