//! Responses of WADO-RS: `multipart/related`, and the choice of a transfer syntax (PS3.18, 8.7).

use crate::accept::Accept;
use axum::{
    body::Body,
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use microtome_proto::{Code, Problem};

/// The media type of a whole instance.
pub const INSTANCE_TYPE: &str = "application/dicom";

/// The texts around the parts of a response.
pub struct Multipart {
    /// That of the whole response.
    pub content_type: HeaderValue,
    part_start: String,
    end: String,
}

impl Multipart {
    /// Takes the media type of the parts.
    pub fn new(media_type: &str, transfer_syntax: Option<&str>) -> Self {
        // Clients find the parts by searching for it.
        let boundary = format!("{:032x}", rand::random::<u128>());
        let content_type =
            HeaderValue::try_from(format!("multipart/related; type=\"{media_type}\"; boundary={boundary}"));
        let parameter = transfer_syntax.map(|uid| format!("; transfer-syntax={uid}")).unwrap_or_default();
        Self {
            content_type: content_type.unwrap_or(HeaderValue::from_static("multipart/related")),
            part_start: format!("--{boundary}\r\nContent-Type: {media_type}{parameter}\r\n\r\n"),
            end: format!("--{boundary}--"),
        }
    }

    /// Joins parts.
    pub fn body(&self, parts: &[Bytes]) -> Bytes {
        let pieces = parts.iter().flat_map(|part| [self.part_start.as_bytes(), part, b"\r\n"]);
        pieces.chain([self.end.as_bytes()]).collect::<Vec<_>>().concat().into()
    }

    /// Responds with parts that are in memory.
    pub fn respond(&self, parts: &[Bytes]) -> Response {
        ([(header::CONTENT_TYPE, self.content_type.clone())], self.body(parts)).into_response()
    }

    /// Responds with one part after the other. An error breaks the connection.
    pub fn stream(self, parts: impl Stream<Item = Result<Body, Problem>> + Send + 'static) -> Response {
        let text = |text: String| stream::iter([Ok(Bytes::from(text))]);
        let framed = parts.map_ok(move |body| {
            text(self.part_start.clone()).chain(body.into_data_stream()).chain(text("\r\n".into()))
        });
        let body = framed.map_err(|problem| axum::Error::new(problem.detail)).try_flatten().chain(text(self.end));
        ([(header::CONTENT_TYPE, self.content_type)], Body::from_stream(body)).into_response()
    }
}

/// Checks that a client takes data as it is stored.
///
/// # Errors
/// The status 406, which clients take as the sign to try their next transfer syntax.
pub fn require_accepted(headers: &HeaderMap, media_type: &str, transfer_syntax: &str) -> Result<(), Problem> {
    let accept = Accept::of(headers);
    let is_accepted = accept.wanted().any(|range| match range.parameter("transfer-syntax") {
        Some(syntax) => [transfer_syntax, "*"].contains(&syntax),
        None => !range.content_type().starts_with("image/") || [media_type, "image/*"].contains(&range.content_type()),
    });
    if is_accepted || accept.ranges.is_empty() {
        return Ok(());
    }
    let detail =
        format!("it has the transfer syntax {transfer_syntax} and is not converted: ask for transfer-syntax=*");
    Err(Problem { status: StatusCode::NOT_ACCEPTABLE.as_u16(), ..Problem::new(Code::UnsupportedMediaType, detail) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_sent_only_in_a_syntax_that_the_client_takes() {
        for (accept, is_accepted) in [
            ("", true),
            ("*/*", true),
            ("multipart/related; type=\"image/jpeg\"", true),
            ("multipart/related; type=application/octet-stream; transfer-syntax=*", true),
            ("image/jp2, multipart/related; type=image/jpeg; transfer-syntax=1.2.50", true),
            ("multipart/related; type=\"image/jp2\"", false),
            ("multipart/related; type=image/jp2; transfer-syntax=1.2.90", false),
        ] {
            let headers = HeaderMap::from_iter([(header::ACCEPT, accept.parse().unwrap())]);
            assert_eq!(require_accepted(&headers, "image/jpeg", "1.2.50").is_ok(), is_accepted, "{accept}");
        }
    }
}
