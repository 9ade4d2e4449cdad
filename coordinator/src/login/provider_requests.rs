//! Requests to an identity provider, and the ways in which they fail.

use microtome_incoming_http::external_requests::{self, Payload};
use microtome_proto::{Code, Problem, token::KeysAt};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{fmt::Display, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(5);
/// The answer to a renewal may hold the only refresh token that is still valid.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
pub(crate) enum ProviderError {
    /// It is down, or refuses the cluster.
    #[error("{0}")]
    Failing(String),
    /// It has logged somebody in, but its answer cannot be accepted.
    #[error("{0}")]
    Unfit(String),
    /// This one login is not valid, which anybody can bring about.
    #[error("{0}")]
    Refused(String),
    #[error("ask less often")]
    SlowDown,
}

pub(super) fn failing(reason: impl Display) -> ProviderError {
    ProviderError::Failing(reason.to_string())
}

pub(super) fn unfit(reason: impl Display) -> ProviderError {
    ProviderError::Unfit(reason.to_string())
}

impl From<ProviderError> for Problem {
    fn from(error: ProviderError) -> Self {
        match error {
            ProviderError::Failing(reason) => Self {
                title: "The identity provider fails".to_owned(),
                way_out: "Try again later, or tell an administrator.".to_owned(),
                ..Self::new(Code::Unavailable, format!("the identity provider cannot be used now: {reason}"))
            },
            ProviderError::Unfit(reason) | ProviderError::Refused(reason) => {
                Self::new(Code::Unauthorized, format!("the login at the identity provider was not accepted: {reason}"))
            }
            ProviderError::SlowDown => Self::new(Code::TooManyRequests, error.to_string()),
        }
    }
}

/// An answer with a status of 400 or more, but below 500.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub(crate) struct Refusal {
    /// OAuth's code, or empty.
    pub(super) code: String,
    text: String,
}

impl Refusal {
    /// Whether it is about the cluster's credentials, and not about a person.
    pub(super) fn is_of_client(&self) -> bool {
        matches!(self.code.as_str(), "invalid_client" | "unauthorized_client" | "deleted_client" | "disabled_client")
    }
}

pub(super) type Answer<T> = Result<Result<T, Refusal>, ProviderError>;

pub(super) async fn call<T: DeserializeOwned>(url: &str, payload: Payload<'_>) -> Answer<T> {
    call_within(TIMEOUT, url, payload).await
}

async fn call_within<T: DeserializeOwned>(timeout: Duration, url: &str, payload: Payload<'_>) -> Answer<T> {
    KeysAt::url(url).map_err(|_| failing(format_args!("{url} is not HTTPS")))?;
    let (status, body) = external_requests::request(url, payload, timeout).await.map_err(failing)?;
    if status.is_success() {
        return serde_json::from_slice(&body).map(Ok).map_err(|error| failing(format_args!("{url}: {error}")));
    }
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    // The second names are Okta's, for a client that it does not know.
    let code = body["error"].as_str().or(body["errorCode"].as_str()).unwrap_or_default().to_owned();
    let description = body["error_description"].as_str().or(body["errorSummary"].as_str());
    let mut text = if code.is_empty() { format!("{url}: {status}") } else { format!("{code:.60}") };
    text.extend(description.map(|description| format!(" ({description:.400})")));
    if status.is_client_error() && status != 429 { Ok(Err(Refusal { code, text })) } else { Err(failing(text)) }
}

/// Where a request has the client's id and secret. Providers list the ways that they know, but not which one a client must use.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Credentials {
    /// Okta takes nothing beside it.
    Header,
    Form,
    /// Some need the id in the form of the device flow.
    HeaderAndIdInForm,
    /// Entra ID takes a login from the terminal for that of a public client.
    IdInForm,
}

/// Tries each way until the provider takes the credentials. If it takes none, returns the first refusal.
pub(super) async fn post<T: DeserializeOwned>(
    url: &str,
    fields: &[(&str, &str)],
    [id, secret]: [&str; 2],
    ways: &[Credentials],
) -> Answer<T> {
    let timeout = if fields.contains(&("grant_type", "refresh_token")) { RENEWAL_TIMEOUT } else { TIMEOUT };
    let mut first = None;
    for way in ways {
        let mut fields = fields.to_vec();
        let mut basic = None;
        if *way != Credentials::Header {
            fields.push(("client_id", id));
        }
        match way {
            Credentials::Form => fields.push(("client_secret", secret)),
            Credentials::IdInForm => {}
            // RFC 6749, 2.3.1 encodes both once more.
            _ => basic = Some([id, secret].map(|text| form_urlencoded::byte_serialize(text.as_bytes()).collect())),
        }
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        match call_within(timeout, url, Payload::Form { body, basic }).await? {
            Err(refusal) if refusal.is_of_client() || matches!(refusal.code.as_str(), "invalid_request" | "") => {
                first = first.or(Some(refusal));
            }
            answer => return Ok(answer),
        }
    }
    first.map(Err).ok_or_else(|| failing("it takes no client secret"))
}
