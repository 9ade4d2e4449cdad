//! Corrects the XML that `s3s` responds with. It writes characters that XML forbids, and blames the server for a request
//! body that it cannot read.

use axum::http::{HeaderMap, Method, Response, StatusCode, header};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use s3s::{Body, S3Error, s3_error};

/// The list of 10,000 parts with their checksums fits.
pub(super) const REQUEST_LEN_MAX: usize = 4 << 20;

/// What a request says about its body.
#[derive(Clone, Copy)]
pub(super) enum RequestBody {
    None,
    UnknownLength,
    Length(u64),
}

impl RequestBody {
    pub(super) fn of(method: &Method, headers: &HeaderMap) -> Self {
        let length = headers.get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
        match *method {
            Method::POST | Method::PUT => length.map_or(Self::UnknownLength, Self::Length),
            _ => Self::None,
        }
    }
}

/// Returns whether XML 1.0 (section 2.2) has no way to write a character, not even as a reference.
pub(super) const fn is_forbidden(character: char) -> bool {
    matches!(character, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}')
}

/// Every S3 response passes through here.
pub(super) fn correct(response: Response<Body>, request: RequestBody) -> Response<Body> {
    // An object is sent as it is stored, also if it is XML.
    if response.headers().contains_key(header::ACCEPT_RANGES) {
        return response;
    }
    let explained = explain(&response, request).and_then(|error| error.to_http_response().ok());
    explained.unwrap_or(response).map(|body| match body.bytes() {
        Some(text) if text.is_empty() => body,
        Some(text) => replace_forbidden(text).into(),
        // A response that is kept alive with spaces. Its document comes in one frame.
        None => Body::http_body_unsync(body.map_frame(|frame| frame.map_data(replace_forbidden))),
    })
}

fn replace_forbidden(xml: Bytes) -> Bytes {
    match str::from_utf8(&xml) {
        Ok(text) if text.contains(is_forbidden) => text.replace(is_forbidden, "\u{fffd}").into(),
        _ => xml,
    }
}

/// Returns a better error for a request whose XML could not be read. Only those of `s3s` lack a message.
fn explain(response: &Response<Body>, request: RequestBody) -> Option<S3Error> {
    let body = response.body().bytes().filter(|_| !response.status().is_success())?;
    let text = str::from_utf8(&body).ok().filter(|text| !text.contains("<Message>"))?;
    if text.contains("<Code>MalformedXML</Code>") {
        return Some(s3_error!(
            MalformedXML,
            "the body is not well-formed XML in UTF-8 with the elements of this operation"
        ));
    }
    match request {
        _ if response.status() != StatusCode::INTERNAL_SERVER_ERROR => None,
        RequestBody::None => None,
        RequestBody::UnknownLength => Some(s3_error!(MissingContentLength, "a request with XML must state its length")),
        RequestBody::Length(length) if length > REQUEST_LEN_MAX as u64 => Some(s3_error!(
            MaxMessageLengthExceeded,
            "the request has {length} bytes of XML, and the limit is {REQUEST_LEN_MAX}: send several smaller ones"
        )),
        RequestBody::Length(_) => {
            Some(s3_error!(BadDigest, "the XML is cut short or differs from what was signed: send the request again"))
        }
    }
}
