//! Decides where a redirect may take credentials: within the origin that they are meant for, and where the cluster says.

use reqwest::{
    Method, StatusCode, Url,
    header::{self, HeaderMap, HeaderName},
};

const REDIRECTS_MAX: usize = 10;
/// The only headers that go on to another origin. Any other may be a credential.
const HARMLESS: [HeaderName; 8] = [
    header::ACCEPT,
    header::ACCEPT_ENCODING,
    header::IF_MATCH,
    header::IF_MODIFIED_SINCE,
    header::IF_NONE_MATCH,
    header::IF_RANGE,
    header::IF_UNMODIFIED_SINCE,
    header::RANGE,
];

/// Whether a server of the cluster has made a response, as opposed to something in front of it.
///
/// Each of its responses exposes headers of ours to browsers. Where a reverse proxy replaces that list, those of a
/// coordinator still have such a header. Faking this gains nothing, since whoever answers has seen the request.
pub fn is_from_cluster(headers: &HeaderMap) -> bool {
    let mut exposed = headers.get_all(header::ACCESS_CONTROL_EXPOSE_HEADERS).iter();
    exposed.any(|list| list.to_str().is_ok_and(|list| list.to_ascii_lowercase().contains("microtome-")))
        || headers.keys().any(|name| name.as_str().starts_with("microtome-"))
}

/// Whether a call to the cluster may follow a redirect, with its token and its body.
///
/// The target alone cannot tell: a client does not know all nodes, and a sign-on proxy may keep the path as they do.
pub fn stays_in_cluster(from: &Url, to: &Url, response_headers: &HeaderMap) -> bool {
    keeps_origin(from, to) || is_from_cluster(response_headers)
}

/// The step from `http` to `https` on the usual ports counts too.
fn keeps_origin(from: &Url, to: &Url) -> bool {
    let is_upgrade = from.scheme() == "http" && to.scheme() == "https" && from.port().is_none() && to.port().is_none();
    from.origin() == to.origin() || (is_upgrade && from.host() == to.host())
}

/// A redirect that is not followed, or that leads to a refusal. It shows only origins, because the rest may be secret.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct RedirectError(String);

/// The way of one request to a server outside the cluster.
#[derive(Debug)]
pub struct Redirects {
    url: Url,
    count: usize,
    /// The origin whose credentials were left behind. They stay behind, even if a redirect leads back.
    left_at: Option<String>,
}

impl Redirects {
    /// Begins at the request's URL.
    pub const fn new(url: Url) -> Self {
        Self { url, count: 0, left_at: None }
    }

    /// Returns where the request goes now.
    pub const fn url(&self) -> &Url {
        &self.url
    }

    /// Takes a response. Returns whether to repeat the request at [`Self::url`], with what is left in `request_headers`.
    ///
    /// # Errors
    /// Fails if the redirect cannot be followed safely, or if its target asks for the credentials that it does not get.
    pub fn advance(
        &mut self,
        method: &Method,
        request_headers: &mut HeaderMap,
        status: StatusCode,
        response_headers: &HeaderMap,
    ) -> Result<bool, RedirectError> {
        let here = self.url.origin().ascii_serialization();
        if let Some(first) = &self.left_at
            && matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
        {
            return Err(RedirectError(format!(
                "{first} redirects to {here}, which answers {status}. Credentials do not follow a redirect to another \
                 server: if they are meant for that one, use its address"
            )));
        }
        let Some(location) = response_headers.get(header::LOCATION) else { return Ok(false) };
        if !matches!(status.as_u16(), 301..=303 | 307 | 308) {
            return Ok(false);
        }
        let Some(target) = self.target_of(location.as_bytes()) else {
            return Err(RedirectError(format!("{here} redirects to something that is no http or https URL")));
        };
        self.count += 1;
        if self.count > REDIRECTS_MAX {
            return Err(RedirectError(format!("{here} still redirects after {REDIRECTS_MAX} redirects")));
        }
        let keeps_origin = keeps_origin(&self.url, &target);
        let is_read = matches!(*method, Method::GET | Method::HEAD);
        let keeps_method = matches!(status, StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
        // A body may hold a password, and a write that became a read would seem to succeed.
        let may_repeat = is_read || (keeps_origin && keeps_method);
        if !may_repeat {
            return Err(RedirectError(format!(
                "{here} answers a {method} request with a redirect to {} ({status}), which is not followed. If that \
                 is the right server, use the address that the redirect names",
                target.origin().ascii_serialization()
            )));
        }
        if !keeps_origin && keep_harmless(request_headers) {
            self.left_at = Some(here);
        }
        self.url = target;
        Ok(true)
    }

    fn target_of(&self, location: &[u8]) -> Option<Url> {
        let mut target = self.url.join(str::from_utf8(location).ok()?).ok()?;
        target.set_username("").ok()?;
        target.set_password(None).ok()?;
        Some(target).filter(|target| matches!(target.scheme(), "http" | "https"))
    }
}

/// Returns whether it has removed a header.
fn keep_harmless(headers: &mut HeaderMap) -> bool {
    let others: Vec<HeaderName> = headers.keys().filter(|name| !HARMLESS.contains(name)).cloned().collect();
    for name in &others {
        headers.remove(name);
    }
    !others.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> Url {
        text.parse().unwrap()
    }

    fn headers(name: &'static str, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(HeaderName::from_static(name), value.parse().unwrap())])
    }

    #[test]
    fn credentials_stay_within_their_origin() {
        for (from, to, are_kept) in [
            ("https://a.invalid/x", "/y", true),
            ("https://a.invalid/x", "https://A.invalid:443/y", true),
            ("http://a.invalid/x", "https://a.invalid/x", true),
            ("http://a.invalid:8080/x", "https://a.invalid/x", false),
            ("http://a.invalid/x", "https://a.invalid:8443/x", false),
            ("http://a.invalid/x", "https://b.invalid/x", false),
            ("https://a.invalid/x", "http://a.invalid/x", false),
            ("https://a.invalid:8443/x", "http://a.invalid:8443/x", false),
            ("https://a.invalid/x", "https://a.invalid:8443/x", false),
            ("https://a.invalid/x", "//cdn.a.invalid/x", false),
            ("https://a.invalid/x", "https://a.invalid@b.invalid/x", false),
        ] {
            let mut sent = headers("x-auth-token", "secret");
            let mut redirects = Redirects::new(url(from));
            let location = headers("location", to);
            assert!(redirects.advance(&Method::GET, &mut sent, StatusCode::FOUND, &location).unwrap());
            assert_eq!(sent.contains_key("x-auth-token"), are_kept, "{from} to {to}");
            assert_eq!(redirects.url().username(), "");
            assert_eq!(stays_in_cluster(&url(from), redirects.url(), &location), are_kept, "{from} to {to}");
        }
    }

    #[test]
    fn only_the_cluster_sends_its_callers_to_another_origin() {
        let coordinator = url("https://s1.invalid:7400/v1/me");
        let other = url("https://s2.invalid:7500/v1/me");
        let stays = |name, value| stays_in_cluster(&coordinator, &other, &headers(name, value));
        assert!(stays("access-control-expose-headers", "etag, Microtome-Tile"));
        assert!(stays("microtome-relay", "/relay"));
        assert!(!stays("access-control-expose-headers", "*"));
        assert!(!stays("server", "nginx"));
    }

    #[test]
    fn a_redirect_to_another_protocol_is_refused() {
        for target in ["file:///slides/a.svs", "ftp://a.invalid/a.svs", "http://"] {
            let mut redirects = Redirects::new(url("https://a.invalid/x"));
            let location = headers("location", target);
            let result = redirects.advance(&Method::GET, &mut HeaderMap::new(), StatusCode::FOUND, &location);
            assert!(result.unwrap_err().to_string().contains("no http or https URL"), "{target}");
        }
    }
}
