//! IIIF addresses that keep their parameters.
//!
//! A viewer appends `/REGION/SIZE/…` to the `id` in `info.json`, and forgets the query that it was given. So an `id` that
//! needs parameters ends in `?token=…&path=`, and what follows is moved into the path when the request arrives. The token
//! stays in the query, which servers and proxies keep out of their logs. The node has exchanged any other token for a ticket.

use crate::{auth::in_query, original_client::relay_base};
use http::{HeaderMap, HeaderName, HeaderValue, Uri};
use microtome_proto::internal::relay::PREFIX;

/// Says that a relayed client has sent a token in the query. Otherwise the one there is the relay's, and the client will go on
/// with its header or cookie.
const ASKED_WITH_TOKEN: HeaderName = HeaderName::from_static("microtome-iiif-token");
/// The parameters that apply to all images of a service.
const KEPT: [&str; 6] = ["token=", "image=", "z=", "t=", "channels=", "icc="];
const PATH: &str = "path=";

/// Whether the response has the address of an image service: `info.json`, and the redirect to it.
pub fn names_service(path: &str) -> bool {
    let Some(rest) = path.strip_prefix("/iiif/") else { return false };
    matches!(rest.splitn(3, '/').nth(2), None | Some("info.json"))
}

/// Tells the node of a relayed request how the client has sent its token.
pub fn pass_on(uri: &Uri, headers: &mut HeaderMap) {
    if in_query(uri).is_some() {
        headers.insert(ASKED_WITH_TOKEN, HeaderValue::from_static("1"));
    }
}

/// Returns the parameters with which the client has asked for a service, as a query with its `?`, or nothing.
pub fn asked_query(uri: &Uri, headers: &HeaderMap) -> String {
    let mut pairs: Vec<_> = uri.query().unwrap_or_default().split('&').collect();
    pairs.retain(|pair| KEPT.iter().any(|name| pair.starts_with(name)));
    if relay_base(headers).is_some() && !headers.contains_key(ASKED_WITH_TOKEN) {
        pairs.retain(|pair| !pair.starts_with("token="));
    }
    let parameters = pairs.join("&");
    if parameters.is_empty() { parameters } else { format!("?{parameters}") }
}

/// Returns the `id` of the service at `url`. `query` is from [`asked_query`].
pub fn service_id(url: &str, query: &str) -> String {
    if query.is_empty() { url.to_owned() } else { format!("{url}{query}&{PATH}") }
}

/// Returns the usual form of an address that was made from such an `id`. `None` for all others.
pub(crate) fn usual_form(uri: &Uri) -> Option<Uri> {
    let service = uri.path();
    if !service.strip_prefix(PREFIX).unwrap_or(service).starts_with("/iiif/") {
        return None;
    }
    // A viewer may append a query of its own.
    let pairs = || uri.query().unwrap_or_default().split(['&', '?']);
    let appended = pairs().find_map(|pair| pair.strip_prefix(PATH))?;
    if !appended.starts_with('/') {
        return None;
    }
    let others: Vec<_> = pairs().filter(|pair| !pair.starts_with(PATH)).collect();
    format!("{service}{appended}?{}", others.join("&")).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::original_client::RELAY;

    fn id_for(uri: &str, headers: &HeaderMap) -> String {
        service_id("/iiif/3/m-1", &asked_query(&uri.parse().unwrap(), headers))
    }

    #[test]
    fn what_a_viewer_appends_to_the_id_becomes_the_path() {
        let id = id_for("/iiif/3/m-1/info.json?z=2&slow=1a&token=a.b.c", &HeaderMap::new());
        let usual = |uri: String| usual_form(&uri.parse().unwrap()).map(|uri| uri.to_string());
        let image = "/0,0,8,8/!4,4/0/default.jpg";
        assert_eq!(usual(format!("{id}{image}")), Some(format!("/iiif/3/m-1{image}?z=2&token=a.b.c")));
        assert_eq!(
            usual(format!("/relay{id}/info.json?x=1")).unwrap(),
            "/relay/iiif/3/m-1/info.json?z=2&token=a.b.c&x=1"
        );
        assert_eq!(usual(id), None);
        assert_eq!(usual("/v1/materials?path=/a".to_owned()), None);
        assert_eq!(id_for("/iiif/3/m-1/info.json?slow=1a", &HeaderMap::new()), "/iiif/3/m-1");
    }

    #[test]
    fn a_relayed_client_gets_the_ticket_only_if_its_own_token_was_in_the_query() {
        let mut headers = HeaderMap::from_iter([(RELAY, HeaderValue::from_static("https://slides.example"))]);
        assert_eq!(id_for("/x?token=short", &headers), "/iiif/3/m-1");
        pass_on(&Uri::from_static("/x?token=own"), &mut headers);
        assert_eq!(id_for("/x?token=short", &headers), "/iiif/3/m-1?token=short&path=");
    }

    #[test]
    fn only_the_description_and_its_redirect_name_the_service() {
        assert!(names_service("/iiif/3/m-1") && names_service("/iiif/2/m-1/info.json"));
        assert!(!names_service("/iiif/3/m-1/full/max/0/default.jpg") && !names_service("/dzi/m-1.dzi"));
    }
}
