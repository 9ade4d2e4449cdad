//! Raw HTTP, for requests that no client library would send.

use crate::support::harness::eventually;
use serde_json::Value;
use test_servers::saw;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

pub struct RawResponse {
    pub head: String,
    pub body: String,
}

impl RawResponse {
    pub fn status(&self) -> u16 {
        self.head.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or_else(|| panic!("{}", self.head))
    }

    /// Asserts that the body is a valid problem document and returns it.
    pub fn problem(&self) -> Value {
        assert!(self.head.contains("content-type: application/problem+json"), "{}\n{}", self.head, self.body);
        let problem: Value = serde_json::from_str(&self.body).unwrap();
        assert_eq!(problem["status"], self.status());
        assert!(!problem["detail"].as_str().unwrap().is_empty() && !problem["way_out"].as_str().unwrap().is_empty());
        problem
    }

    pub fn code(&self) -> String {
        self.problem()["code"].as_str().unwrap().to_owned()
    }
}

/// `HOST:PORT` of a server's URL.
pub fn address(url: &str) -> &str {
    url.strip_prefix("http://").unwrap()
}

pub async fn connect(url: &str) -> TcpStream {
    TcpStream::connect(address(url)).await.unwrap()
}

/// Sends the bytes and reads until the server closes. Retries on 503.
pub async fn send_raw(url: &str, request: &[u8]) -> RawResponse {
    eventually("a response other than 503", || async {
        let mut stream = connect(url).await;
        // The server may close before it has read the whole request.
        let _ = saw(stream.write_all(request).await);
        let response = read(&mut stream).await;
        (response.status() != 503).then_some(response)
    })
    .await
}

/// Reads until the connection is closed or reset.
pub async fn read(stream: &mut (impl AsyncRead + Unpin)) -> RawResponse {
    let mut bytes = Vec::new();
    let _ = stream.read_to_end(&mut bytes).await;
    let text = String::from_utf8_lossy(&bytes).into_owned();
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or((&text, ""));
    RawResponse { head: head.to_owned(), body: body.to_owned() }
}

/// Builds a request with `Connection: close`. Each header must end in CRLF.
pub fn request(line: &str, headers: &str, body: &str) -> Vec<u8> {
    format!("{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n{headers}\r\n{body}").into_bytes()
}
