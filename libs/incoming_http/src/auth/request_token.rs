//! Extracts a request's token from `Authorization`, `?token=…` or the cookie `microtome_token`.
//!
//! Query tokens are for images and links, which cannot set a header. To keep them secret, errors, logs and metrics
//! contain only the path, never the query. Redirects keep the query, but [no token beside a ticket](crate::account_token).

use axum::http::{HeaderMap, HeaderValue, Method, Uri, header};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use microtome_proto::tus;
use std::borrow::Cow;

const COOKIE: &str = "microtome_token";

/// Returns the token from the header, the query or the cookie, in that order.
pub(super) fn token<'a>(method: &Method, uri: &'a Uri, headers: &'a HeaderMap) -> Option<Cow<'a, str>> {
    let found = authorization(headers, "bearer").or_else(|| in_query(uri)).or_else(|| cookie(method, headers));
    found.map(Cow::from).or_else(|| tes_password(uri, headers).map(Cow::from)).filter(|token| !token.is_empty())
}

fn authorization<'a>(headers: &'a HeaderMap, scheme: &str) -> Option<&'a str> {
    let (sent, credentials) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    sent.eq_ignore_ascii_case(scheme).then_some(credentials.trim())
}

/// Some workflow engines can send a token only as the password in a URL. No response asks for a password, so browsers
/// never store one.
fn tes_password(uri: &Uri, headers: &HeaderMap) -> Option<String> {
    let encoded = authorization(headers, "basic").filter(|_| uri.path().starts_with("/ga4gh/tes/"))?;
    let credentials = String::from_utf8(BASE64_STANDARD.decode(encoded).ok()?).ok()?;
    Some(credentials.split_once(':')?.1.to_owned())
}

pub(crate) fn in_query(uri: &Uri) -> Option<&str> {
    uri.query()?.split('&').find_map(|pair| pair.strip_prefix("token="))
}

/// Returns the method from a POST's `X-HTTP-Method-Override`, which tus defines for restrictive networks.
pub(super) fn method_override(method: &Method, headers: &HeaderMap) -> Option<Method> {
    let other = headers.get(tus::METHOD_OVERRIDE).filter(|_| *method == Method::POST)?;
    Method::from_bytes(&other.as_bytes().to_ascii_uppercase()).ok()
}

/// Accepts the cookie only for reads, because browsers also attach it to cross-site requests.
fn cookie<'a>(method: &Method, headers: &'a HeaderMap) -> Option<&'a str> {
    if !matches!(*method, Method::GET | Method::HEAD) {
        return None;
    }
    in_cookie(headers)
}

/// Returns the value of a `Cookie` header that has only the token.
pub(crate) fn token_cookie(headers: &HeaderMap) -> Option<HeaderValue> {
    format!("{COOKIE}={}", in_cookie(headers)?).try_into().ok()
}

fn in_cookie(headers: &HeaderMap) -> Option<&str> {
    let all = headers.get_all(header::COOKIE).into_iter().filter_map(|value| value.to_str().ok());
    let mut pairs = all.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find_map(|(name, value)| (name == COOKIE).then(|| value.trim_matches('"')))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderName;

    fn found(method: &Method, uri: &'static str, pairs: &[(HeaderName, &'static str)]) -> Option<String> {
        let pairs = pairs.iter().map(|(name, value)| (name.clone(), HeaderValue::from_static(value)));
        token(method, &Uri::from_static(uri), &HeaderMap::from_iter(pairs)).map(Cow::into_owned)
    }

    #[test]
    fn a_token_is_taken_from_header_query_and_cookie_in_this_order() {
        let (authorization, cookie) = (header::AUTHORIZATION, header::COOKIE);
        let all = [(authorization.clone(), "bEARER a.b.c"), (cookie.clone(), "microtome_token=g.h.i")];
        assert_eq!(found(&Method::GET, "/x?token=d.e.f", &all).as_deref(), Some("a.b.c"));
        assert_eq!(found(&Method::GET, "/x?a=b&token=d.e.f&c", &all[1..]).as_deref(), Some("d.e.f"));
        assert_eq!(found(&Method::GET, "/x", &all[1..]).as_deref(), Some("g.h.i"));
        let among = [(cookie, "other=1; microtome_token=\"g.h.i\"; microtome_token2=x")];
        assert_eq!(found(&Method::HEAD, "/x", &among).as_deref(), Some("g.h.i"));
        assert_eq!(found(&Method::GET, "/x?token=&mytoken=x", &[(authorization, "Basic eDp5")]), None);
    }

    #[test]
    fn only_the_tes_api_takes_a_token_as_password() {
        let basic = [(header::AUTHORIZATION, "Basic eDp5")];
        assert_eq!(found(&Method::POST, "/ga4gh/tes/v1/tasks", &basic).as_deref(), Some("y"));
        assert_eq!(found(&Method::POST, "/v1/runs", &basic), None);
    }

    #[test]
    fn only_a_post_can_override_its_method() {
        let named = |name: &'static str| {
            HeaderMap::from_iter([(HeaderName::from_static(tus::METHOD_OVERRIDE), HeaderValue::from_static(name))])
        };
        assert_eq!(method_override(&Method::POST, &named("delete")), Some(Method::DELETE));
        assert_eq!(method_override(&Method::GET, &named("DELETE")), None);
        assert_eq!(method_override(&Method::POST, &HeaderMap::new()), None);
    }

    /// Any page can have a browser send a form to another site, cookies and all.
    #[test]
    fn a_cookie_is_ignored_for_writes() {
        for method in [Method::POST, Method::PUT, Method::PATCH, Method::DELETE] {
            assert_eq!(found(&method, "/x", &[(header::COOKIE, "microtome_token=g.h.i")]), None, "{method}");
        }
    }
}
