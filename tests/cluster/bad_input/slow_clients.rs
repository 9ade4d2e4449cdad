//! Slow clients.

use super::raw_http_client::{RawResponse, connect, read, request};
use crate::support::harness::{Cluster, eventually, noise, token, with_short_timers};
use std::time::{Duration, Instant};
use test_servers::saw;
use tokio::{
    io::{AsyncWriteExt as _, split},
    net::TcpStream,
};

/// Time between the bytes of a slow writer.
const PAUSE: Duration = Duration::from_secs(1);

/// Sends `prefix`, then one byte per second until the server closes. Returns the response.
async fn send_slowly(url: &str, prefix: Vec<u8>) -> RawResponse {
    let mut stream = connect(url).await;
    stream.write_all(&prefix).await.unwrap();
    let (mut reading, mut writing) = stream.into_split();
    let trickle = tokio::spawn(async move {
        while writing.write_all(b"1").await.is_ok() {
            tokio::time::sleep(PAUSE).await;
        }
    });
    // The connection may be reset if it closes while a byte is in flight.
    let response = read(&mut reading).await;
    trickle.abort();
    response
}

/// The deadline is 20 s for a head and 30 s for a control request body, even if bytes keep arriving. Other clients are
/// served meanwhile.
#[tokio::test(flavor = "multi_thread")]
async fn trickled_heads_and_bodies_time_out() {
    let specs = with_short_timers("slow_clients", 4);
    let cluster = Cluster::start_at(&specs[..3], &specs[3..], None).await;
    let head = b"GET /healthz HTTP/1.1\r\nhost: localhost\r\nx-slow: ".to_vec();
    let body = request("POST /v1/materials", "content-type: application/json\r\ncontent-length: 100000\r\n", "");
    let heads = [&cluster.coordinators[0], &cluster.nodes[0]].map(|server| send_slowly(&server.url, head.clone()));
    // Covers the leader and the followers, which forward requests.
    let bodies = cluster.coordinators.iter().map(|server| send_slowly(&server.url, body.clone()));
    let slow = async { tokio::join!(futures_util::future::join_all(heads), futures_util::future::join_all(bodies)) };
    let others = async {
        for number in 0..5 {
            cluster.put(&format!("{number}.bin"), &noise(100_000, number), 1).await;
        }
    };
    let ((heads, bodies), ()) = tokio::join!(slow, others);
    assert!(heads.iter().all(|closed| closed.head.is_empty()), "a head that never ends gets no response");
    for rejected in bodies {
        assert_eq!((rejected.status(), rejected.code().as_str()), (408, "too_slow"));
    }
}

/// The TLS handshake and a connection's first byte each have a deadline of 20 s.
#[tokio::test(flavor = "multi_thread")]
async fn trickled_handshakes_time_out() {
    let secret = "a secret for tests of the slow";
    let specs = with_short_timers("slow_clients", 2);
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(secret)).await;
    let servers = [&cluster.coordinators[0], &cluster.nodes[0]];
    // It claims to be a ClientHello of 512 bytes.
    let hello = [0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc];
    let started = Instant::now();
    let slow = servers.map(|server| send_slowly(&server.url, hello.to_vec()));
    let silent = servers.map(|server| async {
        let mut stream = connect(&server.url).await;
        read(&mut stream).await
    });
    let slow = async { tokio::join!(futures_util::future::join_all(slow), futures_util::future::join_all(silent)) };
    let others = async {
        for server in servers {
            let metrics = cluster.http.get(format!("{}/metrics", server.url)).bearer_auth(token(secret));
            assert_eq!(cluster.send(&metrics).await.status(), 200);
        }
    };
    let ((slow, silent), ()) = tokio::join!(slow, others);
    assert!(slow.iter().chain(&silent).all(|closed| closed.body.is_empty() && !closed.head.starts_with("HTTP")));
    let took = started.elapsed();
    let least_s = if std::env::var_os("TEST_USUAL_TIMERS").is_some() { 15 } else { 3 };
    assert!(took >= Duration::from_secs(least_s), "{took:?}: moderately slow clients must not be dropped");
}

/// Received bytes are kept, and a resuming client is not blocked.
#[tokio::test(flavor = "multi_thread")]
async fn a_trickled_upload_keeps_its_bytes_and_yields_to_a_newer_request() {
    let cluster = Cluster::start(1, 1).await;
    let bytes = noise(100_000, 9);
    let creation = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url));
    let created = cluster.send(&creation.header("Tus-Resumable", "1.0.0").header("Upload-Length", bytes.len())).await;
    let url = created.headers()["location"].to_str().unwrap().to_owned();
    let path = url.strip_prefix(&cluster.nodes[0].url).unwrap();
    let headers = format!(
        "tus-resumable: 1.0.0\r\nupload-offset: 0\r\ncontent-type: application/offset+octet-stream\r\n\
         content-length: {}\r\n",
        bytes.len()
    );
    let mut stream: TcpStream = connect(&cluster.nodes[0].url).await;
    stream.write_all(&request(&format!("PATCH {path}"), &headers, "")).await.unwrap();
    let (mut reading, mut writing) = split(stream);
    let sent = bytes.clone();
    let trickle = tokio::spawn(async move {
        for byte in sent {
            if writing.write_all(&[byte]).await.is_err() {
                break;
            }
            // The node takes a writer for stalled after one such pause, and a HEAD must come before the next byte.
            tokio::time::sleep(3 * PAUSE).await;
        }
    });
    let offset = || async {
        let head = cluster.http.head(&url).header("Tus-Resumable", "1.0.0").send().await.unwrap();
        assert_eq!(head.status(), 200);
        head.headers()["upload-offset"].to_str().unwrap().parse::<u64>().unwrap()
    };
    // HEAD reports the offset without waiting for the PATCH to finish.
    let kept = eventually("a non-zero offset", || async { Some(saw(offset().await)).filter(|&kept| kept > 0) }).await;
    assert!(kept < 1000, "{kept}");
    eventually("the newer request succeeds", || async {
        let from = saw(offset().await);
        let response = cluster.patch(&url, from, bytes[from as usize..].to_vec()).await;
        (response.status() == 204).then_some(())
    })
    .await;
    // The older request gets a response, or was already ended by the HEAD.
    read(&mut reading).await;
    trickle.abort();
    let id = url.rsplit('/').next().unwrap().parse().unwrap();
    let material = cluster.wait_until_arrived(&id).await;
    assert_eq!(material.blake3.as_deref(), Some(crate::support::harness::blake3(&bytes).as_str()));
}
