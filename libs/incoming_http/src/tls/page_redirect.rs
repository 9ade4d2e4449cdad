//! Sends a browser to the web page's `https` address, before anybody can type a password into it.
//!
//! Behind a proxy or a tunnel, the browser may use TLS already, and a redirect would lead nowhere or in a circle.

use super::Tls;
use crate::{
    ClientIp, Scheme,
    forwarded_headers::{SeemsProxied, is_plain_host},
};
use axum::{
    extract::{Request, State},
    http::{header, uri::Authority},
    middleware::Next,
    response::{IntoResponse as _, Redirect, Response},
};
use microtome_proto::{
    Code, Problem,
    tls::{is_loopback, to_https},
};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

/// Middleware for the web page's routes.
pub async fn redirect_page(State(tls): State<Tls>, request: Request, next: Next) -> Response {
    if tls.acceptor.is_none() || unencrypted_browser(&request).is_none_or(is_this_machine) {
        return next.run(request).await;
    }
    let Some(host) = host(&request) else {
        return Problem::new(Code::BadRequest, "the request names no host: open the page's https:// address")
            .into_response();
    };
    let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
    // Browsers would keep a permanent redirect after the server has been set up anew.
    Redirect::temporary(&to_https(&format!("http://{host}{path}"))).into_response()
}

/// Returns the browser's address, if the request comes straight from there without TLS.
fn unencrypted_browser(request: &Request) -> Option<IpAddr> {
    let extensions = request.extensions();
    if Scheme::of(extensions) == Scheme::Https || extensions.get::<SeemsProxied>().is_some() {
        return None;
    }
    // Browsers send the first only to `https` addresses and to loopback. The second is a proxy's.
    if request.headers().contains_key("sec-fetch-mode") || request.headers().contains_key(header::VIA) {
        return None;
    }
    // A tunnel, or a container's published port.
    if host(request).is_some_and(|host| is_loopback(host.as_str())) {
        return None;
    }
    Some(extensions.get::<ClientIp>()?.0.to_canonical())
}

fn host(request: &Request) -> Option<Authority> {
    let host = request.headers().get(header::HOST)?.to_str().ok()?;
    if is_plain_host(host) { host.parse().ok() } else { None }
}

/// The route to one of the machine's own addresses begins at that address. Connecting a UDP socket sends nothing.
fn is_this_machine(peer: IpAddr) -> bool {
    if peer.is_loopback() {
        return true;
    }
    let any: IpAddr = if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let Ok(socket) = UdpSocket::bind((any, 0)) else { return false };
    socket.connect((peer, 1)).is_ok() && socket.local_addr().is_ok_and(|own| own.ip() == peer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Proxies;
    use axum::body::Body;
    use microtome_proto::proxy::{Settings, TrustedProxies};

    const DESK: &str = "198.51.100.7";
    const PROXY: &str = "198.51.100.5";

    fn is_redirected(peer: &str, scheme: Scheme, headers: &[(&'static str, &str)]) -> bool {
        let mut request = Request::builder().header("host", "s1:7400").body(Body::empty()).unwrap();
        for (name, value) in headers {
            request.headers_mut().insert(*name, value.parse().unwrap());
        }
        let settings = Settings { trusted: TrustedProxies::parse([PROXY]).unwrap(), ..Settings::default() };
        Proxies::new(&settings).resolve(ClientIp(peer.parse().unwrap()), scheme, &mut request);
        unencrypted_browser(&request).is_some()
    }

    #[test]
    fn only_a_plain_request_from_another_machine_is_redirected() {
        assert!(is_redirected(DESK, Scheme::Http, &[]));
        assert!(!is_redirected(DESK, Scheme::Https, &[]));
        for own in ["127.0.0.7", "::1"] {
            assert!(is_this_machine(own.parse().unwrap()), "{own}");
        }
    }

    #[test]
    fn a_request_through_a_proxy_or_a_tunnel_is_not_redirected() {
        assert!(!is_redirected(PROXY, Scheme::Http, &[]));
        for header in [
            ("x-forwarded-for", "192.0.2.1"),
            ("forwarded", "proto=https"),
            ("via", "1.1 proxy"),
            ("sec-fetch-mode", "navigate"),
            ("host", "localhost:7400"),
            ("host", "[::1]:7400"),
        ] {
            assert!(!is_redirected(DESK, Scheme::Http, &[header]), "{header:?}");
        }
    }
}
