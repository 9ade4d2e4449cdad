//! Recognises error responses from a reverse proxy and names the proxy setting that fixes them.

use microtome_outgoing_http::redirects::is_from_cluster;
use microtome_proto::{Code, Problem};
use reqwest::{
    StatusCode,
    header::{CONTENT_DISPOSITION, CONTENT_TYPE, HeaderMap, LOCATION, SERVER},
};

/// Maximum number of characters quoted from the `Server` header.
const NAME_LEN_MAX: usize = 60;

/// Converts a proxy's error response. Returns `None` if the status does not suggest a proxy.
pub(crate) fn to_problem(server: &str, status: StatusCode, headers: &HeaderMap, body: &[u8]) -> Option<Problem> {
    let is_head_too_large = || {
        let body = String::from_utf8_lossy(body);
        matches!(status.as_u16(), 414 | 431) || body.contains("Header Or Cookie Too Large")
    };
    let (code, cause, way_out) = match status.as_u16() {
        413 => (
            Code::TooLarge,
            "does not accept a request body of this size",
            "Raise the proxy's limit (nginx: 'client_max_body_size 0;'); see docs/reference/proxies.md",
        ),
        502..=504 => (
            Code::Unavailable,
            "cannot reach Microtome, or timed out waiting for it",
            "Check that the server behind the proxy is running, and check the proxy's log",
        ),
        400 | 414 | 431 if is_head_too_large() => (
            Code::HeadTooLarge,
            "does not accept request headers of this size (login tokens can be long)",
            "Raise the proxy's limit (nginx: 'large_client_header_buffers 4 64k;'); see docs/reference/proxies.md",
        ),
        _ => return None,
    };
    let detail = format!("{} at {server} {cause}: it returned {}", name(headers), status.as_u16());
    let title = "A proxy in front of the server rejected the request".to_owned();
    Some(Problem { title, way_out: way_out.to_owned(), status: status.as_u16(), ..Problem::new(code, detail) })
}

/// Describes a sign-on page, or a redirect to one. Its status must not be taken for the cluster's.
pub(crate) fn foreign_answer(status: StatusCode, headers: &HeaderMap) -> Option<String> {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().to_ascii_lowercase();
    // It may be a stored HTML file.
    if is_from_cluster(headers) {
        return None;
    }
    if matches!(status.as_u16(), 301..=303) {
        return Some(format!("a redirect to {:.200}", text(LOCATION).split('?').next()?));
    }
    if status.is_success() && text(CONTENT_TYPE).starts_with("text/html") && !headers.contains_key(CONTENT_DISPOSITION)
    {
        return Some("a web page that is not from Microtome, such as a sign-on page".to_owned());
    }
    None
}

/// Returns the proxy's name from the `Server` header.
fn name(headers: &HeaderMap) -> String {
    let name = headers.get(SERVER).and_then(|name| name.to_str().ok()).unwrap_or_default();
    let name: String = name.chars().filter(|c| !c.is_control()).take(NAME_LEN_MAX).collect();
    if name.is_empty() { "the proxy".to_owned() } else { name }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_error_names_the_proxy_and_its_setting() {
        let headers = HeaderMap::from_iter([(SERVER, "nginx/1.22.1".parse().unwrap())]);
        let of = |status: u16, body: &str| {
            to_problem("https://slides.example", StatusCode::from_u16(status).unwrap(), &headers, body.as_bytes())
        };
        let large = of(413, "<html>").unwrap();
        assert!(large.detail.contains("nginx/1.22.1 at https://slides.example"), "{large:?}");
        assert!(large.way_out.contains("client_max_body_size") && large.code == Code::TooLarge, "{large:?}");
        assert_eq!(of(400, "Request Header Or Cookie Too Large").unwrap().code, Code::HeadTooLarge);
        assert_eq!(of(502, "").unwrap().code, Code::Unavailable);
        assert!(of(400, "Bad Request").is_none() && of(404, "").is_none());
    }
}
