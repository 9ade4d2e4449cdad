//! The tus extensions `checksum` and `checksum-trailer`.

use crate::support::{TestNode, bytes, code, material, reserve};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use microtome_proto::MaterialId;
use reqwest::StatusCode;
use std::time::Duration;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

const MISMATCH: u16 = 460;

fn blake3_of(data: &[u8]) -> String {
    format!("blake3 {}", STANDARD.encode(blake3::hash(data).as_bytes()))
}

/// "hello world" and its digests.
const HELLO: &[u8] = b"hello world";
const HELLO_DIGESTS: [&str; 2] =
    ["sha1 Kq5sNclPz7QV2+lfQIuc6R7oRu0=", "sha256 uU0nuZNNPgilLlLX2n2r+sSE7+N6U4DukIj3rOLvzek="];

#[tokio::test]
async fn a_matching_body_is_stored_and_a_mismatch_changes_nothing() {
    let node = TestNode::start().await;
    let id = material(1);
    node.reserve(&reserve(&id, 3 * HELLO.len() as u64)).await;
    let mut at = 0;
    for checksum in [HELLO_DIGESTS[0].to_owned(), HELLO_DIGESTS[1].to_owned(), blake3_of(HELLO)] {
        let wrong = node.patch(&id, at, "hello w0rld").header("upload-checksum", &checksum).send().await.unwrap();
        assert_eq!(wrong.status().as_u16(), MISMATCH, "{checksum}");
        assert_eq!(wrong.headers()["tus-resumable"], "1.0.0");
        assert_eq!(code(wrong).await, "checksum_mismatch");
        assert_eq!(node.offset(&id).await, at);
        let right = node.patch(&id, at, HELLO).header("upload-checksum", &checksum).send().await.unwrap();
        assert_eq!(right.status(), StatusCode::NO_CONTENT, "{checksum}");
        at += HELLO.len() as u64;
    }
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), [HELLO; 3].concat());
}

#[tokio::test]
async fn unknown_algorithms_and_malformed_digests_are_rejected() {
    let node = TestNode::start().await;
    let id = material(2);
    node.reserve(&reserve(&id, 11)).await;
    for checksum in ["md5 XrY7u+Ae7tCTyyK7j1rNww==", "sha1", "sha1 Kq5s", "sha1 %%%", ""] {
        let rejected = node.patch(&id, 0, HELLO).header("upload-checksum", checksum).send().await.unwrap();
        assert_eq!(rejected.status(), StatusCode::BAD_REQUEST, "{checksum}");
        assert_eq!(node.offset(&id).await, 0);
    }
    let options = node.request("OPTIONS", &format!("/v1/uploads/{id}")).send().await.unwrap();
    assert_eq!(options.headers()["tus-checksum-algorithm"], "sha1,sha256,blake3");
}

/// The body is larger than the checkpoint interval. None of it may become durable after a mismatch, a power failure or
/// a disconnect.
#[tokio::test]
async fn a_large_body_is_kept_whole_or_not_at_all() {
    let node = TestNode::start().await;
    let (id, data) = (material(3), bytes((130 << 20) + 77, 3));
    let first = 100_000;
    node.reserve(&reserve(&id, data.len() as u64)).await;
    node.patch(&id, 0, data[..first].to_vec()).send().await.unwrap();
    let checksum = blake3_of(&data[first..]);

    let mut wrong = data[first..].to_vec();
    wrong[120 << 20] ^= 1;
    let rejected = node.patch(&id, first as u64, wrong).header("upload-checksum", &checksum).send().await.unwrap();
    assert_eq!(rejected.status().as_u16(), MISMATCH);
    assert_eq!(node.offset(&id).await, first as u64);
    let file = node.folder.path().join("incoming").join(id.as_str()).join("file");
    assert_eq!(file.metadata().unwrap().len(), first as u64, "rejected data uses no disk space");

    let mut connection = TcpStream::connect(node.url.trim_start_matches("http://")).await.unwrap();
    let head = head(&id, first, &format!("Content-Length: {}\r\nUpload-Checksum: {checksum}", data.len() - first));
    connection.write_all(head.as_bytes()).await.unwrap();
    connection.write_all(&data[first..90 << 20]).await.unwrap();
    assert_eq!(node.crashed().await.offset(&id).await, first as u64);
    drop(connection);
    assert_eq!(node.offset(&id).await, first as u64);

    let right = node.patch(&id, first as u64, data[first..].to_vec()).header("upload-checksum", &checksum);
    assert_eq!(right.send().await.unwrap().status(), StatusCode::NO_CONTENT);
    assert!(node.file(&id).await.bytes().await.unwrap() == data);
}

/// HEAD must not interrupt the request, because all its data would be lost.
#[tokio::test]
async fn a_body_with_a_checksum_may_pause() {
    let node = TestNode::start().await;
    let id = material(5);
    node.reserve(&reserve(&id, HELLO.len() as u64)).await;
    let mut connection = TcpStream::connect(node.url.trim_start_matches("http://")).await.unwrap();
    let head = head(&id, 0, &format!("Content-Length: {}\r\nUpload-Checksum: {}", HELLO.len(), HELLO_DIGESTS[0]));
    connection.write_all(head.as_bytes()).await.unwrap();
    connection.write_all(&HELLO[..5]).await.unwrap();
    // Longer than the stall timeout of requests without a checksum.
    tokio::time::sleep(Duration::from_millis(1200)).await;
    assert_eq!(node.offset(&id).await, 0);
    connection.write_all(&HELLO[5..]).await.unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 204"), "{response}");
}

fn head(id: &MaterialId, offset: usize, more: &str) -> String {
    format!(
        "PATCH /v1/uploads/{id} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTus-Resumable: 1.0.0\r\n\
         Upload-Offset: {offset}\r\nContent-Type: application/offset+octet-stream\r\n{more}\r\n\r\n"
    )
}

#[tokio::test]
async fn the_checksum_can_be_sent_in_a_trailer() {
    let node = TestNode::start().await;
    let id = material(4);
    node.reserve(&reserve(&id, 2 * HELLO.len() as u64)).await;
    let trailed = async |offset: usize, body: &str, trailer: &str| {
        let mut connection = TcpStream::connect(node.url.trim_start_matches("http://")).await.unwrap();
        let head = head(&id, offset, "Transfer-Encoding: chunked\r\nTrailer: Expires, upload-checksum");
        let request = format!("{head}{:x}\r\n{body}\r\n0\r\n{trailer}\r\n", body.len());
        connection.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        connection.read_to_string(&mut response).await.unwrap();
        response.split(' ').nth(1).unwrap().parse::<u16>().unwrap()
    };
    let right = format!("Upload-Checksum: {}\r\n", HELLO_DIGESTS[0]);
    assert_eq!(trailed(0, "hello w0rld", &right).await, MISMATCH);
    assert_eq!(trailed(0, "hello world", "").await, 400, "the declared trailer is missing");
    assert_eq!(trailed(0, "hello world", "Upload-Checksum: md5 XrY7\r\n").await, 400);
    assert_eq!(node.offset(&id).await, 0);
    assert_eq!(trailed(0, "hello world", &right).await, 204);
    assert_eq!(trailed(11, "hello world", &format!("Upload-Checksum: {}\r\n", HELLO_DIGESTS[1])).await, 204);
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), [HELLO; 2].concat());
}
