//! Parses the head of a proxy request (RFC 9110, 7.6 and 9.3.6; RFC 9112, 3.2).

use http::{Uri, uri::Scheme};
use httparse::{EMPTY_HEADER, Request, Status};
use microtome_proto::pipeline::Endpoint;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Longest request line and headers together, in bytes.
const HEAD_LEN_MAX: usize = 64 << 10;
const HEADERS_MAX: usize = 256;
/// Hop-by-hop headers, which are not forwarded. `Host` is rewritten.
const HOP_BY_HOP: &[&str] = &["connection", "host", "keep-alive", "proxy-connection", "te", "upgrade"];

/// The destination of a request, and the first bytes to send there.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ProxyRequest {
    pub(super) to: Endpoint,
    /// Whether this is a `CONNECT` request.
    pub(super) is_tunnel: bool,
    pub(super) forwarded: Vec<u8>,
}

impl ProxyRequest {
    /// Reads the request head. May also read the start of the body.
    ///
    /// # Errors
    /// Returns a message for the program's author.
    pub(super) async fn read(program: &mut (impl AsyncRead + Unpin)) -> Result<Self, String> {
        let mut bytes = Vec::new();
        loop {
            let read = program.read_buf(&mut bytes).await.map_err(|error| error.to_string())?;
            if let Some(request) = Self::parse(&bytes)? {
                return Ok(request);
            }
            if read == 0 || bytes.len() > HEAD_LEN_MAX {
                return Err(format!("not an HTTP request, or its headers exceed {HEAD_LEN_MAX} bytes"));
            }
        }
    }

    /// Returns `None` while the head is incomplete.
    fn parse(bytes: &[u8]) -> Result<Option<Self>, String> {
        let mut headers = [EMPTY_HEADER; HEADERS_MAX];
        let mut head = Request::new(&mut headers);
        let status = head.parse(bytes).map_err(|error| format!("not an HTTP request: {error}"))?;
        let Status::Complete(head_len) = status else { return Ok(None) };
        let rest = &bytes[head_len..];
        let method = head.method.unwrap_or_default();
        let target = head.path.unwrap_or_default();
        if method == "CONNECT" {
            return Ok(Some(Self { to: target.parse()?, is_tunnel: true, forwarded: rest.to_owned() }));
        }
        let url: Uri = target.parse().map_err(|error| format!("the URL is not valid: {error}"))?;
        let to = destination(&url)?;
        let path = url.path();
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        let minor = head.version.unwrap_or_default();
        let host = if to.port == 80 { to.to_string().trim_end_matches(":80").to_owned() } else { to.to_string() };
        // One request per connection, because the next one may be for another host.
        let mut forwarded =
            format!("{method} {path}{query} HTTP/1.{minor}\r\nHost: {host}\r\nConnection: close\r\n").into_bytes();
        for header in head.headers.iter() {
            let name = header.name.to_ascii_lowercase();
            if !HOP_BY_HOP.contains(&&*name) && !name.starts_with("proxy-") {
                forwarded.extend([header.name.as_bytes(), b": ", header.value, b"\r\n"].concat());
            }
        }
        forwarded.extend_from_slice(b"\r\n");
        forwarded.extend_from_slice(rest);
        Ok(Some(Self { to, is_tunnel: false, forwarded }))
    }
}

fn destination(url: &Uri) -> Result<Endpoint, String> {
    let Some(authority) = url.authority().filter(|_| url.scheme() == Some(&Scheme::HTTP)) else {
        return Err("this is a proxy: use an absolute URL such as http://api.example.org/".to_owned());
    };
    // `Authority::port` takes an invalid port for none, and the request would go to port 80.
    let address = authority.as_str().rsplit('@').next().unwrap_or_default();
    if address == authority.host() { format!("{address}:80").parse() } else { address.parse() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(head: &str) -> Result<ProxyRequest, String> {
        ProxyRequest::parse(format!("{head}rest").as_bytes()).map(Option::unwrap)
    }

    #[test]
    fn a_request_is_rewritten_for_the_origin_server() {
        let head = parsed(
            "POST http://u:p@API.example.org?a=b HTTP/1.1\r\nHost: other\r\nProxy-Authorization: x\r\nX-A: b\r\nConnection: keep-alive\r\n\r\n",
        )
        .unwrap();
        assert_eq!(head.to.to_string(), "api.example.org:80");
        let forwarded = "POST /?a=b HTTP/1.1\r\nHost: api.example.org\r\nConnection: close\r\nX-A: b\r\n\r\nrest";
        assert_eq!((String::from_utf8(head.forwarded).unwrap(), head.is_tunnel), (forwarded.to_owned(), false));
        assert_eq!(parsed("GET http://[::1]/x HTTP/1.1\r\n\r\n").unwrap().to.to_string(), "[::1]:80");
        assert_eq!(parsed("GET http://[::1]:8080/x HTTP/1.1\r\n\r\n").unwrap().to.to_string(), "[::1]:8080");
        let tunnel = parsed("CONNECT api.example.org:443 HTTP/1.1\r\nHost: x\r\n\r\n").unwrap();
        assert_eq!(
            (&*tunnel.to.to_string(), tunnel.is_tunnel, &*tunnel.forwarded),
            ("api.example.org:443", true, &b"rest"[..])
        );
    }

    #[tokio::test]
    async fn a_head_may_arrive_in_pieces_but_must_end() {
        let start: &[u8] = b"GET http://a/x HTTP/1.0\r\nX-A";
        let head = ProxyRequest::read(&mut start.chain(&b": b\r\n\r\n"[..])).await.unwrap();
        assert_eq!(head.forwarded, b"GET /x HTTP/1.0\r\nHost: a\r\nConnection: close\r\nX-A: b\r\n\r\n");
        let endless = ProxyRequest::read(&mut start.chain(tokio::io::repeat(b'a'))).await;
        assert!(endless.unwrap_err().contains("exceed 65536 bytes"));
    }

    #[test]
    fn invalid_requests_are_rejected_with_a_reason() {
        for (head, words) in [
            ("GET / HTTP/1.1\r\n\r\n", "absolute URL"),
            ("GET ftp://a/ HTTP/1.1\r\n\r\n", "absolute URL"),
            ("CONNECT a HTTP/1.1\r\n\r\n", "HOST:PORT"),
            ("hello\r\n\r\n", "not an HTTP request"),
            ("GET http://a/ HTTP/1.1\r\nno colon\r\n\r\n", "invalid header name"),
            ("GET http://a:99999/ HTTP/1.1\r\n\r\n", "a:99999"),
        ] {
            let rejection = parsed(head).unwrap_err();
            assert!(rejection.contains(words), "{rejection}");
        }
    }
}
