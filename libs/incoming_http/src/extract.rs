//! Extractors that reject with problem+json instead of axum's plain text.

use crate::declared_parts::DeclaredParts;
use axum::{
    body::{Body, Bytes, HttpBody as _},
    extract::{FromRequest, FromRequestParts, OptionalFromRequest, Path as AxumPath, Query as AxumQuery, Request},
    http::{HeaderMap, header, request::Parts},
};
use microtome_proto::{
    Code, Problem,
    internal::timer::Timer,
    limits::{CONTROL_BODY_LEN_MAX, CONTROL_BODY_WITHIN_S},
};
use serde::de::DeserializeOwned;
use std::{sync::Arc, time::Duration};

/// Reads the body of a control request into memory.
///
/// # Errors
/// `too_large` or `too_slow`. Without both limits, slow clients could exhaust memory.
pub async fn read_body(body: Body) -> Result<Bytes, Problem> {
    read_long_body(body, CONTROL_BODY_LEN_MAX).await
}

/// Like [`read_body`], with another limit on the length.
///
/// # Errors
/// `too_large` or `too_slow`.
pub async fn read_long_body(body: Body, len_max: usize) -> Result<Bytes, Problem> {
    const WITHIN: Timer = Timer::from_secs(CONTROL_BODY_WITHIN_S).in_tests_of("slow_clients", 6);
    read_with_timeout(WITHIN.get(), len_max, body).await
}

async fn read_with_timeout(time: Duration, len_max: usize, body: Body) -> Result<Bytes, Problem> {
    let too_large = |what: &str| Problem::new(Code::TooLarge, format!("the body {what} {len_max} bytes"));
    // Reject early if the declared length is too large.
    if body.size_hint().lower() > len_max as u64 {
        return Err(too_large("is longer than"));
    }
    let read = tokio::time::timeout(time, axum::body::to_bytes(body, len_max));
    let bytes = read
        .await
        .map_err(|_| Problem::new(Code::TooSlow, format!("the body did not arrive within {} s", time.as_secs())))?;
    bytes.map_err(|_| too_large("is incomplete or longer than"))
}

/// A JSON body, read with [`read_body`]. Use `Option<Json<T>>` if it is optional.
#[derive(Debug)]
pub struct Json<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Json<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        let (parts, body) = request.into_parts();
        must_be_json(&parts.headers)?;
        read(&parts, &read_body(body).await?)
    }
}

impl<T: DeserializeOwned, S: Send + Sync> OptionalFromRequest<S> for Json<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Option<Self>, Problem> {
        let (parts, body) = request.into_parts();
        let bytes = read_body(body).await?;
        if bytes.is_empty() {
            return Ok(None);
        }
        must_be_json(&parts.headers)?;
        read(&parts, &bytes).map(Some)
    }
}

fn read<T: DeserializeOwned>(parts: &Parts, bytes: &[u8]) -> Result<Json<T>, Problem> {
    // Serde would accept an array as the struct's fields in order.
    if bytes.trim_ascii_start().starts_with(b"[") {
        return Err(Problem::new(Code::BadRequest, "the JSON body must be an object, not a list"));
    }
    serde_json::from_slice(bytes).map(Json).map_err(|error| {
        let declared = parts.extensions.get::<Arc<DeclaredParts>>();
        let explained = declared.and_then(|declared| declared.unknown_field(&error.to_string()));
        explained.unwrap_or_else(|| Problem::new(Code::BadRequest, format!("invalid JSON body: {error}")))
    })
}

/// Accepts a JSON content type, or none.
fn must_be_json(headers: &HeaderMap) -> Result<(), Problem> {
    let Some(value) = headers.get(header::CONTENT_TYPE) else { return Ok(()) };
    let media_type = value.to_str().unwrap_or_default().split(';').next().unwrap_or_default().trim();
    let is_json = media_type.eq_ignore_ascii_case("application/json")
        || media_type.get(media_type.len().saturating_sub(5)..).is_some_and(|end| end.eq_ignore_ascii_case("+json"));
    if is_json {
        return Ok(());
    }
    Err(Problem::new(Code::UnsupportedMediaType, "the Content-Type must be 'application/json'"))
}

/// Parameters from the path.
pub struct Path<T>(pub T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for Path<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let AxumPath(value) = AxumPath::from_request_parts(parts, state)
            .await
            .map_err(|error| Problem::new(Code::BadRequest, format!("invalid path: {}", error.body_text())))?;
        Ok(Self(value))
    }
}

/// Parameters from the query.
pub struct Query<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Query<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let AxumQuery(value) = AxumQuery::from_request_parts(parts, state)
            .await
            .map_err(|error| Problem::new(Code::BadRequest, format!("invalid query: {}", error.body_text())))?;
        Ok(Self(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::stream;

    #[tokio::test]
    async fn a_body_that_is_too_long_or_never_ends_is_refused() {
        assert_eq!(read_body(Body::from("x")).await.unwrap(), "x");
        let long = read_body(Body::from(vec![0; CONTROL_BODY_LEN_MAX + 1])).await;
        assert_eq!(long.unwrap_err().code, Code::TooLarge);
        let endless = Body::from_stream(stream::pending::<Result<Bytes, std::io::Error>>());
        let slow = read_with_timeout(Duration::from_millis(5), CONTROL_BODY_LEN_MAX, endless).await;
        assert_eq!(slow.unwrap_err().code, Code::TooSlow);
    }

    #[tokio::test]
    async fn other_content_types_are_rejected() {
        let sent = |media_type: &'static str, body: &'static str| {
            let mut request = Request::new(Body::from(body));
            request.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(media_type));
            request
        };
        for media_type in ["application/json", "Application/JSON; charset=utf-8", "application/merge-patch+json"] {
            let read = <Json<u8> as FromRequest<_>>::from_request(sent(media_type, "7"), &()).await;
            assert_eq!(read.unwrap().0, 7, "{media_type}");
        }
        let list = <Json<(u8,)> as FromRequest<_>>::from_request(sent("application/json", " [7]"), &()).await;
        assert_eq!(list.unwrap_err().code, Code::BadRequest);
        let untyped = <Json<u8> as FromRequest<_>>::from_request(Request::new(Body::from("7")), &()).await;
        assert_eq!(untyped.unwrap().0, 7);
        for media_type in ["text/plain", "application/x-www-form-urlencoded", "json", ""] {
            let read = <Json<u8> as FromRequest<_>>::from_request(sent(media_type, "7"), &()).await;
            assert_eq!(read.unwrap_err().code, Code::UnsupportedMediaType, "{media_type}");
            let read = <Json<u8> as OptionalFromRequest<_>>::from_request(sent(media_type, ""), &()).await;
            assert!(read.unwrap().is_none(), "{media_type}: the content type of an empty body is ignored");
        }
    }
}
