//! Checks an upload by posting its metadata and a download URL to a service. 2xx accepts the file, 403 and 422 reject
//! it, and any other status is inconclusive.

use super::{CheckSubject, CheckUnavailable, CheckVerdict, reason};
use http::StatusCode;
use microtome_incoming_http::external_requests;
use serde_json::Value;
use std::time::Duration;

/// Calls the service at `url`.
///
/// # Errors
/// Fails if the service is unreachable, times out or returns an inconclusive status.
pub(super) async fn call(
    url: &str,
    subject: &CheckSubject,
    timeout: Duration,
) -> Result<CheckVerdict, CheckUnavailable> {
    let body = serde_json::to_vec(subject).map_err(|error| CheckUnavailable(error.to_string()))?;
    let (status, response) = external_requests::post_json(url, body, timeout).await.map_err(CheckUnavailable)?;
    let reason = || match reason(&extract_reason(&response)) {
        empty if empty.is_empty() => format!("the check service returned {status}"),
        reason => reason,
    };
    match status {
        accepted if accepted.is_success() => Ok(CheckVerdict::Accepted),
        StatusCode::FORBIDDEN | StatusCode::UNPROCESSABLE_ENTITY => Ok(CheckVerdict::Rejected(reason())),
        other => Err(CheckUnavailable(format!("the check service returned {other}"))),
    }
}

/// Extracts the reason from a problem document, or returns the body as text.
fn extract_reason(response: &[u8]) -> String {
    let json = serde_json::from_slice::<Value>(response).ok();
    let field = |name| json.as_ref()?.get(name)?.as_str().map(str::to_owned);
    let text = || String::from_utf8_lossy(response).into_owned();
    field("detail").or_else(|| field("reason")).or_else(|| field("title")).unwrap_or_else(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_read_from_a_problem_or_from_plain_text() {
        assert_eq!(extract_reason(br#"{"title":"Infected","detail":"Eicar"}"#), "Eicar");
        assert_eq!(extract_reason(br#"{"reason":"Eicar"}"#), "Eicar");
        assert_eq!(extract_reason(b"Eicar"), "Eicar");
    }
}
