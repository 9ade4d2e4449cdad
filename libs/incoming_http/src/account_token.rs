//! Keeps every token but a ticket out of the addresses that a server hands out.
//!
//! A redirect repeats the query, and its target ends up in histories, in other servers' logs and in copied links.

use crate::{Auth, auth::in_query};
use axum::response::Response;
use http::{HeaderValue, Uri, header};
use microtome_proto::token::Ticket;

/// The address of a request, which may have a token in its query.
pub struct AskedAddress(Option<Uri>);

impl AskedAddress {
    /// Without logins, a token gives nothing.
    pub fn of(auth: &Auth, uri: &Uri) -> Self {
        if auth.is_on() && in_query(uri).is_some() { Self(Some(uri.clone())) } else { Self(None) }
    }

    /// Returns the token in the query, unless it is a ticket.
    pub fn account_token(&self) -> Option<&str> {
        in_query(self.0.as_ref()?).filter(|token| !token.is_empty() && !Ticket::is_claimed_by(token))
    }

    /// Takes that token out of the response's `Location`.
    pub fn withhold_account_token(&self, response: &mut Response) {
        if let Some(location) = response.headers().get(header::LOCATION).and_then(|location| location.to_str().ok())
            && let Some(token) = self.account_token()
            && let Ok(location) = HeaderValue::try_from(without_token(location, token))
        {
            response.headers_mut().insert(header::LOCATION, location);
        }
    }
}

fn without_token(url: &str, token: &str) -> String {
    let (address, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
    let Some((path, query)) = address.split_once('?') else { return url.to_owned() };
    let others: Vec<_> = query.split('&').filter(|pair| pair.strip_prefix("token=") != Some(token)).collect();
    if others.is_empty() { format!("{path}{fragment}") } else { format!("{path}?{}{fragment}", others.join("&")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_callers_own_token_leaves_an_address() {
        for (url, expected) in [
            ("https://c1/view/m-1?token=own#", "https://c1/view/m-1#"),
            ("/v1/uploads/m-1?a=1&token=own&b=2", "/v1/uploads/m-1?a=1&b=2"),
            ("/v1/uploads/m-1?token=ticket&token=own", "/v1/uploads/m-1?token=ticket"),
            ("/v1/materials/m-1", "/v1/materials/m-1"),
        ] {
            assert_eq!(without_token(url, "own"), expected);
        }
    }
}
