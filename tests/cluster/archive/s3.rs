//! An archive on an S3 server that fails in several ways.

use super::{
    download,
    encryption::new_key,
    s3_test_server::{BUCKET, Garage, KEY_ID, SECRET_KEY},
    wait_for_failure, wait_until, wait_until_freed,
};
use crate::support::harness::{Cluster, eventually, loopback, noise};
use axum::{
    body::Body,
    extract::{Request, State},
    http::{Method, StatusCode},
    response::{IntoResponse as _, Response},
};
use std::{
    fs,
    sync::{Arc, Mutex},
};
use test_servers::saw;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::watch,
};

/// Forwards connections, and stalls once the allowed number of request bytes has passed.
struct Valve {
    address: String,
    allowed: Arc<watch::Sender<usize>>,
}

impl Valve {
    async fn start(target: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let valve = Self {
            address: listener.local_addr().unwrap().to_string(),
            allowed: Arc::new(watch::Sender::new(usize::MAX)),
        };
        let allowed = Arc::clone(&valve.allowed);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                if let Ok(server) = TcpStream::connect(&target).await {
                    tokio::spawn(forward(client, server, Arc::clone(&allowed)));
                }
            }
        });
        valve
    }

    async fn stall_after(&self, bytes: usize, start: impl Future) {
        self.allowed.send_replace(bytes);
        start.await;
        eventually("the transfer stalls", || async { (*self.allowed.borrow() == 0).then_some(()) }).await;
    }

    fn open(&self) {
        self.allowed.send_replace(usize::MAX);
    }
}

async fn forward(mut client: TcpStream, mut server: TcpStream, allowed: Arc<watch::Sender<usize>>) {
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) = (client.split(), server.split());
    let requests = async {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let len = from_client.read(&mut buffer).await.ok().filter(|len| *len > 0)?;
            allowed.subscribe().wait_for(|allowed| *allowed > 0).await.ok()?;
            allowed.send_modify(|allowed| *allowed = allowed.saturating_sub(len));
            to_server.write_all(&buffer[..len]).await.ok()?;
        }
    };
    tokio::select! {
        None::<()> = requests => {}
        _ = tokio::io::copy(&mut from_server, &mut to_client) => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_freed_with_a_wrong_key_a_full_bucket_or_a_killed_server() {
    let Some(mut garage) = Garage::new().await else { return };
    let (valve, folder) = (Valve::start(garage.address.clone()).await, tempfile::tempdir().unwrap());
    let key_file = folder.path().join("key");
    let config = format!(
        "[archives.cold]\nlocation = 's3://{BUCKET}/a folder/'\nendpoint = 'http://{}/'\nregion = 'garage'\n\
         access_key_id = '{KEY_ID}'\nsecret_key_file = {key_file:?}\n",
        valve.address
    );
    let specs = loopback(3);
    let mut cluster = Cluster::start_with(&specs[..1], &specs[1..], &config, None).await;
    // Three parts.
    let bytes = noise(17 << 20, 1);
    let id = cluster.put("reads.bam", &bytes, 2).await.id;
    cluster.wait_until_idle().await;

    fs::write(&key_file, "wrong").unwrap();
    garage.run(&format!("bucket set-quotas {BUCKET} --max-size 1MiB"));
    cluster.client.archive_material(&id).await.unwrap();
    wait_for_failure(&cluster, &id, "403").await;
    fs::write(&key_file, format!("\u{feff}{SECRET_KEY}\r\n")).unwrap();
    wait_for_failure(&cluster, &id, "quota").await;

    valve.stall_after(9 << 20, async { garage.run(&format!("bucket set-quotas {BUCKET} --max-size none")) }).await;
    garage.kill();
    wait_for_failure(&cluster, &id, "error sending request").await;

    // The writing node and the leader die, too.
    valve.stall_after(1 << 20, garage.start()).await;
    cluster.nodes.iter_mut().chain(&mut cluster.coordinators).for_each(|server| server.kill());
    assert!(cluster.nodes.iter().all(|node| Cluster::holds(node, &id)));
    valve.open();
    cluster.nodes.iter_mut().chain(&mut cluster.coordinators).for_each(|server| server.start());
    wait_until_freed(&cluster, &id).await;

    let specs = loopback(2);
    let other = Cluster::start_with(&specs[..1], &specs[1..], &config, None).await;
    assert_eq!(other.command_json(&["cluster", "recover", "--archive", "cold", "--dry-run"]), serde_json::json!([id]));
    drop(other);
    assert!(download(&cluster, &id) == bytes);
    cluster.command_json(&["materials", "archive", id.as_str()]);
    cluster.delete_for_good(&id).await;
    let has_one = |line: &str| line.split_whitespace().eq(["Objects:", "1"]);
    eventually("only the id file is left", || async {
        saw(garage.run(&format!("bucket info {BUCKET}"))).lines().any(has_one).then_some(())
    })
    .await;
}

/// A proxy's view of the writes to an S3 server.
#[derive(Default)]
struct Throttle {
    target: String,
    is_over: bool,
    refusals: usize,
    accepted_parts: usize,
    lists_saved: usize,
}

/// Refuses second parts, and writes without a checksum.
async fn throttle(State((seen, http)): State<(Arc<Mutex<Throttle>>, reqwest::Client)>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let (url, body) =
        (format!("http://{}{}", seen.lock().unwrap().target, head.uri), axum::body::to_bytes(body, usize::MAX).await);
    let is_write = head.method == Method::PUT;
    let Some(body) = body.ok().filter(|_| !is_write || head.headers.contains_key("x-amz-checksum-sha256")) else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    if url.contains("partNumber=2") && !seen.lock().unwrap().is_over {
        seen.lock().unwrap().refusals += 1;
        return (StatusCode::SERVICE_UNAVAILABLE, "<Error><Code>SlowDown</Code></Error>").into_response();
    }
    let response = http.request(head.method, &url).headers(head.headers).body(body).send().await.unwrap();
    let mut seen = seen.lock().unwrap();
    seen.accepted_parts += usize::from(url.contains("partNumber"));
    seen.lists_saved += usize::from(is_write && url.ends_with(".upload"));
    (response.status(), response.headers().clone(), Body::from_stream(response.bytes_stream())).into_response()
}

/// Three refusals failed a transfer, and the next one began from the start.
#[tokio::test(flavor = "multi_thread")]
async fn an_encrypted_upload_outlasts_throttling_and_resumes_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let (secret, key) = (folder.path().join("secret"), folder.path().join("key"));
    let (Some(garage), Some(_)) = (Garage::new().await, new_key(&key)) else { return };
    fs::write(&secret, SECRET_KEY).unwrap();
    let seen = Arc::new(Mutex::new(Throttle { target: garage.address.clone(), ..Throttle::default() }));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let config = format!(
        "[archives.cold]\nlocation = 's3://{BUCKET}'\nendpoint = 'http://{}'\nregion = 'garage'\n\
         access_key_id = '{KEY_ID}'\nsecret_key_file = {secret:?}\nencryption_key_file = {key:?}\n",
        listener.local_addr().unwrap()
    );
    let proxy = axum::Router::new().fallback(throttle).with_state((Arc::clone(&seen), Cluster::fresh_http()));
    tokio::spawn(axum::serve(listener, proxy).into_future());
    let (specs, bytes) = (loopback(2), noise(8 << 20, 1));
    let mut cluster = Cluster::start_with(&specs[..1], &specs[1..], &config, None).await;
    let id = cluster.put("reads.bam", &bytes, 1).await.id;
    cluster.client.archive_material(&id).await.unwrap();
    // At the start, after the first part, and when the retries of the second have run out.
    wait_until("one attempt has ended", || seen.lock().unwrap().lists_saved >= 3).await;
    let refusals = seen.lock().unwrap().refusals;
    wait_until("the next has begun", || seen.lock().unwrap().refusals > refusals).await;
    assert!(!cluster.client.material(&id).await.unwrap().archive.unwrap().failing);
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.wait_for_nodes(1).await;
    seen.lock().unwrap().is_over = true;
    wait_until_freed(&cluster, &id).await;
    assert_eq!(seen.lock().unwrap().accepted_parts, 2);
    assert!(download(&cluster, &id) == bytes);
}
