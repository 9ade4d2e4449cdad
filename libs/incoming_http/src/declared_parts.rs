//! Refuses a request with a part that its route would drop: an unknown or repeated parameter, or a body where none is
//! taken.

use crate::extract::read_body;
use axum::{
    body::{Body, HttpBody as _},
    extract::{Query, Request, State},
    http::{Method, Uri, header},
    middleware::Next,
    response::Response,
};
use microtome_proto::{Code, Problem, text::find_nearest};
use serde_json::{Map, Value};
use std::sync::Arc;

/// Any request may have a credential, and the `_` by which jQuery and its like get past caches.
const ON_ANY_REQUEST: [&str; 2] = ["token", "_"];
/// Any read may have the `limit` that clients send to every list, and the marks of the nodes that have sent it on.
const ON_ANY_READ: [&str; 3] = ["limit", "slow", "failed"];
/// Names that different routes have for the same purpose.
const SYNONYMS: [&[&str]; 2] = [&["filter", "where"], &["cursor", "after", "position"]];
/// A longer name is cut off in a message.
const SHOWN_LEN_MAX: usize = 64;

/// The parameters and the body that a route reads.
pub struct DeclaredParts {
    pub parameters: Vec<String>,
    /// Those of the parameters that are lists.
    pub repeatable: Vec<String>,
    pub body: DeclaredBody,
}

pub enum DeclaredBody {
    None,
    /// The function returns the names of its fields. It is called only for a refusal.
    Json(Box<dyn Fn() -> Vec<String> + Send + Sync>),
    /// Plain bytes, with any method that has a body.
    Bytes,
    /// Plain bytes that are read only with this media type.
    BytesOfType(&'static str),
}

/// Middleware. It leaves the declaration in a request with a JSON body, to explain an unknown field.
///
/// # Errors
/// `bad_request`, with the nearest right spelling.
pub async fn refuse_others(
    State(declared): State<Arc<DeclaredParts>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    declared.check_query(request.method(), request.uri())?;
    if !request.body().is_end_stream() && !declared.reads_body_of(&request) {
        request = Box::pin(declared.require_empty_body(request)).await?;
    }
    if matches!(declared.body, DeclaredBody::Json(_)) {
        request.extensions_mut().insert(declared);
    }
    Ok(next.run(request).await)
}

impl DeclaredParts {
    fn check_query(&self, method: &Method, uri: &Uri) -> Result<(), Problem> {
        if uri.query().is_none() {
            return Ok(());
        }
        let Query(pairs) = Query::<Vec<(String, String)>>::try_from_uri(uri)
            .map_err(|error| refusal(format!("invalid query: {}", error.body_text())))?;
        let is_read = matches!(*method, Method::GET | Method::HEAD);
        let mut single = Vec::new();
        for (name, _) in &pairs {
            let is_common = ON_ANY_REQUEST.contains(&name.as_str()) || is_read && ON_ANY_READ.contains(&name.as_str());
            if !self.parameters.contains(name) {
                if is_common {
                    continue;
                }
                return Err(self.unknown_parameter(name));
            }
            if single.contains(&name) {
                return Err(refusal(format!("the parameter '{name}' is given more than once: it takes one value")));
            }
            if !self.repeatable.contains(name) {
                single.push(name);
            }
        }
        Ok(())
    }

    fn reads_body_of(&self, request: &Request) -> bool {
        match self.body {
            DeclaredBody::None => false,
            DeclaredBody::Json(_) => true,
            DeclaredBody::Bytes => matches!(*request.method(), Method::POST | Method::PUT | Method::PATCH),
            DeclaredBody::BytesOfType(media_type) => {
                let sent = request.headers().get(header::CONTENT_TYPE);
                sent.is_some_and(|sent| sent.as_bytes().eq_ignore_ascii_case(media_type.as_bytes()))
            }
        }
    }

    /// Many libraries send `{}` or `null` when they have nothing to send.
    async fn require_empty_body(&self, request: Request) -> Result<Request, Problem> {
        let (parts, body) = request.into_parts();
        let bytes = match read_body(body).await {
            Ok(bytes) => bytes,
            Err(problem) if problem.code == Code::TooLarge => return Err(self.unwanted_body(None)),
            Err(problem) => return Err(problem),
        };
        if !bytes.trim_ascii().is_empty() {
            let fields: Option<Map<String, Value>> =
                serde_json::from_slice(&bytes).map_err(|_| self.unwanted_body(None))?;
            if let Some(field) = fields.unwrap_or_default().keys().next() {
                return Err(self.unwanted_body(Some(field)));
            }
        }
        Ok(Request::from_parts(parts, Body::from(bytes)))
    }

    fn unwanted_body(&self, field: Option<&str>) -> Problem {
        if let DeclaredBody::BytesOfType(media_type) = self.body {
            return refusal(format!("this request takes a body only with 'Content-Type: {media_type}'"));
        }
        match field.and_then(|field| nearest(field, &self.parameters)) {
            Some(parameter) => refusal(format!("this request takes no body: give '{parameter}' in the query")),
            None => refusal(format!("this request takes no body. {}", all_of("parameters", &self.parameters))),
        }
    }

    fn unknown_parameter(&self, name: &str) -> Problem {
        let hint = hint(name, &self.parameters, &self.fields(), "the JSON body");
        let known = all_of("parameters", &self.parameters);
        refusal(format!("unknown parameter '{name:.SHOWN_LEN_MAX$}'{hint} {known}"))
    }

    /// Explains serde's error about an unknown field. Returns `None` for its other errors.
    pub(crate) fn unknown_field(&self, error: &str) -> Option<Problem> {
        let mut quoted = error.strip_prefix("unknown field ")?.split('`').skip(1).step_by(2);
        let name = quoted.next()?;
        let mut fields: Vec<_> = quoted.map(str::to_owned).collect();
        // Serde lists no fields for a flattened type.
        if fields.is_empty() {
            fields = self.fields();
        }
        let hint = hint(name, &fields, &self.parameters, "the query");
        let known = all_of("fields", &fields);
        Some(refusal(format!("invalid JSON body: unknown field `{name:.SHOWN_LEN_MAX$}`{hint} {known}")))
    }

    fn fields(&self) -> Vec<String> {
        match &self.body {
            DeclaredBody::Json(fields) => fields(),
            _ => Vec::new(),
        }
    }
}

/// Ends the sentence about an unknown name. `here` has the names of the part that it was given in, and `elsewhere` those of
/// `other_part`.
fn hint(name: &str, here: &[String], elsewhere: &[String], other_part: &str) -> String {
    let is_misplaced = elsewhere.iter().any(|other| other == name);
    match (nearest(name, here), nearest(name, elsewhere)) {
        (Some(meant), _) if !is_misplaced => format!(": did you mean '{meant}'?"),
        (_, Some(meant)) => format!(": give '{meant}' in {other_part}."),
        _ => ".".to_owned(),
    }
}

fn nearest<'a>(name: &str, known: &'a [String]) -> Option<&'a str> {
    if name.len() > SHOWN_LEN_MAX {
        return None;
    }
    let known = || known.iter().map(String::as_str);
    let is_synonym = |other: &&str| SYNONYMS.iter().any(|names| names.contains(&name) && names.contains(other));
    // Such as `expires_in` for `expires_in_s`, or `space_name` for `space`.
    let has_same_start =
        |other: &&str| other.starts_with(&format!("{name}_")) || name.starts_with(&format!("{other}_"));
    find_nearest(name, known()).or_else(|| known().find(is_synonym)).or_else(|| known().find(has_same_start))
}

fn all_of(kind: &str, names: &[String]) -> String {
    if names.is_empty() { format!("It takes no {kind}") } else { format!("Valid {kind}: {}", names.join(", ")) }
}

fn refusal(detail: String) -> Problem {
    Problem::new(Code::BadRequest, detail)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{extract::Json, middleware::from_fn_with_state};
    use axum::{Router, routing::any};
    use tower::ServiceExt as _;

    #[derive(serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Sent {
        population: u32,
    }

    /// Returns the handler's answer, or the detail of the refusal.
    async fn answer(body: DeclaredBody, request: &str, sent: &str) -> String {
        let route = match body {
            DeclaredBody::Json(_) => any(|Json(sent): Json<Sent>| async move { sent.population.to_string() }),
            _ => any(|| async { "served" }),
        };
        let parameters = ["where", "for_good", "dry_run", "expires_in_s"].map(str::to_owned).into();
        let declared = Arc::new(DeclaredParts { parameters, repeatable: vec!["where".to_owned()], body });
        let router = Router::new().route("/", route).layer(from_fn_with_state(declared, refuse_others));
        let (method, uri) = request.split_once(' ').unwrap();
        let request = Request::builder().method(method).uri(uri).body(Body::from(sent.to_owned())).unwrap();
        let bytes = read_body(router.oneshot(request).await.unwrap().into_body()).await.unwrap();
        match serde_json::from_slice::<Problem>(&bytes) {
            Ok(problem) => problem.detail,
            Err(_) => String::from_utf8(bytes.into()).unwrap(),
        }
    }

    fn json() -> DeclaredBody {
        DeclaredBody::Json(Box::new(|| vec!["population".to_owned()]))
    }

    #[tokio::test]
    async fn a_parameter_is_read_or_refused() {
        for (request, expected) in [
            ("GET /?", "served"),
            ("GET /?where=a%3D1&where=b%3D2&dry%5Frun&", "served"),
            ("GET /?token=a&limit=5&_=1700000000&slow=0a&failed=0b", "served"),
            ("DELETE /?limit=5", "unknown parameter 'limit'. Valid parameters: where, for_good, dry_run, expires_in_s"),
            ("DELETE /?for-good=true", "unknown parameter 'for-good': did you mean 'for_good'?"),
            ("POST /?dryRun", "unknown parameter 'dryRun': did you mean 'dry_run'?"),
            ("GET /?filter=", "unknown parameter 'filter': did you mean 'where'?"),
            ("PUT /?expires=5", "unknown parameter 'expires': did you mean 'expires_in_s'?"),
            ("POST /?dry_run=false&dry_run=true", "the parameter 'dry_run' is given more than once"),
        ] {
            let answer = answer(DeclaredBody::None, request, "").await;
            assert!(answer.starts_with(expected), "{request}: {answer}");
        }
    }

    #[tokio::test]
    async fn a_body_that_is_not_read_must_say_nothing() {
        for sent in ["", "\n", "{}", "{ }\n", "null"] {
            assert_eq!(answer(DeclaredBody::None, "POST /", sent).await, "served", "{sent}");
        }
        let long = "x".repeat(microtome_proto::limits::CONTROL_BODY_LEN_MAX + 1);
        for sent in ["[]", "dry_run=true", r#"{"other": 1}"#, &long] {
            let answer = answer(DeclaredBody::None, "POST /", sent).await;
            assert!(answer.starts_with("this request takes no body. Valid parameters"), "{answer}");
        }
        let misplaced = r#"{"dry_run": true}"#;
        let refused = "this request takes no body: give 'dry_run' in the query";
        assert_eq!(answer(DeclaredBody::None, "POST /", misplaced).await, refused);
        assert_eq!(answer(DeclaredBody::Bytes, "DELETE /", misplaced).await, refused);
        assert_eq!(answer(DeclaredBody::Bytes, "PATCH /", misplaced).await, "served");
        assert!(answer(DeclaredBody::BytesOfType("a/b"), "POST /", "bytes").await.ends_with("'Content-Type: a/b'"));
    }

    #[tokio::test]
    async fn a_name_in_the_wrong_part_is_told_its_place() {
        for (request, sent, expected) in [
            ("POST /?dry_run=true", r#"{"population": 2}"#, "2"),
            ("POST /?population=2", "{}", "unknown parameter 'population': give 'population' in the JSON body."),
            ("POST /", r#"{"dry_run": true}"#, "unknown field `dry_run`: give 'dry_run' in the query."),
            ("POST /", r#"{"popluation": 2}"#, "did you mean 'population'? Valid fields: population"),
            ("POST /", r#"{"population": 2, "population": 3}"#, "duplicate field `population`"),
        ] {
            let answer = answer(json(), request, sent).await;
            assert!(answer.contains(expected), "{request} with {sent}: {answer}");
        }
    }
}
