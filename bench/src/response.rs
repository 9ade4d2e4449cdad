//! Minimal HTTP/1.1 response parsing for the load generator: status and framing.

use std::io;
use std::ops::Range;

/// Maximum response size in bytes.
pub(crate) const RESPONSE_MAX: usize = 256 << 20;

/// How a response body is delimited.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Framing {
    Length(usize),
    Chunked,
}

/// A parsed response head.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct ResponseHead {
    /// Length of the head in bytes, including the empty line.
    pub(crate) len: usize,
    pub(crate) framing: Framing,
    /// The server closes the connection after this response.
    pub(crate) closes: bool,
}

/// Parses the head; returns `None` while it is incomplete. Requires status 200 or 206 and known framing.
pub(crate) fn head(bytes: &[u8]) -> io::Result<Option<ResponseHead>> {
    let Some(end) = bytes.windows(4).position(|four| four == b"\r\n\r\n") else { return Ok(None) };
    let text = String::from_utf8_lossy(&bytes[..end]);
    let mut lines = text.split("\r\n");
    let status = lines.next().unwrap_or_default();
    if !["HTTP/1.1 200", "HTTP/1.1 206"].iter().any(|good| status.starts_with(good)) {
        return Err(io::Error::other(format!("the server responded with '{status}'")));
    }
    let (mut framing, mut closes) = (None, false);
    for (name, value) in lines.filter_map(|line| line.split_once(':')) {
        let value = value.trim();
        match name.to_ascii_lowercase().as_str() {
            "content-length" => framing = value.parse().ok().map(Framing::Length),
            "transfer-encoding" if value.eq_ignore_ascii_case("chunked") => framing = Some(Framing::Chunked),
            "connection" => closes = value.eq_ignore_ascii_case("close"),
            _ => {}
        }
    }
    match framing {
        Some(Framing::Length(body)) if body > RESPONSE_MAX => {
            Err(io::Error::other(format!("response too large: {body} bytes")))
        }
        Some(framing) => Ok(Some(ResponseHead { len: end + 4, framing, closes })),
        None => Err(io::Error::other("response has no length")),
    }
}

/// Byte ranges of the chunks of a body, and the end offset of the response.
#[derive(Debug, PartialEq)]
pub(crate) struct Chunks {
    pub(crate) pieces: Vec<Range<usize>>,
    pub(crate) end: usize,
}

/// Parses a chunked body starting at `at`; returns `None` while it is incomplete. Rejects trailers, which no measured
/// server sends.
pub(crate) fn chunks(bytes: &[u8], mut at: usize) -> io::Result<Option<Chunks>> {
    let malformed = || io::Error::other("malformed chunk");
    let mut pieces = Vec::new();
    loop {
        let rest = bytes.get(at..).unwrap_or_default();
        let Some(line) = rest.windows(2).position(|two| two == b"\r\n") else { return Ok(None) };
        let text = std::str::from_utf8(&rest[..line]).map_err(|_| malformed())?;
        let digits = text.split(';').next().unwrap_or_default().trim();
        let len = usize::from_str_radix(digits, 16).ok().filter(|&len| len <= RESPONSE_MAX).ok_or_else(malformed)?;
        let from = at + line + 2;
        at = from + len + 2;
        if bytes.len() < at {
            return Ok(None);
        }
        if &bytes[at - 2..at] != b"\r\n" {
            return Err(malformed());
        }
        if len == 0 {
            return Ok(Some(Chunks { pieces, end: at }));
        }
        pieces.push(from..from + len);
    }
}

/// Width and height of a JPEG or PNG.
pub(crate) fn image_size(bytes: &[u8]) -> Option<(u32, u32)> {
    if bytes.starts_with(b"\x89PNG") {
        let number = |at: usize| Some(u32::from_be_bytes(bytes.get(at..at + 4)?.try_into().ok()?));
        return Some((number(16)?, number(20)?));
    }
    let mut at = 2;
    while bytes.starts_with(b"\xff\xd8") {
        let segment = bytes.get(at..at + 9)?;
        let number = |at: usize| u32::from(segment[at]) << 8 | u32::from(segment[at + 1]);
        match segment[1] {
            0xc0..=0xc2 => return Some((number(7), u32::from(segment[5]) << 8 | u32::from(segment[6]))),
            _ => at += 2 + number(2) as usize,
        }
    }
    None
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn head_gives_the_framing() {
        let response = b"HTTP/1.1 206 Partial Content\r\ncontent-LENGTH: 5\r\nConnection: close\r\n\r\nhello";
        let expected = ResponseHead { len: response.len() - 5, framing: Framing::Length(5), closes: true };
        assert_eq!(head(response).unwrap(), Some(expected));
        assert_eq!(head(&response[..30]).unwrap(), None);
        assert!(head(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n").is_err());
        assert!(head(b"HTTP/1.1 200 OK\r\n\r\n").is_err());
    }

    #[test]
    fn all_chunks_are_parsed() {
        let body = b"xx5\r\nhello\r\n3;a=b\r\n\r\n!\r\n0\r\n\r\nrest";
        let whole = chunks(body, 2).unwrap().unwrap();
        assert_eq!((whole.pieces, whole.end), (vec![5..10, 19..22], body.len() - 4));
        for len in 2..body.len() - 4 {
            assert_eq!(chunks(&body[..len], 2).unwrap(), None, "{len}");
        }
        assert!(chunks(b"zz\r\n", 0).is_err() && chunks(b"1\r\nabc", 0).is_err());
    }

    #[test]
    fn image_size_is_read_from_the_header() {
        let jpeg = b"\xff\xd8\xff\xfe\0\x04ab\xff\xc0\0\x11\x08\x01\x02\x03\x04\x03";
        assert_eq!(image_size(jpeg), Some((0x304, 0x102)));
        assert_eq!(image_size(b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR\0\0\x04\0\0\0\x02\0"), Some((1024, 512)));
        assert_eq!(image_size(b"hello"), None);
        assert_eq!(image_size(&jpeg[..12]), None);
    }
}
