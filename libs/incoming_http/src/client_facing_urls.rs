//! Translates internal server URLs into URLs that a client can use.
//!
//! Behind a reverse proxy, clients need a server's `public_url`. Clients that connected over TLS need `https` URLs,
//! because browsers and tus clients do not upgrade them. Everything inside the cluster uses `url`; only `Location`
//! headers and URLs in JSON responses are translated. A node's public URL is one of its labels, so every coordinator
//! finds it in the cluster state. Servers that act as clients opt out with the header
//! [`ADDRESSES`](microtome_proto::proxy::ADDRESSES).

use crate::Scheme;
use axum::{
    extract::FromRequestParts,
    http::{HeaderValue, StatusCode, header, request::Parts},
    response::Response,
};
use std::{borrow::Cow, collections::BTreeMap, convert::Infallible, sync::Arc};

/// Request extension that maps internal URLs to the client's.
#[derive(Debug, Clone, Default)]
pub struct ClientAddresses {
    /// The client's scheme.
    pub scheme: Scheme,
    /// Public base URLs of the servers that have one, keyed by internal URL.
    pub public: Arc<BTreeMap<String, String>>,
    /// The internal base URL of the server that the client contacted, and the URL that the client used.
    pub contacted: Option<(String, String)>,
    /// The base URL that stands for all servers, if the client is relayed.
    pub relay: Option<String>,
}

impl ClientAddresses {
    /// Translates the URL of a cluster server. Paths are returned unchanged.
    pub fn address<'u>(&self, url: &'u str) -> Cow<'u, str> {
        let host = url.find("://").map_or(0, |at| at + 3);
        let (base, rest) = url.split_at(url[host..].find(['/', '?', '#']).map_or(url.len(), |at| host + at));
        if let Some(relay) = &self.relay
            && host > 0
        {
            return Cow::Owned(format!("{relay}{rest}"));
        }
        let contacted = self.contacted.as_ref().filter(|(own, _)| own == base).map(|(_, public)| public);
        match contacted.or_else(|| self.public.get(base)) {
            Some(public) => Cow::Owned(format!("{public}{rest}")),
            None => self.scheme.address(url),
        }
    }

    /// Translates the `Location` header of a response.
    pub fn rewrite_location(&self, mut response: Response) -> Response {
        // The relay follows it, at the server's own address.
        if self.relay.is_some() && response.status() == StatusCode::TEMPORARY_REDIRECT {
            return response;
        }
        let location = response.headers().get(header::LOCATION).and_then(|location| location.to_str().ok());
        let location =
            location.map(|location| self.address(location)).and_then(|location| HeaderValue::try_from(&*location).ok());
        if let Some(location) = location {
            response.headers_mut().insert(header::LOCATION, location);
        }
        response
    }
}

impl<S: Sync> FromRequestParts<S> for ClientAddresses {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Infallible> {
        let found = parts.extensions.get::<Self>().cloned();
        Ok(found.unwrap_or_else(|| Self { scheme: Scheme::of(&parts.extensions), ..Self::default() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn internal_urls_are_translated_for_the_client() {
        let public =
            [("http://10.0.0.2:7500", "https://node-1.example"), ("http://10.0.0.1:7400", "https://slides.example")];
        let public = Arc::new(public.map(|(own, public)| (own.to_owned(), public.to_owned())).into());
        let contacted = Some(("http://10.0.0.1:7400".to_owned(), "https://slides.example:8443".to_owned()));
        let addresses = ClientAddresses { scheme: Scheme::Https, public, contacted, relay: None };
        for (url, expected) in [
            ("http://10.0.0.2:7500/v1/uploads/m-1?a=b", "https://node-1.example/v1/uploads/m-1?a=b"),
            ("http://10.0.0.2:7500", "https://node-1.example"),
            ("http://10.0.0.1:7400/x", "https://slides.example:8443/x"),
            ("http://10.0.0.2:75001/x", "https://10.0.0.2:75001/x"),
            ("/v1/materials/m-1", "/v1/materials/m-1"),
            ("", ""),
        ] {
            assert_eq!(addresses.address(url), expected);
        }
    }
}
