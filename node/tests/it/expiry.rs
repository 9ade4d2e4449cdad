//! Expiry of abandoned uploads.

use crate::support::{FakeCoordinator, TestNode, bytes, config, material, number, reserve};
use microtome_proto::{Generation, internal::ReplicaReport};
use reqwest::StatusCode;
use std::{
    fs::File,
    sync::Arc,
    time::{Duration, SystemTime},
};

const SIZE: u64 = 3_000_000;

#[tokio::test]
async fn an_idle_upload_expires_and_releases_its_space() {
    let (folder, coordinator) = (Arc::new(tempfile::tempdir().unwrap()), FakeCoordinator::start().await);
    let mut config = config(folder.path(), coordinator.url());
    config.uploads_expire_after = Some(Duration::from_secs(1));
    let node = TestNode::start_with(config, folder, coordinator).await;
    node.coordinator.wait_for_heartbeats(1).await;
    let (abandoned, whole) = (material(1), material(2));
    let data = bytes(SIZE as usize, 1);
    let reserved = node.reserve(&reserve(&abandoned, SIZE)).await;
    assert!(reserved.headers().contains_key("upload-expires"));
    let patched = node.patch(&abandoned, 0, data[..1_000_000].to_vec()).send().await.unwrap();
    assert!(patched.headers()["upload-expires"].to_str().unwrap().ends_with(" GMT"));
    assert!(node.head(&abandoned).await.headers().contains_key("upload-expires"));
    node.put(&whole, &data).await;
    assert!(!node.head(&whole).await.headers().contains_key("upload-expires"));

    let is_failed = |report: &ReplicaReport| match report {
        ReplicaReport::Failed { generation, reason, .. } => {
            assert_eq!(*generation, Generation(1));
            assert!(reason.contains("1000000 of 3000000 bytes"), "{reason}");
            true
        }
        _ => false,
    };
    node.coordinator.wait_for_report(&abandoned, is_failed).await;
    node.coordinator
        .wait("the space to be released", |seen| {
            seen.last_heartbeat.as_ref().is_some_and(|beat| beat.report.disk_promised == 0)
        })
        .await;
    assert!(!node.folder.path().join("incoming").join(abandoned.as_str()).exists());
    assert_eq!(node.patch(&abandoned, 1_000_000, "late").send().await.unwrap().status(), StatusCode::NOT_FOUND);
    assert_eq!(node.file(&whole).await.bytes().await.unwrap(), data);
}

/// Idle time includes the node's downtime. A recently active upload does not expire.
#[tokio::test]
async fn idle_time_continues_across_restarts() {
    let node = TestNode::start().await;
    let (old, slow) = (material(3), material(4));
    for id in [&old, &slow] {
        node.reserve(&reserve(id, SIZE)).await;
        node.patch(id, 0, vec![1; 100]).send().await.unwrap();
    }
    assert!(!node.head(&old).await.headers().contains_key("upload-expires"), "expiry is disabled");
    let (folder, coordinator) = node.stop().await;
    let hour_ago = SystemTime::now() - Duration::from_secs(3600);
    for entry in folder.path().join("incoming").join(old.as_str()).read_dir().unwrap() {
        File::options().write(true).open(entry.unwrap().path()).unwrap().set_modified(hour_ago).unwrap();
    }
    // A restart does not reset the idle time.
    let node = TestNode::start_on(folder, coordinator).await;
    for id in [&old, &slow] {
        assert_eq!(node.offset(id).await, 100);
    }
    let (folder, coordinator) = node.stop().await;
    let mut config = config(folder.path(), coordinator.url());
    // The grace period after a start is a fraction of this.
    config.uploads_expire_after = Some(Duration::from_secs(24));
    let node = TestNode::start_with(config, folder, coordinator).await;
    let is_failed = |report: &ReplicaReport| matches!(report, ReplicaReport::Failed { .. });
    node.coordinator.wait_for_report(&old, is_failed).await;
    let head = node.head(&slow).await;
    assert_eq!((head.status(), number(&head, "upload-offset")), (StatusCode::OK, 100));
}
