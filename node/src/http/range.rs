//! The `Range` header (RFC 9110, section 14). A request for several ranges gets the whole file.
//!
//! The `headers` crate is not used here, because it drops a suffix range that is longer than the file.

use axum::http::{HeaderMap, header};
use std::ops::Range;

/// The requested part of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum RangeRequest {
    Whole,
    /// A non-empty range within the file.
    Part(Range<u64>),
    /// A range outside the file.
    Unsatisfiable,
}

/// Evaluates `Range` and `If-Range` for a file of `len` bytes with the entity tag `etag`.
pub(super) fn from_headers(headers: &HeaderMap, len: u64, etag: &str) -> RangeRequest {
    let Some(range) = headers.get(header::RANGE).and_then(|value| value.to_str().ok()) else {
        return RangeRequest::Whole;
    };
    // `If-Range` uses strong comparison. A date never matches.
    let unchanged = headers.get(header::IF_RANGE).is_none_or(|value| value.as_bytes() == etag.as_bytes());
    if unchanged { parse(range, len) } else { RangeRequest::Whole }
}

/// Ignores an invalid header, as the RFC specifies.
fn parse(range: &str, len: u64) -> RangeRequest {
    let bytes = range.split_once('=').filter(|(unit, _)| unit.trim().eq_ignore_ascii_case("bytes"));
    let Some((first, last)) = bytes.and_then(|(_, set)| set.trim().split_once('-')) else {
        return RangeRequest::Whole;
    };
    let part = match (number(first), number(last)) {
        (Some(first), Some(last)) if first <= last => first..last.saturating_add(1).min(len),
        (Some(first), None) if last.is_empty() => first..len,
        (None, Some(suffix)) if first.is_empty() => len.saturating_sub(suffix)..len,
        _ => return RangeRequest::Whole,
    };
    if part.is_empty() { RangeRequest::Unsatisfiable } else { RangeRequest::Part(part) }
}

/// Overflow saturates to a position beyond any file.
fn number(text: &str) -> Option<u64> {
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    digits.then(|| text.parse().unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_parsed_according_to_the_rfc() {
        let cases = [
            ("bytes=0-0", RangeRequest::Part(0..1)),
            ("bytes=0-99", RangeRequest::Part(0..100)),
            ("bytes=90-200", RangeRequest::Part(90..100)),
            ("bytes=40-", RangeRequest::Part(40..100)),
            ("bytes=-10", RangeRequest::Part(90..100)),
            ("bytes=-1000", RangeRequest::Part(0..100)),
            ("Bytes=5-6", RangeRequest::Part(5..7)),
            ("bytes=100-", RangeRequest::Unsatisfiable),
            ("bytes=100-200", RangeRequest::Unsatisfiable),
            ("bytes=99999999999999999999-", RangeRequest::Unsatisfiable),
            ("bytes=-0", RangeRequest::Unsatisfiable),
            ("bytes=6-5", RangeRequest::Whole),
            ("bytes=0-1,4-5", RangeRequest::Whole),
            ("bytes=a-b", RangeRequest::Whole),
            ("bytes=-", RangeRequest::Whole),
            ("bytes=+1-2", RangeRequest::Whole),
            ("lines=0-1", RangeRequest::Whole),
            ("0-1", RangeRequest::Whole),
        ];
        for (text, expected) in cases {
            assert_eq!(parse(text, 100), expected, "{text}");
        }
        assert_eq!(parse("bytes=0-0", 0), RangeRequest::Unsatisfiable);
    }

    #[test]
    fn a_changed_file_is_sent_whole() {
        let mut headers = HeaderMap::new();
        headers.insert(header::RANGE, "bytes=1-2".parse().unwrap());
        for (if_range, expected) in [
            ("\"a\"", RangeRequest::Part(1..3)),
            ("\"b\"", RangeRequest::Whole),
            ("Sun, 22 Nov 2026 10:00:00 GMT", RangeRequest::Whole),
        ] {
            headers.insert(header::IF_RANGE, if_range.parse().unwrap());
            assert_eq!(from_headers(&headers, 10, "\"a\""), expected, "{if_range}");
        }
    }
}
