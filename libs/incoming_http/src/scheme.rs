//! The scheme of a request. URLs in the response must not downgrade it.

use axum::{
    extract::FromRequestParts,
    http::{Extensions, request::Parts},
};
use microtome_proto::tls::to_https;
use std::{borrow::Cow, convert::Infallible};

/// Request extension that records whether the client used TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Scheme {
    /// Unencrypted.
    #[default]
    Http,
    /// Over TLS.
    Https,
}

impl Scheme {
    /// Reads the scheme from a request's extensions.
    pub fn of(extensions: &Extensions) -> Self {
        extensions.get().copied().unwrap_or_default()
    }

    /// Returns the URL scheme.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Https => "https",
        }
    }

    /// Converts the URL of a cluster server to `https` if the client used TLS.
    pub fn address(self, url: &str) -> Cow<'_, str> {
        match self {
            Self::Http => Cow::Borrowed(url),
            Self::Https => to_https(url),
        }
    }
}

impl<S: Sync> FromRequestParts<S> for Scheme {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Infallible> {
        Ok(Self::of(&parts.extensions))
    }
}
