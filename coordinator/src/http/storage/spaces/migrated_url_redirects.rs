//! Redirects the URLs that files had in a previous system to their space, so that existing links keep working.

use crate::{
    core::data::{records::spaces::FormerAddresses, state::reader::TableReader as _},
    http::{App, validate::bad_request},
};
use axum::{
    http::{Method, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::routes::not_found;
use microtome_proto::{
    Code, Problem,
    limits::{FORMER_ADDRESS_LEN_MAX, FORMER_ADDRESSES_MAX},
    text::percent_encoded,
};
use std::sync::Arc;

/// Fallback handler. Redirects a legacy URL and returns 404 for anything else.
pub(crate) async fn redirect(app: Arc<App>, method: Method, uri: Uri) -> Response {
    let reads = matches!(method, Method::GET | Method::HEAD);
    match app.resolve_legacy_url(&uri) {
        Ok(Some(address)) if reads => (StatusCode::TEMPORARY_REDIRECT, [(header::LOCATION, address)]).into_response(),
        Ok(_) => not_found(uri).await.into_response(),
        Err(problem) => problem.into_response(),
    }
}

impl App {
    fn resolve_legacy_url(&self, uri: &Uri) -> Result<Option<String>, Problem> {
        let path = uri.path();
        if path.len() > FORMER_ADDRESS_LEN_MAX + 3 * microtome_proto::limits::FILE_KEY_LEN_MAX {
            return Ok(None);
        }
        // The longest prefix wins.
        let folder = format!("{path}/");
        let ends = folder.match_indices('/').map(|(at, _)| at + 1).take_while(|end| *end <= FORMER_ADDRESS_LEN_MAX + 1);
        let ends: Vec<_> = ends.collect();
        self.read_state(|view| {
            for end in ends.into_iter().rev() {
                let address = &folder[..end];
                let key = path.get(end..).unwrap_or_default();
                if let Some(space) = view.get_record::<FormerAddresses>(&address.to_owned())? {
                    if key.is_empty() {
                        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
                        return Ok(Some(format!("/swift/v1/{}{query}", percent_encoded(&space))));
                    }
                    let query = query_for_file(uri);
                    return Ok(Some(format!("/v1/spaces/{}/files/{key}{query}", percent_encoded(&space))));
                }
            }
            Ok(None)
        })
    }
}

/// Old links have parameters of the previous system, such as its signature, which a file's address would refuse.
fn query_for_file(uri: &Uri) -> String {
    let is_known = |pair: &&str| matches!(pair.split('=').next(), Some("token" | "download"));
    let pairs: Vec<_> = uri.query().unwrap_or_default().split('&').filter(is_known).collect();
    if pairs.is_empty() { String::new() } else { format!("?{}", pairs.join("&")) }
}

/// Validates path prefixes and ensures that each ends with a slash.
pub(crate) fn check(addresses: &mut Vec<String>) -> Result<(), Problem> {
    for address in addresses.iter_mut() {
        let is_short = address.len() <= FORMER_ADDRESS_LEN_MAX;
        if !address.ends_with('/') {
            address.push('/');
        }
        let is_path = address.starts_with('/') && address.len() > 1 && !address.contains("//");
        let is_plain = address.bytes().all(|byte| byte.is_ascii_graphic() && !b"?#".contains(&byte));
        if !is_path || !is_plain || !is_short {
            let detail = format!("former_addresses: '{}' is not a path prefix", address.escape_debug());
            return Err(bad_request(format!("{detail}: write it as it appears in URLs, e.g. '/v1/AUTH_lab/reports/'")));
        }
    }
    addresses.sort_unstable();
    addresses.dedup();
    if addresses.len() <= FORMER_ADDRESSES_MAX {
        Ok(())
    } else {
        Err(Problem::new(Code::TooLarge, format!("a space has at most {FORMER_ADDRESSES_MAX} former addresses")))
    }
}

/// Returns the path of the web page that lists a space's files under `prefix`.
pub(crate) fn page_of(space: &str, prefix: &str) -> String {
    let prefix: Vec<_> = prefix.split('/').map(percent_encoded).collect();
    format!("/spaces/{}/{}", percent_encoded(space), prefix.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_link_loses_the_parameters_of_the_previous_system() {
        let kept = |uri| query_for_file(&Uri::from_static(uri));
        assert_eq!(kept("/P/a.pdf?temp_url_sig=da39&download&v=3&token=a.b"), "?download&token=a.b");
        assert_eq!(kept("/P/a.pdf?v=3"), "");
    }

    #[test]
    fn prefixes_are_validated_and_get_a_trailing_slash() {
        let mut addresses = vec!["/v1/AUTH_lab/reports".to_owned(), "/P/".to_owned(), "/P".to_owned()];
        check(&mut addresses).unwrap();
        assert_eq!(addresses, ["/P/", "/v1/AUTH_lab/reports/"]);
        for address in ["", "/", "P/", "https://store.example/P/", "/a//b", "/a b", "/a?b", "/\u{e4}"] {
            assert!(check(&mut vec![address.to_owned()]).is_err(), "{address}");
        }
        assert_eq!(page_of("lab/1", "260101 M/x/"), "/spaces/lab%2F1/260101%20M/x/");
    }
}
