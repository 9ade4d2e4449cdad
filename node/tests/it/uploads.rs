//! Uploads: the tus 1.0.0 protocol and durability.

use crate::support::{FakeCoordinatorState, TestNode, bytes, code, config, hash, material, number, reserve};
use futures_util::StreamExt as _;
use microtome_proto::{Code, Generation, MaterialId, internal::ReplicaReport, internal::Reserve};
use reqwest::{Body, StatusCode};
use std::{convert::Infallible, os::unix::fs::MetadataExt as _};
use test_servers::{eventually, saw};
use tokio::{io::AsyncWriteExt as _, net::TcpStream, sync::mpsc};

const MIB: usize = 1 << 20;

/// A body fed through a channel. It ends when the sender is dropped.
fn slow_body() -> (mpsc::Sender<Vec<u8>>, Body) {
    let (sender, receiver) = mpsc::channel::<Vec<u8>>(1);
    let pieces = futures_util::stream::unfold(receiver, |mut receiver| async move {
        let piece = receiver.recv().await?;
        Some((Ok::<_, Infallible>(piece), receiver))
    });
    (sender, Body::wrap_stream(pieces.boxed()))
}

/// Waits until the file has the given length. Polling with HEAD could stop a writer that stalls for a second and lose
/// its in-flight data.
async fn wait_until_written(node: &TestNode, id: &MaterialId, data: &[u8]) {
    // The length says nothing, because the file is preallocated.
    let file = node.folder.path().join("incoming").join(id.as_str()).join("file");
    eventually("the bytes are written", || async { std::fs::read(&file).ok().filter(|file| file.starts_with(data)) })
        .await;
}

#[tokio::test]
async fn a_chunked_upload_becomes_a_verified_replica() {
    let node = TestNode::start().await;
    let (id, data) = (material(1), bytes(5 * MIB + 12_345, 1));
    let request = Reserve { blake3: Some(hash(&data).to_uppercase()), ..reserve(&id, data.len() as u64) };
    assert_eq!(node.reserve(&request).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(node.reserve(&request).await.status(), StatusCode::NO_CONTENT, "reserving is idempotent");

    let mut at = 0;
    for len in [1, 1000, 3 * MIB, 16_383, 0, MIB + 5, data.len()] {
        let end = (at + len).min(data.len());
        let response = node.patch(&id, at as u64, data[at..end].to_vec()).send().await.unwrap();
        assert_eq!(response.status(), StatusCode::NO_CONTENT);
        assert_eq!(number(&response, "upload-offset"), end as u64);
        assert_eq!(response.headers()["tus-resumable"], "1.0.0");
        assert_eq!(response.headers().contains_key("microtome-copies"), end == data.len());
        at = end;
    }
    let expected = ReplicaReport::Verified { generation: Generation(1), size: data.len() as u64, blake3: hash(&data) };
    node.coordinator.wait_for_report(&id, |report| *report == expected).await;

    let head = node.head(&id).await;
    assert_eq!(head.status(), StatusCode::OK, "HEAD still works after completion");
    assert_eq!(number(&head, "upload-offset"), data.len() as u64);
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
    let plain = node.folder.path().join("materials").join(id.as_str()).join("file");
    assert_eq!(std::fs::read(plain).unwrap(), data, "any tool can open it");
}

#[tokio::test]
async fn a_small_upload_is_made_durable_only_when_an_offset_is_reported() {
    let (node, id) = (TestNode::start().await, material(1));
    let is_durable = || node.folder.path().join("incoming").join(id.as_str()).join("incoming.json").exists();
    node.reserve(&reserve(&id, 100)).await;
    assert!(!is_durable());
    assert_eq!(number(&node.patch(&id, 0, vec![1; 40]).send().await.unwrap(), "upload-offset"), 40);
    assert!(is_durable());
}

#[tokio::test]
async fn an_upload_resumes_after_a_shutdown_and_after_a_crash() {
    let node = TestNode::start().await;
    let (id, data) = (material(2), bytes(3 * MIB + 777, 2));
    node.reserve(&reserve(&id, data.len() as u64)).await;
    node.patch(&id, 0, data[..2 * MIB + 100].to_vec()).send().await.unwrap();

    let crashed = node.crashed().await;
    let acknowledged = (2 * MIB + 100) as u64;
    assert_eq!(crashed.offset(&id).await, acknowledged, "acknowledged data is durable");
    let last = crashed.patch(&id, acknowledged, data[acknowledged as usize..].to_vec()).send().await.unwrap();
    assert_eq!(last.status(), StatusCode::NO_CONTENT);
    assert_eq!(crashed.file(&id).await.bytes().await.unwrap(), data);

    let (folder, coordinator) = node.stop().await;
    let node = TestNode::start_on(folder, coordinator).await;
    assert_eq!(node.offset(&id).await, acknowledged);
    let promised = node.coordinator.seen().last_heartbeat.as_ref().unwrap().report.disk_promised;
    // The node subtracts the file's blocks, which include those of the file system's index if it is fragmented.
    let index_max = 64 << 10;
    assert!(
        promised + index_max >= data.len() as u64 - acknowledged,
        "space for the rest is reserved again: {promised}"
    );
    node.patch(&id, acknowledged, data[acknowledged as usize..].to_vec()).send().await.unwrap();
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
}

/// A large file is preallocated, so an additional reservation would count its space twice.
#[tokio::test]
async fn the_space_of_a_large_upload_counts_once_even_after_a_restart() {
    let node = TestNode::start().await;
    let (id, size, data) = (material(25), 300 * MIB as u64, bytes(2 * MIB, 25));
    node.reserve(&reserve(&id, size)).await;
    let counts_once = async |node: &TestNode| {
        let file = node.folder.path().join("incoming").join(id.as_str()).join("file");
        let allocated = file.metadata().unwrap().blocks() * 512;
        let once = size..size + MIB as u64;
        let is_once = |promised: u64| once.contains(&(promised + allocated));
        let beat = |seen: &FakeCoordinatorState| {
            seen.last_heartbeat.as_ref().is_some_and(|beat| is_once(beat.report.disk_promised))
        };
        node.coordinator.wait("the space to count once", beat).await;
    };
    for (start, end) in [(0, MIB), (MIB, 2 * MIB)] {
        let sent = node.patch(&id, start as u64, data[start..end].to_vec()).send().await.unwrap();
        assert_eq!(number(&sent, "upload-offset"), end as u64);
        counts_once(&node).await;
    }
    let (folder, coordinator) = node.stop().await;
    coordinator.seen().last_heartbeat = None;
    let node = TestNode::start_on(folder, coordinator).await;
    counts_once(&node).await;
    assert_eq!(node.offset(&id).await, data.len() as u64);
}

/// Simulates a power failure by copying the folder while data is being written.
#[tokio::test]
async fn a_crash_during_a_request_loses_no_acknowledged_data() {
    let node = TestNode::start().await;
    let (id, data) = (material(3), bytes(8 * MIB, 3));
    node.reserve(&reserve(&id, data.len() as u64)).await;
    node.patch(&id, 0, data[..MIB].to_vec()).send().await.unwrap();
    let (sender, body) = slow_body();
    let sending = tokio::spawn(node.patch(&id, MIB as u64, body).send());
    for piece in data[MIB..6 * MIB].chunks(100_000) {
        sender.send(piece.to_vec()).await.unwrap();
    }
    let crashed = node.crashed().await;
    let offset = crashed.offset(&id).await;
    assert!(offset >= MIB as u64, "{offset}");
    let last = crashed.patch(&id, offset, data[offset as usize..].to_vec()).send().await.unwrap();
    assert_eq!(last.status(), StatusCode::NO_CONTENT);
    assert_eq!(crashed.file(&id).await.bytes().await.unwrap(), data);
    drop(sender);
    let _ = sending.await;
}

/// Simulates a killed client.
#[tokio::test]
async fn data_from_an_interrupted_connection_is_kept() {
    let node = TestNode::start().await;
    let (id, data) = (material(4), bytes(4 * MIB, 4));
    node.reserve(&reserve(&id, data.len() as u64)).await;
    let sent = 3 * MIB + 11;
    let head = format!(
        "PATCH /v1/uploads/{id} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\nTus-Resumable: 1.0.0\r\n\
         Upload-Offset: 0\r\nContent-Type: application/offset+octet-stream\r\n\r\n",
        data.len()
    );
    let mut connection = TcpStream::connect(node.url.trim_start_matches("http://")).await.unwrap();
    connection.write_all(head.as_bytes()).await.unwrap();
    connection.write_all(&data[..2 * MIB]).await.unwrap();
    // A node without logins refuses a connection that is closed before it has asked whose that is.
    wait_until_written(&node, &id, &data[..2 * MIB]).await;
    connection.write_all(&data[2 * MIB..sent]).await.unwrap();
    // As after a process exit, the kernel still delivers the buffered data.
    drop(connection);
    wait_until_written(&node, &id, &data[..sent]).await;
    assert_eq!(node.offset(&id).await, sent as u64);
    node.patch(&id, sent as u64, data[sent..].to_vec()).send().await.unwrap();
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
}

/// The older request hangs on a dead connection that the server has not detected.
#[tokio::test]
async fn the_newer_writer_takes_over_and_the_older_gets_an_error() {
    let node = TestNode::start().await;
    let (id, data) = (material(5), bytes(4 * MIB, 5));
    node.reserve(&reserve(&id, data.len() as u64)).await;
    let piece = 2 * MIB;
    let (sender, body) = slow_body();
    let older = tokio::spawn(node.patch(&id, 0, body).send());
    sender.send(data[..piece].to_vec()).await.unwrap();
    wait_until_written(&node, &id, &data[..piece]).await;
    // HEAD stops a stalled writer and returns the durable offset.
    eventually("the older writer is stopped", || async { (saw(node.offset(&id).await) == piece as u64).then_some(()) })
        .await;
    let older = older.await.unwrap().unwrap();
    assert_eq!(older.status(), StatusCode::LOCKED);

    let (second, body) = slow_body();
    let stalled = tokio::spawn(node.patch(&id, piece as u64, body).send());
    second.send(data[piece..=piece].to_vec()).await.unwrap();
    let newer = node.patch(&id, piece as u64, data[piece..].to_vec()).send().await.unwrap();
    drop(second);
    let stalled = stalled.await.unwrap().unwrap();
    // Either request may arrive first. One is fenced, and their data is never mixed.
    match newer.status() {
        StatusCode::NO_CONTENT => assert!(stalled.status().is_client_error()),
        StatusCode::CONFLICT => assert_eq!(stalled.status(), StatusCode::LOCKED),
        // Depends on whether the superseded request had written any data.
        StatusCode::LOCKED => assert!(matches!(stalled.status(), StatusCode::CONFLICT | StatusCode::NO_CONTENT)),
        other => panic!("{other}"),
    }
    if newer.status() != StatusCode::NO_CONTENT {
        let offset = node.offset(&id).await;
        node.patch(&id, offset, data[offset as usize..].to_vec()).send().await.unwrap();
    }
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
}

#[tokio::test]
async fn each_invalid_request_has_its_status_and_changes_nothing() {
    let node = TestNode::start().await;
    let (id, data) = (material(6), bytes(100_000, 6));
    node.reserve(&reserve(&id, data.len() as u64)).await;
    node.patch(&id, 0, data[..50_000].to_vec()).send().await.unwrap();
    let path = format!("/v1/uploads/{id}");
    let typed = || {
        let request = node.request("PATCH", &path).header("content-type", "application/offset+octet-stream");
        request.header("tus-resumable", "1.0.0").body("x")
    };

    let cases = [
        (node.patch(&id, 49_999, data[49_999..].to_vec()), 409, "offset_mismatch"),
        (node.patch(&id, 50_001, data[50_001..].to_vec()), 409, "offset_mismatch"),
        (node.patch(&id, 50_000, vec![0; 50_001]), 413, "too_large"),
        (node.patch(&id, u64::MAX, vec![0; 10]), 413, "too_large"),
        (node.request("PATCH", &path).header("tus-resumable", "1.0.0").body("x"), 415, "unsupported_media_type"),
        (node.request("PATCH", &path).header("upload-offset", "50000"), 412, "tus_version"),
        (typed().header("upload-offset", "x"), 400, "bad_request"),
        (typed().header("upload-offset", "-1"), 400, "bad_request"),
        (typed(), 400, "bad_request"),
        (node.request("PUT", &path).header("tus-resumable", "1.0.0"), 405, "method_not_allowed"),
        (node.request("GET", &path), 503, "unavailable"),
        (node.request("DELETE", &path).header("tus-resumable", "0.2.2"), 412, "tus_version"),
        (node.request("PATCH", "/v1/uploads/x").header("tus-resumable", "1.0.0"), 400, "bad_request"),
        (node.patch(&material(99), 0, "x"), 404, "not_found"),
    ];
    for (number, (request, status, expected)) in cases.into_iter().enumerate() {
        let response = request.send().await.unwrap();
        assert_eq!(response.status().as_u16(), status, "case {number}");
        if expected == "tus_version" {
            assert_eq!(response.headers()["tus-version"], "1.0.0");
        }
        assert_eq!(code(response).await, expected, "case {number}");
        assert_eq!(node.offset(&id).await, 50_000, "case {number}");
    }
    assert_eq!(node.head(&material(99)).await.status(), StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn a_chunked_body_cannot_exceed_the_upload_length() {
    let node = TestNode::start().await;
    let id = material(7);
    node.reserve(&reserve(&id, 100_000)).await;
    let (sender, body) = slow_body();
    let sending = tokio::spawn(node.patch(&id, 0, body).send());
    sender.send(vec![1; 60_000]).await.unwrap();
    sender.send(vec![2; 60_000]).await.unwrap();
    drop(sender);
    let response = sending.await.unwrap().unwrap();
    assert_eq!(response.status(), StatusCode::PAYLOAD_TOO_LARGE);
    assert!(node.offset(&id).await <= 100_000);
    assert!(node.coordinator.seen().reports.is_empty(), "the upload is not complete");
}

#[tokio::test]
async fn options_and_method_override_are_supported() {
    let node = TestNode::start().await;
    let id = material(8);
    node.reserve(&reserve(&id, 10)).await;
    let path = format!("/v1/uploads/{id}");
    let options = node.request("OPTIONS", &path).header("tus-resumable", "9").send().await.unwrap();
    assert_eq!(options.status(), StatusCode::NO_CONTENT);
    assert_eq!(options.headers()["tus-version"], "1.0.0");
    assert_eq!(options.headers()["tus-extension"], microtome_proto::tus::EXTENSIONS);
    assert!(number(&options, "tus-max-size") > 0);

    let patched = node
        .request("POST", &path)
        .header("x-http-method-override", "PATCH")
        .header("tus-resumable", "1.0.0")
        .header("content-type", "application/offset+octet-stream")
        .header("upload-offset", "0")
        .body("0123456789")
        .send()
        .await
        .unwrap();
    assert_eq!(patched.status(), StatusCode::NO_CONTENT);
    let head = node.request("POST", &path).header("x-http-method-override", "HEAD").send().await.unwrap();
    assert_eq!(head.headers()["upload-length"], "10");
    assert_eq!(head.headers()["cache-control"], "no-store");
    let metadata = microtome_proto::tus::parse_metadata(head.headers()["upload-metadata"].to_str().unwrap()).unwrap();
    assert_eq!(metadata["filename"], "Präparat 7.svs");
}

#[tokio::test]
async fn an_empty_upload_completes_on_reservation() {
    let node = TestNode::start().await;
    let id = material(9);
    assert_eq!(node.reserve(&reserve(&id, 0)).await.status(), StatusCode::NO_CONTENT);
    node.coordinator.wait_for_report(&id, |report| matches!(report, ReplicaReport::Verified { size: 0, .. })).await;
    assert_eq!(node.offset(&id).await, 0);
    assert_eq!(node.patch(&id, 0, "").send().await.unwrap().status(), StatusCode::NO_CONTENT);
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), "");
}

#[tokio::test]
async fn a_file_with_the_wrong_hash_is_rejected_and_deleted() {
    let node = TestNode::start().await;
    let (id, data) = (material(10), bytes(100_000, 10));
    let request = Reserve { blake3: Some(hash(b"something else")), ..reserve(&id, data.len() as u64) };
    node.reserve(&request).await;
    let response = node.patch(&id, 0, data.clone()).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::UNPROCESSABLE_ENTITY);
    assert_eq!(code(response).await, "hash_mismatch");
    node.coordinator.wait_for_report(&id, |report| matches!(report, ReplicaReport::Failed { .. })).await;
    assert_eq!(node.head(&id).await.status(), StatusCode::NOT_FOUND);
    assert_eq!(node.file(&id).await.status(), StatusCode::NOT_FOUND);
    assert_eq!(std::fs::read_dir(node.folder.path().join("incoming")).unwrap().count(), 0);
}

#[tokio::test]
async fn an_upload_that_does_not_fit_is_rejected_before_its_first_byte() {
    let node = TestNode::start().await;
    let response = node.reserve(&reserve(&material(11), 1 << 60)).await;
    assert_eq!(response.status().as_u16(), 507);
    assert_eq!(code(response).await, "no_space");
    // Reserved space is not available to other uploads.
    let beat = node.coordinator.seen().last_heartbeat.clone().unwrap();
    let most = beat.report.disk_free / 10 * 9;
    assert_eq!(node.reserve(&reserve(&material(12), most)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(node.reserve(&reserve(&material(13), most)).await.status().as_u16(), 507);
    let ended = node.request("DELETE", &format!("/v1/uploads/{}", material(12))).header("tus-resumable", "1.0.0");
    assert_eq!(ended.send().await.unwrap().status(), StatusCode::NO_CONTENT);
    assert_eq!(node.reserve(&reserve(&material(13), most)).await.status(), StatusCode::NO_CONTENT);
}

#[tokio::test]
async fn delete_ends_the_upload_and_its_material() {
    let node = TestNode::start().await;
    let id = material(14);
    node.reserve(&reserve(&id, 100)).await;
    node.patch(&id, 0, vec![0; 50]).send().await.unwrap();
    let delete = || node.request("DELETE", &format!("/v1/uploads/{id}")).header("tus-resumable", "1.0.0").send();
    assert_eq!(delete().await.unwrap().status(), StatusCode::NO_CONTENT);
    assert_eq!(node.coordinator.seen().deleted, std::slice::from_ref(&id));
    assert_eq!(node.head(&id).await.status(), StatusCode::NOT_FOUND);
    assert_eq!(delete().await.unwrap().status(), StatusCode::NOT_FOUND);
    assert_eq!(std::fs::read_dir(node.folder.path().join("incoming")).unwrap().count(), 0);
}

/// A restored cluster state does not know newer materials. A client's cleanup must not delete their replicas.
#[tokio::test]
async fn delete_keeps_a_complete_replica_that_the_coordinators_do_not_know() {
    let node = TestNode::start().await;
    let (whole, incomplete, data) = (material(31), material(32), bytes(100, 31));
    node.put(&whole, &data).await;
    node.reserve(&reserve(&incomplete, 100)).await;
    let delete = async |id: &MaterialId| {
        let request = node.request("DELETE", &format!("/v1/uploads/{id}")).header("tus-resumable", "1.0.0");
        request.send().await.unwrap().status()
    };
    for (rejection, status) in [(Code::NotFound, StatusCode::NOT_FOUND), (Code::Gone, StatusCode::GONE)] {
        node.coordinator.seen().rejects_deletions = Some(rejection);
        assert_eq!(delete(&whole).await, status);
        assert_eq!(node.file(&whole).await.bytes().await.unwrap(), data);
    }
    assert_eq!(delete(&incomplete).await, StatusCode::NO_CONTENT);
    assert_eq!(std::fs::read_dir(node.folder.path().join("incoming")).unwrap().count(), 0);
}

/// The assignment was withdrawn during the upload.
#[tokio::test]
async fn an_upload_that_the_coordinators_reject_is_not_acknowledged() {
    let node = TestNode::start().await;
    let id = material(12);
    node.reserve(&reserve(&id, 10)).await;
    {
        let mut seen = node.coordinator.seen();
        seen.rejects_reports = Some(Code::StaleGeneration);
        seen.to_be_dropped = vec![id.clone()];
    }
    let last = node.patch(&id, 0, "0123456789").send().await.unwrap();
    assert_eq!(last.status(), StatusCode::GONE);
    assert_eq!(code(last).await, "gone");
}

/// The coordinator may give the URL to the client immediately, and the node may crash at that moment.
#[tokio::test]
async fn a_reservation_is_durable_when_it_is_acknowledged() {
    let node = TestNode::start().await;
    let (id, data) = (material(21), bytes(100_000, 21));
    assert_eq!(node.reserve(&reserve(&id, data.len() as u64)).await.status(), StatusCode::NO_CONTENT);
    let crashed = node.crashed().await;
    assert_eq!(crashed.offset(&id).await, 0);
    let promised = crashed.coordinator.seen().last_heartbeat.as_ref().unwrap().report.disk_promised;
    assert_eq!(promised, data.len() as u64);
    crashed.patch(&id, 0, data.clone()).send().await.unwrap();
    assert!(crashed.file(&id).await.bytes().await.unwrap() == data);
}

/// After `no_space` the coordinators may move the upload, which would lose any data on this node.
#[tokio::test]
async fn no_space_is_returned_only_if_the_node_has_none_of_the_data() {
    let node = TestNode::start().await;
    let (incomplete, whole, new) = (material(22), material(23), material(24));
    node.reserve(&reserve(&incomplete, 1000)).await;
    node.patch(&incomplete, 0, vec![1; 10]).send().await.unwrap();
    node.put(&whole, &[2; 10]).await;
    let (folder, coordinator) = node.stop().await;
    let mut config = config(folder.path(), coordinator.url());
    config.reserve_bytes = Some(u64::MAX);
    let beats = coordinator.heartbeats();
    let node = TestNode::start_with(config, folder, coordinator).await;
    node.coordinator.wait("a heartbeat", |seen| seen.heartbeats > beats).await;
    let outcome = async |id: &MaterialId, generation: u64, size: u64| {
        let outcome = node.reserve(&Reserve { generation: Generation(generation), ..reserve(id, size) }).await;
        if outcome.status() == StatusCode::NO_CONTENT { "here".to_owned() } else { code(outcome).await }
    };
    assert_eq!(outcome(&new, 1, 1000).await, "no_space");
    assert_eq!(outcome(&incomplete, 1, 1000).await, "here");
    assert_eq!(outcome(&incomplete, 0, 1000).await, "stale_generation");
    assert_eq!(outcome(&whole, 1, 10).await, "here");
    assert_eq!(outcome(&whole, 2, 10).await, "not_ready");
    assert_eq!(node.offset(&incomplete).await, 10);
    // Data of an older assignment is deleted first, because that may free enough space.
    assert_eq!(outcome(&incomplete, 2, 1000).await, "no_space");
    assert!(!node.folder.path().join("incoming").join(incomplete.as_str()).exists());
    assert_eq!(node.head(&incomplete).await.status(), StatusCode::NOT_FOUND);
}
