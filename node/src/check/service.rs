//! Checks an upload by posting its metadata and a download URL to a service. 2xx accepts the file, 403 and 422 reject
//! it, and any other status is inconclusive.

use super::{Subject, Untold, Verdict, reason};
use http::StatusCode;
use microtome_server::outside;
use serde_json::Value;
use std::time::Duration;

/// Calls the service at `url`.
///
/// # Errors
/// Fails if the service is unreachable, times out or returns an inconclusive status.
pub(super) async fn ask(url: &str, subject: &Subject, within: Duration) -> Result<Verdict, Untold> {
    let body = serde_json::to_vec(subject).map_err(|error| Untold(error.to_string()))?;
    let (status, said) = outside::post_json(url, body, within).await.map_err(Untold)?;
    let why = || match reason(&told(&said)) {
        empty if empty.is_empty() => format!("the check service returned {status}"),
        reason => reason,
    };
    match status {
        accepted if accepted.is_success() => Ok(Verdict::Accepted),
        StatusCode::FORBIDDEN | StatusCode::UNPROCESSABLE_ENTITY => Ok(Verdict::Refused(why())),
        other => Err(Untold(format!("the check service returned {other}"))),
    }
}

/// Extracts the reason from a problem document, or returns the body as text.
fn told(said: &[u8]) -> String {
    let json = serde_json::from_slice::<Value>(said).ok();
    let field = |name| json.as_ref()?.get(name)?.as_str().map(str::to_owned);
    let text = || String::from_utf8_lossy(said).into_owned();
    field("detail").or_else(|| field("reason")).or_else(|| field("title")).unwrap_or_else(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_read_from_a_problem_or_from_plain_text() {
        assert_eq!(told(br#"{"title":"Infected","detail":"Eicar"}"#), "Eicar");
        assert_eq!(told(br#"{"reason":"Eicar"}"#), "Eicar");
        assert_eq!(told(b"Eicar"), "Eicar");
    }
}
