//! Node startup: recovery of the data folder, startup errors, and serving without a coordinator.

use crate::support::{FakeCoordinator, FakeCoordinatorState, TestNode, bytes, code, config, material, reserve};
use microtome_node::{Config, NodeError, run};
use microtome_proto::{
    Code, Generation, MaterialId,
    internal::{Order, ReplicaReport},
};
use reqwest::StatusCode;
use std::{fs, sync::Arc};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// Runs a node and returns the error with which it exits.
async fn startup_error(config: Config) -> NodeError {
    let running = run(config, CancellationToken::new(), oneshot::channel().0);
    tokio::time::timeout(crate::support::TEST_TIMEOUT, running).await.expect("it ends").unwrap_err()
}

#[tokio::test]
async fn a_folder_is_used_by_one_node_and_a_port_by_one_program() {
    let node = TestNode::start().await;
    let second = config(node.folder.path(), node.coordinator.url());
    let error = startup_error(second.clone()).await;
    assert!(matches!(error, NodeError::FolderInUse(_)), "{error}");
    assert!(error.to_string().contains("--data-dir"), "{error}");
    let taken = Config { listen: node.url.replace("http://", ""), ..second };
    let error = startup_error(taken).await;
    assert!(matches!(error, NodeError::Listen(_)), "{error}");
}

#[tokio::test]
async fn without_a_secret_it_stays_on_loopback() {
    let folder = tempfile::tempdir().unwrap();
    let open = Config { listen: "0.0.0.0:0".to_owned(), ..config(folder.path(), "http://127.0.0.1:1") };
    let error = startup_error(open).await;
    assert!(matches!(error, NodeError::Exposed(_)), "{error}");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "nothing was written");
}

#[tokio::test]
async fn a_folder_of_another_cluster_is_rejected_with_a_hint() {
    let folder = tempfile::tempdir().unwrap();
    let coordinator = FakeCoordinator::start().await;
    coordinator.seen().rejects_registrations = Some(Code::WrongCluster);
    let error = startup_error(config(folder.path(), coordinator.url())).await;
    assert!(matches!(error, NodeError::Rejected(_)), "{error}");
    assert!(error.to_string().contains("--data-dir") && !error.to_string().contains("empty"), "{error}");
}

#[tokio::test]
async fn a_removed_node_exits_and_explains_how_to_rejoin() {
    let folder = tempfile::tempdir().unwrap();
    let coordinator = FakeCoordinator::start().await;
    coordinator.seen().rejects_registrations = Some(Code::Gone);
    let error = startup_error(config(folder.path(), coordinator.url())).await;
    assert!(matches!(error, NodeError::Removed(_)), "{error}");
    assert!(error.to_string().contains("--new-identity"), "{error}");
}

#[tokio::test]
async fn a_node_serves_its_replicas_without_a_coordinator() {
    let node = TestNode::start().await;
    let (id, data) = (material(1), bytes(100_000, 1));
    node.put(&id, &data).await;
    let (folder, coordinator) = node.stop().await;
    coordinator.stop();
    let config = config(folder.path(), coordinator.url());
    let node = TestNode::start_with(config, folder, coordinator).await;
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
    assert_eq!(node.request("GET", "/healthz").send().await.unwrap().status(), StatusCode::OK);
    assert_eq!(node.request("GET", "/readyz").send().await.unwrap().status(), StatusCode::OK);
}

#[tokio::test]
async fn a_node_keeps_its_id_and_reports_its_inventory() {
    let node = TestNode::start().await;
    for number in [3, 1, 2] {
        node.put(&material(number), &bytes(10, 1)).await;
    }
    node.reserve(&reserve(&material(4), 100)).await;
    let (folder, coordinator) = node.stop().await;
    let node = TestNode::start_on(folder, coordinator).await;
    let seen = node.coordinator.seen();
    assert_eq!(seen.registered[0].instance, seen.registered[1].instance);
    assert_eq!(seen.registered[0].cluster, None);
    assert!(seen.registered[1].cluster.is_some());
    let inventory = seen.inventories.last().unwrap();
    let reported: Vec<_> = inventory.held.iter().map(|held| held.material.clone()).collect();
    assert_eq!(reported, [material(1), material(2), material(3)]);
    assert!(inventory.last);
    assert_eq!(inventory.incoming[0].0, material(4));
    let report = &seen.last_heartbeat.as_ref().unwrap().report;
    assert_eq!((report.materials, report.stored), (3, 30));
    assert!(report.disk_total > report.disk_free && report.disk_free > 0 && report.memory_total > 0);
}

#[tokio::test]
async fn a_notification_triggers_an_early_heartbeat() {
    let node = TestNode::start().await;
    node.put(&material(1), &bytes(10, 1)).await;
    let (folder, coordinator) = node.stop().await;
    coordinator.seen().heartbeat_ms = Some(60_000);
    let node = TestNode::start_on(folder, coordinator).await;
    node.coordinator.wait("a heartbeat", |seen| seen.registered.len() == 2 && seen.last_heartbeat.is_some()).await;
    node.coordinator.order(Order::Drop {
        material: material(1),
        generation: Generation(1),
        half: false,
        blake3: None,
        keeps_upload: false,
    });
    let response = node.request("POST", "/internal/v1/orders/due").send().await.unwrap();
    assert_eq!(response.status(), StatusCode::NO_CONTENT);
    let is_dropped = |report: &ReplicaReport| matches!(report, ReplicaReport::Dropped { .. });
    node.coordinator.wait_for_report(&material(1), is_dropped).await;
}

/// Simulates manual edits and data loss in the data folder.
#[tokio::test]
async fn invalid_entries_are_quarantined_and_the_rest_is_served() {
    let node = TestNode::start().await;
    let whole = material(1);
    for number in 1..=5 {
        node.put(&material(number), &bytes(50_000, u64::from(number))).await;
    }
    node.reserve(&reserve(&material(6), 2 << 20)).await;
    node.reserve(&reserve(&material(7), 2 << 20)).await;
    let (folder, coordinator) = node.stop().await;
    let materials = folder.path().join("materials");
    let incoming = folder.path().join("incoming");
    fs::write(materials.join("m-0000000002/manifest.json"), "{}").unwrap();
    fs::remove_file(materials.join("m-0000000003/manifest.json")).unwrap();
    fs::rename(materials.join("m-0000000005"), materials.join("m-0000000015")).unwrap();
    fs::write(materials.join("notes.txt"), "mine").unwrap();
    fs::create_dir(materials.join("Old Slides")).unwrap();
    fs::write(incoming.join("m-0000000006/incoming.json"), "nonsense").unwrap();
    fs::remove_file(incoming.join("m-0000000007/incoming.json")).unwrap();

    let node = TestNode::start_on(folder, coordinator).await;
    assert_eq!(node.file(&whole).await.bytes().await.unwrap(), bytes(50_000, 1));
    let reported: Vec<_> = node.coordinator.seen().inventories.last().unwrap().held.clone();
    assert_eq!(reported.iter().map(|held| &held.material).collect::<Vec<_>>(), [&whole, &material(4)]);
    let mut quarantined: Vec<_> = fs::read_dir(node.folder.path().join("set-aside"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .map(|name| name.rsplit_once('.').unwrap().0.to_owned())
        .collect();
    quarantined.sort();
    let expected = ["Old Slides", "m-0000000002", "m-0000000003", "m-0000000006", "m-0000000015", "notes.txt"];
    assert_eq!(quarantined, expected);
    assert_eq!(fs::read_dir(node.folder.path().join("incoming")).unwrap().count(), 0);
}

/// It may be the last replica.
#[tokio::test]
async fn a_truncated_replica_is_kept_and_serves_its_remaining_data() {
    let node = TestNode::start().await;
    let (short, long, data) = (material(1), material(2), bytes(100_000, 1));
    for id in [&short, &long] {
        node.put(id, &data).await;
    }
    let (folder, coordinator) = node.stop().await;
    let file = |id: &MaterialId| folder.path().join("materials").join(id.as_str()).join("file");
    fs::write(file(&short), &data[..70_000]).unwrap();
    fs::write(file(&long), [&data[..], b"more"].concat()).unwrap();
    let node = TestNode::start_on(Arc::clone(&folder), coordinator).await;
    let is_reported = |seen: &FakeCoordinatorState| {
        seen.last_heartbeat.as_ref().is_some_and(|beat| beat.damaged == [(short.clone(), Generation(1))])
    };
    node.coordinator.wait("a damaged replica", is_reported).await;
    assert_eq!(node.coordinator.seen().inventories.last().unwrap().held.len(), 2);
    assert!(node.file(&long).await.bytes().await.unwrap() == data);
    let part = node.request("GET", &format!("/internal/v1/blobs/{short}/data")).header("range", "bytes=0-65535");
    assert!(part.send().await.unwrap().bytes().await.unwrap() == data[..65_536]);
    assert_eq!(node.file(&short).await.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(fs::read_dir(folder.path().join("set-aside")).unwrap().count(), 0);
}

/// The node stopped between receiving the last byte and moving the folder.
#[tokio::test]
async fn a_fully_received_upload_is_completed_at_startup() {
    let node = TestNode::start().await;
    let (id, data) = (material(1), bytes(40_000, 1));
    node.put(&id, &data).await;
    node.reserve(&reserve(&material(2), data.len() as u64)).await;
    let (folder, _) = node.stop().await;
    let from = folder.path().join("materials/m-0000000001");
    let to = folder.path().join("incoming/m-0000000002");
    for name in ["file", "leaves"] {
        fs::copy(from.join(name), to.join(name)).unwrap();
    }
    let node = TestNode::start_on(folder, FakeCoordinator::start().await).await;
    node.coordinator.wait_for_report(&material(2), |_| true).await;
    assert_eq!(node.file(&material(2)).await.bytes().await.unwrap(), data);
}

/// An upload admitted after the inventory was taken would be considered lost.
#[tokio::test]
async fn no_upload_is_admitted_while_the_inventory_is_reported() {
    let (old, new) = (material(1), material(2));
    let node = TestNode::start().await;
    assert_eq!(node.reserve(&reserve(&old, 100)).await.status(), StatusCode::NO_CONTENT);
    let (folder, coordinator) = node.stop().await;
    let blocked = coordinator.inventory_gate.write().await;
    let config = config(folder.path(), coordinator.url());
    let node = TestNode::start_with(config, folder, Arc::clone(&coordinator)).await;
    let rejected = node.reserve(&reserve(&new, 100)).await;
    assert_eq!((rejected.status(), code(rejected).await.as_str()), (StatusCode::SERVICE_UNAVAILABLE, "not_ready"));
    assert_eq!(node.reserve(&reserve(&old, 100)).await.status(), StatusCode::NO_CONTENT, "this upload already exists");
    drop(blocked);
    coordinator.wait_for_heartbeats(1).await;
    assert_eq!(node.reserve(&reserve(&new, 100)).await.status(), StatusCode::NO_CONTENT);
}
