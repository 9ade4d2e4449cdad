//! Very large numbers of connections.

use super::raw_http_client::address;
use crate::support::{
    harness::{Cluster, noise, with_short_timers},
    slides,
};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::net::TcpStream;
use tokio::io::AsyncReadExt as _;

/// Memory budget per idle connection.
const BYTES_PER_CONNECTION: u64 = 40 << 10;
/// File descriptors reserved for other uses and for other tests in this process.
const OWN_FILES: u64 = 4_000;

/// Opens `count` idle connections to each server, as plain sockets outside the runtime.
fn open_idle(count: usize, servers: &[&str]) -> Vec<TcpStream> {
    let all = (0..count).flat_map(|_| servers.iter());
    all.map(|url| TcpStream::connect(address(url)).unwrap()).collect()
}

/// Connections per server that the descriptor limit allows, up to 2,000, or 10,000 in `cargo xtask soak`.
fn connections_per_server() -> usize {
    let limits = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: limits.maximum, maximum: limits.maximum }).unwrap();
    let target = test_requirements::quick_or_long(2_000, 10_000);
    let limit = (limits.maximum.unwrap_or(1 << 20).saturating_sub(OWN_FILES) / 2).min(target);
    if limit < target {
        eprintln!(
            "the system lets this process have {:?} open files: {limit} idle connections to each",
            limits.maximum
        );
    }
    limit as usize
}

/// Idle connections use little memory.
#[tokio::test(flavor = "multi_thread")]
async fn thousands_of_idle_connections_do_not_block_other_clients() {
    let cluster = Cluster::start(1, 1).await;
    let (node, coordinator) = (&cluster.nodes[0], &cluster.coordinators[0]);
    let (slide, bytes) = slides::generate(cluster.dir.path(), 1500, 1000);
    let drawn = cluster.put("drawn.svs", &bytes, 1).await;
    let tile = format!("{}/tiles/{}/0/0_0.jpg", node.url, drawn.id);
    cluster.get(&tile).await;
    let before = [node, coordinator].map(|server| server.memory_bytes());
    let count = connections_per_server();
    let idle = tokio::task::spawn_blocking({
        let urls = [node.url.clone(), coordinator.url.clone()];
        move || open_idle(count, &[&urls[0], &urls[1]])
    });
    let _idle = idle.await.unwrap();

    // New connections, opened after the idle ones.
    let late = Cluster::fresh_http();
    let mut native = Vec::new();
    slide.native_tile(&bytes, 0, 0, 0, &mut native).unwrap();
    assert_eq!(late.get(&tile).send().await.unwrap().bytes().await.unwrap(), native);
    let material = cluster.put("meanwhile.bin", &noise(5_000_000, 4), 1).await;
    let list = late.get(format!("{}/v1/materials", coordinator.url)).send().await.unwrap();
    assert!(list.text().await.unwrap().contains(material.id.as_str()));
    let after = [node, coordinator].map(|server| server.memory_bytes());
    for ((before, after), server) in before.iter().zip(after).zip([node, coordinator]) {
        let limit = before + (64 << 20) + count as u64 * BYTES_PER_CONNECTION;
        assert!(after < limit, "{}: {before} bytes before, {after} with {count} connections", server.name);
    }
    for server in [node, coordinator] {
        assert!(!server.log().contains("cannot accept"), "{}", server.name);
    }
}

/// A server uses half of its descriptors for connections and keeps the rest for its work. Further clients wait until an
/// idle connection is closed.
#[tokio::test(flavor = "multi_thread")]
async fn clients_wait_at_the_connection_limit() {
    let mut specs = with_short_timers("slow_clients", 2);
    for spec in &mut specs {
        spec.prefix = ["sh", "-c", "ulimit -n 256; exec \"$0\" \"$@\""].map(str::to_owned).to_vec();
    }
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    let (node, coordinator) = (&cluster.nodes[0], &cluster.coordinators[0]);
    let creation = cluster.http.post(format!("{}/v1/uploads", coordinator.url));
    let bytes = noise(20_000_000, 5);
    let created = cluster.send(&creation.header("Tus-Resumable", "1.0.0").header("Upload-Length", bytes.len())).await;
    let url = created.headers()["location"].to_str().unwrap().to_owned();
    let (first, second) = bytes.split_at(1 << 20);
    assert_eq!(cluster.patch(&url, 0, first.to_vec()).await.status(), 204);

    let mut idle = open_idle(300, &[&node.url, &coordinator.url]);
    // Uses the existing connection or waits for a new one.
    assert_eq!(cluster.patch(&url, first.len() as u64, second.to_vec()).await.status(), 204);
    let late = Cluster::fresh_http();
    for server in [node, coordinator] {
        assert_eq!(late.get(format!("{}/healthz", server.url)).send().await.unwrap().status(), 200, "{}", server.name);
    }
    cluster.wait_until_arrived(&url.rsplit('/').next().unwrap().parse().unwrap()).await;
    for server in [node, coordinator] {
        assert!(!server.log().contains("Too many open files"), "{}: {}", server.name, server.log());
    }
    let last = idle.pop().unwrap();
    last.set_nonblocking(true).unwrap();
    let mut last = tokio::net::TcpStream::from_std(last).unwrap();
    assert_eq!(last.read(&mut [0; 1]).await.unwrap(), 0, "an idle connection is closed");
}
