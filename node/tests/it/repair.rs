//! Detection and repair of damaged replicas.

use crate::support::{FakeCoordinator, TEST_TIMEOUT, TestNode, bytes, code, config, flip, material};
use microtome_proto::{Generation, MaterialId, internal::ReplicaReport};
use reqwest::StatusCode;
use std::{fs, sync::Arc, time::Duration};

const GROUP: u64 = 16 << 10;
const LEN: usize = 3 << 20;

/// Starts two nodes that have the same material and can locate each other.
async fn two_replicas(id: &MaterialId, data: &[u8]) -> (TestNode, TestNode) {
    let (one, other) = (TestNode::start().await, TestNode::start().await);
    for node in [&one, &other] {
        node.put(id, data).await;
        node.coordinator.locate(id, &[&one.url, &other.url]);
    }
    (one, other)
}

async fn metric(node: &TestNode, name: &str) -> u64 {
    let text = node.request("GET", "/metrics").send().await.unwrap().text().await.unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).unwrap();
    line.parse().unwrap()
}

async fn wait_for_damaged(node: &TestNode, damaged: &[(MaterialId, Generation)]) {
    let is_expected = |reported: &Vec<_>| reported == damaged;
    node.coordinator
        .wait("the expected list of damaged replicas", |seen| {
            seen.last_heartbeat.as_ref().is_some_and(|beat| is_expected(&beat.damaged))
        })
        .await;
}

#[tokio::test]
async fn reading_a_damaged_replica_returns_correct_data_and_repairs_it() {
    let (id, data) = (material(1), bytes(LEN, 1));
    let (one, _other) = two_replicas(&id, &data).await;
    for offset in [0, 5 * GROUP + 7, LEN as u64 - 1] {
        flip(&one.path(&id, "file"), offset);
    }
    let response = one.file(&id).await;
    assert_eq!(response.status(), StatusCode::OK, "the request is not redirected");
    assert!(response.bytes().await.unwrap() == data);
    assert!(fs::read(one.path(&id, "file")).unwrap() == data, "the file on disk is repaired");
    assert_eq!(metric(&one, "microtome_repaired_groups_total").await, 3);
    assert!(metric(&one, "microtome_damaged_reads_total").await > 0);
    wait_for_damaged(&one, &[]).await;
}

#[tokio::test]
async fn two_replicas_with_different_damage_repair_each_other() {
    let (id, data) = (material(1), bytes(LEN, 2));
    let (one, other) = two_replicas(&id, &data).await;
    flip(&one.path(&id, "file"), 3 * GROUP);
    flip(&other.path(&id, "file"), 4 * GROUP);
    let (a, b) = tokio::join!(one.file(&id), other.file(&id));
    assert!(a.bytes().await.unwrap() == data && b.bytes().await.unwrap() == data);
}

/// The read must neither return wrong data nor hang.
#[tokio::test]
async fn damage_in_all_replicas_is_an_error_and_is_reported_until_repaired() {
    let (id, data) = (material(1), bytes(LEN, 3));
    let (one, other) = two_replicas(&id, &data).await;
    for node in [&one, &other] {
        flip(&node.path(&id, "file"), 5);
    }
    let part = |node: &TestNode, range: &str| {
        node.request("GET", &format!("/internal/v1/blobs/{id}/data")).header("range", range.to_owned()).send()
    };
    let response = part(&one, "bytes=0-9").await.unwrap();
    assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(code(response).await, "unavailable");
    wait_for_damaged(&one, &[(id.clone(), Generation(1))]).await;
    wait_for_damaged(&other, &[(id.clone(), Generation(1))]).await;
    let rest = part(&one, &format!("bytes={GROUP}-")).await.unwrap();
    assert!(rest.bytes().await.unwrap() == data[GROUP as usize..], "other groups are served");
    let report = one.coordinator.seen().last_heartbeat.clone().unwrap().report;
    assert_eq!((report.damaged, report.mended), (1, 0));

    // Restore one replica.
    flip(&other.path(&id, "file"), 5);
    for node in [&one, &other] {
        wait_for_damaged(node, &[]).await;
    }
    assert!(one.file(&id).await.bytes().await.unwrap() == data);
}

#[tokio::test]
async fn the_scrub_repairs_unread_data_and_keeps_its_schedule_after_a_restart() {
    let (id, data) = (material(1), bytes(LEN, 4));
    let (one, other) = two_replicas(&id, &data).await;
    let lone = material(0);
    one.put(&lone, &data[..LEN / 2]).await;
    let (folder, coordinator) = one.stop().await;
    let quick = |coordinator: &FakeCoordinator, folder: &tempfile::TempDir| {
        let mut config = config(folder.path(), coordinator.url());
        (config.scrub_bytes_per_s, config.scrub_every) = (1 << 30, Duration::from_secs(86_400));
        config
    };
    let file = folder.path().join("materials").join(id.as_str()).join("file");
    let mut wrong = data.clone();
    wrong[LEN / 2] ^= 1;
    fs::write(&file, &wrong).unwrap();
    // Unrepairable damage does not stop the scrub.
    let lonely = folder.path().join("materials").join(lone.as_str()).join("file");
    let mut only = fs::read(&lonely).unwrap();
    only[0] ^= 1;
    fs::write(&lonely, &only).unwrap();
    let config = quick(&coordinator, &folder);
    let one = TestNode::start_with(config, Arc::clone(&folder), Arc::clone(&coordinator)).await;
    coordinator.locate(&id, &[&one.url, &other.url]);
    let is_finished = |seen: &crate::support::coordinator::FakeCoordinatorState| {
        let beat = seen.last_heartbeat.as_ref();
        beat.and_then(|beat| beat.report.scrub.as_ref()).is_some_and(|scrub| scrub.finished_at.is_some())
    };
    coordinator.wait("a scrub", is_finished).await;
    let report = coordinator.seen().last_heartbeat.clone().unwrap().report;
    let scrub = report.scrub.unwrap();
    let read = LEN as u64 + LEN as u64 / 2;
    assert_eq!((scrub.read, scrub.left, scrub.damaged, report.mended), (read, 0, 2, 1));
    wait_for_damaged(&one, &[(lone, Generation(1))]).await;
    assert!(fs::read(&file).unwrap() == data);

    // The next round is due in a day, even after a restart.
    let (folder, coordinator) = one.stop().await;
    let config = quick(&coordinator, &folder);
    let _one = TestNode::start_with(config, folder, Arc::clone(&coordinator)).await;
    coordinator.wait_for_heartbeats(3).await;
    let again = coordinator.seen().last_heartbeat.clone().unwrap().report.scrub.unwrap();
    assert_eq!((again.started_at, again.finished_at), (scrub.started_at, scrub.finished_at));
}

/// More groups are damaged than can be recorded, so a full scan is needed.
#[tokio::test]
async fn a_heavily_damaged_replica_is_intact_only_after_a_full_repair() {
    let (id, data) = (material(1), bytes(1200 * GROUP as usize, 7));
    let (one, other) = two_replicas(&id, &data).await;
    let (folder, coordinator) = one.stop().await;
    let file = folder.path().join("materials").join(id.as_str()).join("file");
    fs::write(&file, &data[..GROUP as usize]).unwrap();
    coordinator.locate(&id, &[]);
    let one = TestNode::start_on(Arc::clone(&folder), coordinator).await;
    wait_for_damaged(&one, &[(id.clone(), Generation(1))]).await;
    one.coordinator.locate(&id, &[&other.url]);
    wait_for_damaged(&one, &[]).await;
    assert!(fs::read(&file).unwrap() == data);
}

#[tokio::test]
async fn a_replica_with_a_missing_file_is_quarantined_and_reported() {
    let (id, data) = (material(1), bytes(LEN, 5));
    let (one, other) = two_replicas(&id, &data).await;
    fs::remove_file(one.path(&id, "file")).unwrap();
    let response = one.file(&id).await;
    assert_eq!(response.status(), StatusCode::TEMPORARY_REDIRECT);
    assert!(response.headers()["location"].to_str().unwrap().starts_with(&other.url));
    let is_failed = |report: &ReplicaReport| matches!(report, ReplicaReport::Failed { generation: Generation(1), .. });
    // It is kept while the cluster state counts it, because the other replica could be deleted as surplus.
    wait_for_damaged(&one, &[(id.clone(), Generation(1))]).await;
    assert!(one.path(&id, "manifest.json").exists());
    one.coordinator.locate(&id, &[&other.url]);
    one.coordinator.wait_for_report(&id, is_failed).await;
    assert!(!one.path(&id, "manifest.json").exists());
    assert_eq!(fs::read_dir(one.folder.path().join("set-aside")).unwrap().count(), 1);
    wait_for_damaged(&one, &[]).await;
}

/// A damaged replica is better than none.
#[tokio::test]
async fn the_last_replica_is_never_quarantined() {
    let (id, data) = (material(1), bytes(LEN, 6));
    let node = TestNode::start().await;
    node.put(&id, &data).await;
    node.coordinator.locate(&id, &[&node.url]);
    let (file, beside) = (node.path(&id, "file"), node.folder.path().join("beside"));
    fs::rename(&file, &beside).unwrap();
    assert_eq!(node.file(&id).await.status(), StatusCode::SERVICE_UNAVAILABLE);
    wait_for_damaged(&node, &[(id.clone(), Generation(1))]).await;
    assert!(node.path(&id, "manifest.json").exists());
    let reports = node.coordinator.seen().reports.clone();
    assert!(!reports.iter().any(|(_, report)| matches!(report, ReplicaReport::Failed { .. })), "{reports:?}");
    fs::rename(&beside, &file).unwrap();
    wait_for_damaged(&node, &[]).await;
    assert!(node.file(&id).await.bytes().await.unwrap() == data);
}

/// Otherwise the replica would count as intact after a restart, and others could be deleted as surplus.
#[tokio::test]
async fn a_failed_write_of_the_damage_list_is_retried() {
    let (id, data) = (material(1), bytes(LEN, 8));
    let node = TestNode::start().await;
    node.put(&id, &data).await;
    let list_path = node.path(&id, "damaged.json");
    fs::create_dir_all(list_path.join("in the way")).unwrap();
    flip(&node.path(&id, "file"), 5);
    assert_eq!(node.part(&id, 0, 10).await.status(), StatusCode::SERVICE_UNAVAILABLE);
    wait_for_damaged(&node, &[(id.clone(), Generation(1))]).await;
    fs::remove_dir_all(&list_path).unwrap();
    let written = async {
        while !list_path.is_file() {
            node.coordinator.wait_for_heartbeats(1).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, written).await.expect("the damage list is written");
    let (folder, coordinator) = node.stop().await;
    coordinator.seen().last_heartbeat = None;
    let node = TestNode::start_on(folder, coordinator).await;
    wait_for_damaged(&node, &[(id.clone(), Generation(1))]).await;
    flip(&node.path(&id, "file"), 5);
    wait_for_damaged(&node, &[]).await;
    assert!(!list_path.exists());
}
