//! Cloning and deleting replicas.

use crate::support::{FakeCoordinatorState, TestNode, bytes, flip, hash, material, reserve};
use axum::{
    Router,
    body::Body,
    extract::{Path, State},
    http::{HeaderMap, StatusCode},
    response::{IntoResponse as _, Response},
    routing::get,
};
use microtome_proto::{
    Code, Generation, MaterialId,
    internal::{Order, ReplicaReport},
};
use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

const MIB: usize = 1 << 20;
const RANGE: usize = 8 * MIB;

fn clone_order(id: &MaterialId, generation: u64, data: &[u8], sources: &[&str]) -> Order {
    Order::Copy {
        material: id.clone(),
        generation: Generation(generation),
        size: data.len() as u64,
        blake3: hash(data),
        name: "a.svs".to_owned(),
        media_type: "image/tiff".to_owned(),
        sources: sources.iter().map(|url| (*url).to_owned()).collect(),
        concat: None,
        owner: None,
        description: None,
    }
}

fn is_verified(generation: u64) -> impl Fn(&ReplicaReport) -> bool {
    move |report| matches!(report, ReplicaReport::Verified { generation: found, .. } if found.0 == generation)
}

/// A proxy in front of a real node. It counts the bytes it serves, and can corrupt them or fail.
struct SourceProxy {
    url: String,
    real: String,
    sent: AtomicU64,
    corrupts: AtomicBool,
    /// Number of range requests to serve before failing.
    ranges_left: AtomicU64,
}

impl SourceProxy {
    async fn start(real: &TestNode, ranges_left: u64) -> Arc<Self> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = Arc::new(Self {
            url: format!("http://{}", listener.local_addr().unwrap()),
            real: real.url.clone(),
            sent: AtomicU64::new(0),
            corrupts: AtomicBool::new(false),
            ranges_left: AtomicU64::new(ranges_left),
        });
        let router = Router::new().route("/internal/v1/blobs/{id}/{what}", get(forward)).with_state(Arc::clone(&proxy));
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        proxy
    }

    fn sent(&self) -> u64 {
        self.sent.load(Ordering::SeqCst)
    }
}

async fn forward(
    State(proxy): State<Arc<SourceProxy>>,
    Path((id, what)): Path<(String, String)>,
    headers: HeaderMap,
) -> Response {
    let is_data = what == "data";
    let take = |left: u64| left.checked_sub(1);
    if is_data && proxy.ranges_left.fetch_update(Ordering::SeqCst, Ordering::SeqCst, take).is_err() {
        return StatusCode::NOT_FOUND.into_response();
    }
    let client = reqwest::Client::builder().no_proxy().tls_certs_only([]).build().unwrap();
    let mut request = client.get(format!("{}/internal/v1/blobs/{id}/{what}", proxy.real));
    for name in ["range", "authorization"] {
        if let Some(value) = headers.get(name) {
            request = request.header(name, value.clone());
        }
    }
    let response = request.send().await.unwrap();
    let (status, headers) = (response.status(), response.headers().clone());
    let mut body = response.bytes().await.unwrap().to_vec();
    if is_data {
        proxy.sent.fetch_add(body.len() as u64, Ordering::SeqCst);
        if proxy.corrupts.load(Ordering::SeqCst) {
            let middle = body.len() / 2;
            body[middle] ^= 1;
        }
    }
    (status, headers, Body::from(body)).into_response()
}

async fn source(id: &MaterialId, data: &[u8]) -> TestNode {
    let node = TestNode::start().await;
    node.put(id, data).await;
    node
}

/// Starts a clone that stalls after four ranges. Returns the source node, its proxy and the cloning node.
async fn stalled_clone(id: &MaterialId, data: &[u8]) -> (TestNode, Arc<SourceProxy>, TestNode) {
    let real = source(id, data).await;
    let proxy = SourceProxy::start(&real, 4).await;
    let node = TestNode::start().await;
    node.coordinator.order(clone_order(id, 1, data, &[&proxy.url]));
    node.coordinator
        .wait("four ranges", |seen| {
            let incoming = seen.last_heartbeat.as_ref().map(|beat| beat.incoming.clone()).unwrap_or_default();
            incoming.iter().any(|incoming| incoming.offset == 4 * RANGE as u64)
        })
        .await;
    (real, proxy, node)
}

#[tokio::test]
async fn a_clone_uses_all_sources_and_tolerates_a_corrupt_one() {
    let (id, data) = (material(1), bytes(5 * RANGE + 12_345, 1));
    let real = source(&id, &data).await;
    let (intact, corrupt) = (SourceProxy::start(&real, u64::MAX).await, SourceProxy::start(&real, u64::MAX).await);
    corrupt.corrupts.store(true, Ordering::SeqCst);
    let node = TestNode::start().await;
    node.coordinator.order(clone_order(&id, 7, &data, &[&corrupt.url, &intact.url, "http://127.0.0.1:1"]));
    node.coordinator.wait_for_report(&id, is_verified(7)).await;
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
    assert!(corrupt.sent() > 0, "the corrupt source was tried");
    assert_eq!(intact.sent(), data.len() as u64, "the intact source sent every byte exactly once");
    // The new replica can be a source itself.
    let third = TestNode::start().await;
    third.coordinator.order(clone_order(&id, 8, &data, &[&node.url]));
    third.coordinator.wait_for_report(&id, is_verified(8)).await;
    assert_eq!(third.file(&id).await.bytes().await.unwrap(), data);
}

#[tokio::test]
async fn an_interrupted_clone_resumes_and_fetches_nothing_twice() {
    let (id, data) = (material(2), bytes(6 * RANGE, 2));
    let (_real, proxy, node) = stalled_clone(&id, &data).await;
    let (folder, coordinator) = node.stop().await;
    coordinator.seen().orders.clear();
    let node = TestNode::start_on(folder, coordinator).await;
    let inventory = node.coordinator.seen().inventories.last().unwrap().clone();
    assert_eq!(inventory.incoming, [(id.clone(), Generation(1))], "the clone is reported as in progress");
    let first = proxy.sent();
    proxy.ranges_left.store(u64::MAX, Ordering::SeqCst);
    // A new assignment reuses the data of the old one.
    node.coordinator.order(clone_order(&id, 2, &data, &[&proxy.url]));
    node.coordinator.wait_for_report(&id, is_verified(2)).await;
    assert_eq!(first, 4 * RANGE as u64);
    assert_eq!(proxy.sent(), data.len() as u64, "nothing was fetched twice");
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
    let left: Vec<_> = std::fs::read_dir(node.folder.path().join("materials").join(id.as_str())).unwrap().collect();
    assert_eq!(left.len(), 4, "file, leaves, spine and manifest: {left:?}");
}

/// The four received ranges are served locally, and the other two are redirected.
#[tokio::test]
async fn the_received_ranges_of_a_clone_are_readable() {
    let (id, data) = (material(1), bytes(6 * RANGE, 4));
    let (real, _proxy, node) = stalled_clone(&id, &data).await;
    let mut received = Vec::new();
    for index in 0..6 {
        if node.part(&id, index * RANGE, 1).await.status() == StatusCode::PARTIAL_CONTENT {
            received.push(index);
        }
    }
    let missing = (0..6).find(|index| !received.contains(index)).unwrap();
    assert_eq!(received.len(), 4, "{received:?}");
    for &index in &received {
        let part = node.part(&id, index * RANGE + 5, RANGE - 5).await.bytes().await.unwrap();
        assert_eq!(part, data[index * RANGE + 5..(index + 1) * RANGE]);
    }
    let unavailable = node.part(&id, missing * RANGE, 10).await;
    assert_eq!(unavailable.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(
        node.file(&id).await.status(),
        StatusCode::SERVICE_UNAVAILABLE,
        "an incomplete file is not served as complete"
    );

    // The same holds after a restart without a new order, and damage is repaired as usual.
    let (folder, coordinator) = node.stop().await;
    coordinator.seen().orders.clear();
    coordinator.locate(&id, &[&real.url]);
    flip(&folder.path().join("incoming").join(id.as_str()).join("file"), (received[0] * RANGE + 7) as u64);
    let node = TestNode::start_on(folder, coordinator).await;
    for &index in &received {
        let part = node.part(&id, index * RANGE, 10).await;
        assert_eq!(part.status(), StatusCode::PARTIAL_CONTENT);
        assert_eq!(part.bytes().await.unwrap(), data[index * RANGE..][..10]);
    }
    let elsewhere = node.part(&id, missing * RANGE, 10).await;
    assert_eq!(elsewhere.status(), StatusCode::TEMPORARY_REDIRECT);
    assert!(elsewhere.headers()["location"].to_str().unwrap().starts_with(&real.url));
    node.coordinator.order(clone_order(&id, 1, &data, &[&real.url]));
    node.coordinator.wait_for_report(&id, is_verified(1)).await;
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
}

#[tokio::test]
async fn a_clone_order_for_an_existing_replica_only_updates_its_generation() {
    let (id, data) = (material(3), bytes(100_000, 3));
    let node = source(&id, &data).await;
    node.coordinator.order(clone_order(&id, 5, &data, &[]));
    node.coordinator.wait_for_report(&id, is_verified(5)).await;
    let (folder, coordinator) = node.stop().await;
    coordinator.seen().orders.clear();
    let node = TestNode::start_on(folder, coordinator).await;
    let held = node.coordinator.seen().inventories.last().unwrap().held.clone();
    assert_eq!(held[0].generation, Generation(5));
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
}

#[tokio::test]
async fn a_clone_without_disk_space_is_reported_and_leaves_no_files() {
    let node = TestNode::start().await;
    let id = material(4);
    node.coordinator.order(Order::Copy {
        material: id.clone(),
        generation: Generation(1),
        size: 1 << 60,
        blake3: hash(b""),
        name: "a".to_owned(),
        media_type: "image/tiff".to_owned(),
        sources: vec![],
        concat: None,
        owner: None,
        description: None,
    });
    node.coordinator.wait_for_report(&id, |report| matches!(report, ReplicaReport::Failed { .. })).await;
    assert_eq!(std::fs::read_dir(node.folder.path().join("incoming")).unwrap().count(), 0);
}

#[tokio::test]
async fn a_drop_order_deletes_complete_and_incomplete_replicas_but_not_newer_ones() {
    let (whole, half, upload, newer) = (material(5), material(6), material(7), material(8));
    let data = bytes(2 * RANGE, 5);
    let node = source(&whole, &data).await;
    let proxy = SourceProxy::start(&node, 0).await;
    node.put(&newer, &data).await;
    node.coordinator.order(clone_order(&newer, 9, &data, &[]));
    node.coordinator.wait_for_report(&newer, is_verified(9)).await;
    node.reserve(&reserve(&upload, 100)).await;
    node.coordinator.order(clone_order(&half, 1, &data, &[&proxy.url]));
    node.coordinator
        .wait("two transfers in progress", |seen| {
            seen.last_heartbeat.as_ref().is_some_and(|beat| beat.incoming.len() == 2)
        })
        .await;
    node.coordinator.seen().orders.clear();
    for id in [&whole, &half, &upload, &newer] {
        node.coordinator.order(Order::Drop {
            material: id.clone(),
            generation: Generation(1),
            half: false,
            blake3: None,
            keeps_upload: false,
        });
    }
    for id in [&whole, &half, &upload, &newer] {
        node.coordinator.wait_for_report(id, |report| matches!(report, ReplicaReport::Dropped { .. })).await;
    }
    for id in [&whole, &half, &upload] {
        assert_eq!(node.file(id).await.status(), StatusCode::NOT_FOUND, "{id}");
    }
    assert_eq!(node.file(&newer).await.status(), StatusCode::OK, "a replica with a newer generation is kept");
    assert_eq!(std::fs::read_dir(node.folder.path().join("incoming")).unwrap().count(), 0);
    // One heartbeat may already have been in flight.
    node.coordinator.wait_for_heartbeats(2).await;
    let beat = node.coordinator.seen().last_heartbeat.clone().unwrap();
    assert_eq!((beat.report.disk_promised, beat.report.materials), (0, 1));
    let (folder, _) = node.stop().await;
    assert_eq!(std::fs::read_dir(folder.path().join("trash")).unwrap().count(), 0, "it is deleted, not only moved");
}

/// The coordinator abandoned a transfer that completed before the order arrived. It may be the last replica.
#[tokio::test]
async fn an_order_to_drop_an_incomplete_replica_keeps_a_complete_one() {
    let (whole, half) = (material(5), material(6));
    let data = bytes(2 * RANGE, 5);
    let node = source(&whole, &data).await;
    let proxy = SourceProxy::start(&node, 0).await;
    node.coordinator.order(clone_order(&half, 1, &data, &[&proxy.url]));
    let in_progress = |count| {
        move |seen: &FakeCoordinatorState| seen.last_heartbeat.as_ref().is_some_and(|beat| beat.incoming.len() == count)
    };
    node.coordinator.wait("one transfer in progress", in_progress(1)).await;
    node.coordinator.seen().orders.clear();
    for id in [&whole, &half] {
        node.coordinator.order(Order::Drop {
            material: id.clone(),
            generation: Generation(1),
            half: true,
            blake3: None,
            keeps_upload: false,
        });
    }
    node.coordinator.wait("no transfer in progress", in_progress(0)).await;
    node.coordinator.wait_for_heartbeats(2).await;
    assert_eq!(node.file(&half).await.status(), StatusCode::NOT_FOUND);
    assert_eq!(node.file(&whole).await.status(), StatusCode::OK);
}

/// The first report may have been lost, or the cluster state may be wrong. Without a report the order would repeat
/// forever.
#[tokio::test]
async fn dropping_a_missing_replica_is_reported_as_done() {
    let node = TestNode::start().await;
    node.coordinator.order(Order::Drop {
        material: material(10),
        generation: Generation(3),
        half: false,
        blake3: None,
        keeps_upload: false,
    });
    let is_dropped = |report: &ReplicaReport| *report == ReplicaReport::Dropped { generation: Generation(3) };
    node.coordinator.wait_for_report(&material(10), is_dropped).await;
}

#[tokio::test]
async fn replicas_listed_in_the_inventory_response_are_deleted() {
    let (id, data) = (material(9), bytes(1000, 9));
    let node = source(&id, &data).await;
    let (folder, coordinator) = node.stop().await;
    coordinator.seen().to_be_dropped.push(id.clone());
    let node = TestNode::start_on(folder, coordinator).await;
    node.coordinator
        .wait("an empty node", |seen| seen.last_heartbeat.as_ref().is_some_and(|beat| beat.report.materials == 0))
        .await;
    assert_eq!(node.file(&id).await.status(), StatusCode::NOT_FOUND);
}

/// The assignment was withdrawn during the clone, so no order will ever mention the replica.
#[tokio::test]
async fn a_rejected_report_triggers_an_inventory_that_deletes_the_replica() {
    let (id, data) = (material(1), bytes(100_000, 9));
    let real = source(&id, &data).await;
    let node = TestNode::start().await;
    {
        let mut seen = node.coordinator.seen();
        seen.rejects_reports = Some(Code::StaleGeneration);
        seen.to_be_dropped = vec![id.clone()];
        seen.orders = vec![clone_order(&id, 7, &data, &[&real.url])];
    }
    node.coordinator.wait_for_report(&id, is_verified(7)).await;
    node.coordinator.seen().orders.clear();
    let is_listed = |held: &[microtome_proto::internal::InventoryEntry]| held.iter().any(|held| held.material == id);
    node.coordinator
        .wait("an inventory with the replica", |seen| seen.inventories.iter().any(|page| is_listed(&page.held)))
        .await;
    let folder = node.folder.path().join("materials").join(id.as_str());
    tokio::time::timeout(crate::support::TEST_TIMEOUT, async {
        while folder.exists() {
            node.coordinator.wait_for_heartbeats(1).await;
        }
    })
    .await
    .expect("it is dropped");
}

/// A clone fails while there is no leader, and is ordered again. The retry must wait until the failure report is
/// delivered, which would otherwise cancel it.
#[tokio::test]
async fn a_delayed_failure_report_does_not_cancel_a_newer_clone() {
    let (id, data) = (material(2), bytes(100_000, 2));
    let real = source(&id, &data).await;
    let node = TestNode::start().await;
    let too_large = match clone_order(&id, 1, &data, &[&real.url]) {
        Order::Copy { material, generation, blake3, name, media_type, sources, concat, owner, .. } => Order::Copy {
            material,
            generation,
            size: 1 << 60,
            blake3,
            name,
            media_type,
            sources,
            concat,
            owner,
            description: None,
        },
        other => other,
    };
    {
        let mut seen = node.coordinator.seen();
        seen.rejects_reports = Some(Code::NoLeader);
        seen.orders = vec![too_large];
    }
    let is_failed = |report: &ReplicaReport| matches!(report, ReplicaReport::Failed { .. });
    node.coordinator.wait_for_report(&id, is_failed).await;
    node.coordinator.seen().orders = vec![clone_order(&id, 1, &data, &[&real.url])];
    node.coordinator.wait_for_heartbeats(5).await;
    let beat = node.coordinator.seen().last_heartbeat.clone().unwrap();
    assert_eq!((beat.incoming.len(), beat.report.materials), (0, 0));
    node.coordinator.seen().rejects_reports = None;
    node.coordinator.wait_for_report(&id, is_verified(1)).await;
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
}

/// While the reservation was delayed, the upload completed elsewhere and a clone to this node started.
#[tokio::test]
async fn a_delayed_reservation_does_not_disturb_a_clone() {
    let (id, data) = (material(3), bytes(6 * RANGE, 3));
    let (real, _proxy, node) = stalled_clone(&id, &data).await;
    let late = node.reserve(&reserve(&id, data.len() as u64)).await;
    assert_eq!(late.status(), StatusCode::CONFLICT);
    assert_eq!(crate::support::code(late).await, "stale_generation");
    node.coordinator.seen().orders = vec![clone_order(&id, 1, &data, &[&real.url])];
    node.coordinator.wait_for_report(&id, is_verified(1)).await;
    assert!(node.file(&id).await.bytes().await.unwrap() == data);
}

/// The source's hash tree is damaged after it was verified. The source rebuilds it, and the clone continues.
#[tokio::test]
async fn a_clone_waits_for_its_only_source_to_repair_its_hash_tree() {
    let (id, data) = (material(4), bytes(3 * RANGE, 4));
    let real = source(&id, &data).await;
    assert!(real.file(&id).await.bytes().await.unwrap() == data);
    flip(&real.path(&id, "leaves"), 1000);
    let node = TestNode::start().await;
    node.coordinator.order(clone_order(&id, 1, &data, &[&real.url]));
    node.coordinator.wait_for_report(&id, is_verified(1)).await;
    assert!(node.file(&id).await.bytes().await.unwrap() == data);
}
