//! Parses the head of a proxy request (RFC 9110, 7.6 and 9.3.6; RFC 9112, 3.2).

use microtome_proto::pipeline::Endpoint;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Longest request line and headers together, in bytes.
const HEAD_LEN_MAX: usize = 64 << 10;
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
            if let Some(end) = bytes.windows(4).position(|window| window == b"\r\n\r\n") {
                let (head, rest) = bytes.split_at(end + 4);
                return Self::parse(head, rest);
            }
            if read == 0 || bytes.len() > HEAD_LEN_MAX {
                return Err(format!("not an HTTP request, or its headers exceed {HEAD_LEN_MAX} bytes"));
            }
        }
    }

    fn parse(head: &[u8], rest: &[u8]) -> Result<Self, String> {
        let text = str::from_utf8(head).map_err(|_| "the headers are not UTF-8".to_owned())?;
        let mut lines = text.split("\r\n");
        let mut words = lines.next().unwrap_or_default().split(' ');
        let (Some(method), Some(target), Some(version), None) =
            (words.next(), words.next(), words.next(), words.next())
        else {
            return Err("not an HTTP request".to_owned());
        };
        if method == "CONNECT" {
            return Ok(Self { to: target.parse()?, is_tunnel: true, forwarded: rest.to_owned() });
        }
        let is_http = target.get(..7).is_some_and(|scheme| scheme.eq_ignore_ascii_case("http://"));
        let Some(address) = target.get(7..).filter(|_| is_http) else {
            return Err("this is a proxy: use an absolute URL such as http://api.example.org/".to_owned());
        };
        let path_at = address.find(['/', '?']).unwrap_or(address.len());
        let (authority, path) = address.split_at(path_at);
        let authority = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
        let has_port = authority.rsplit_once(':').is_some_and(|(_, port)| !port.contains(']'));
        let to: Endpoint = if has_port { authority.parse() } else { format!("{authority}:80").parse() }?;
        let slash = if path.starts_with('/') { "" } else { "/" };
        let host = if to.port == 80 { to.to_string().trim_end_matches(":80").to_owned() } else { to.to_string() };
        // One request per connection, because the next one may be for another host.
        let mut forwarded = format!("{method} {slash}{path} {version}\r\nHost: {host}\r\nConnection: close\r\n");
        for line in lines.filter(|line| !line.is_empty()) {
            let name = line.split(':').next().unwrap_or_default().trim().to_ascii_lowercase();
            if !HOP_BY_HOP.contains(&&*name) && !name.starts_with("proxy-") {
                forwarded.extend([line, "\r\n"]);
            }
        }
        forwarded.push_str("\r\n");
        Ok(Self { to, is_tunnel: false, forwarded: [forwarded.as_bytes(), rest].concat() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(head: &str) -> Result<ProxyRequest, String> {
        ProxyRequest::parse(head.as_bytes(), b"rest")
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

    #[test]
    fn invalid_requests_are_rejected_with_a_reason() {
        for (head, words) in [
            ("GET / HTTP/1.1\r\n\r\n", "absolute URL"),
            ("GET ftp://a/ HTTP/1.1\r\n\r\n", "absolute URL"),
            ("CONNECT a HTTP/1.1\r\n\r\n", "HOST:PORT"),
            ("hello\r\n\r\n", "not an HTTP request"),
        ] {
            let rejection = parsed(head).unwrap_err();
            assert!(rejection.contains(words), "{rejection}");
        }
    }
}
