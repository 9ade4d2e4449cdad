//! Small disks filled by concurrent uploads or by other processes.

use crate::support::{
    FakeCoordinatorState, TestNode, bytes, code, config, flip, material, number, reserve, small_disk::SmallDisk,
};
use microtome_proto::{
    Generation,
    internal::{Order, ReplicaReport},
};
use reqwest::StatusCode;
use std::{fs, io::Write as _, sync::Arc};

const MIB: u64 = 1 << 20;
const DISK: u64 = 64 * MIB;
const RESERVE: u64 = 8 * MIB;

async fn start(folder: &Arc<tempfile::TempDir>) -> TestNode {
    let coordinator = crate::support::FakeCoordinator::start().await;
    let mut config = config(folder.path(), coordinator.url());
    config.reserve_bytes = Some(RESERVE);
    let node = TestNode::start_with(config, Arc::clone(folder), Arc::clone(&coordinator)).await;
    coordinator.wait_for_heartbeats(1).await;
    node
}

#[tokio::test]
#[ignore = "needs root"]
async fn racing_uploads_cannot_overfill_a_disk() {
    let folder = Arc::new(tempfile::tempdir().unwrap());
    let Some(_disk) = SmallDisk::mount(folder.path(), DISK) else { return };
    let node = start(&folder).await;
    let size = 12 * MIB;
    let requests: Vec<_> = (0..12).map(|nth| reserve(&material(nth), size)).collect();
    let responses = futures_util::future::join_all(requests.iter().map(|request| node.reserve(request))).await;
    let admitted: Vec<_> = (0..12).filter(|&nth| responses[nth].status() == StatusCode::NO_CONTENT).collect();
    assert_eq!(admitted.len() as u64, (DISK - RESERVE) / size, "as many uploads as fit are admitted");
    for response in responses.into_iter().filter(|response| response.status() != StatusCode::NO_CONTENT) {
        assert_eq!(response.status(), StatusCode::INSUFFICIENT_STORAGE);
        assert_eq!(code(response).await, "no_space");
    }
    let sent = admitted.iter().map(|&nth| {
        let id = material(nth as u32);
        node.patch(&id, 0, bytes(size as usize, nth as u64)).send()
    });
    for response in futures_util::future::join_all(sent).await {
        assert_eq!(response.unwrap().status(), StatusCode::NO_CONTENT, "reserved data fits");
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_disk_filled_by_another_process_rejects_new_data_and_recovers() {
    let folder = Arc::new(tempfile::tempdir().unwrap());
    let Some(_disk) = SmallDisk::mount(folder.path(), DISK) else { return };
    let node = start(&folder).await;
    let (old, id, other) = (material(1), material(2), material(3));
    node.put(&old, &bytes(2 << 20, 1)).await;
    let data = bytes(20 << 20, 2);
    node.reserve(&reserve(&id, data.len() as u64)).await;
    assert_eq!(node.patch(&id, 0, data[..10 << 20].to_vec()).send().await.unwrap().status(), StatusCode::NO_CONTENT);

    // Less than half of the reserve is left.
    let foreign = folder.path().join("foreign");
    fs::write(&foreign, vec![1; (DISK - 12 * MIB - RESERVE / 2 + MIB) as usize]).unwrap();
    node.coordinator
        .wait("a full disk", |seen| seen.last_heartbeat.as_ref().is_some_and(|beat| beat.report.disk_full))
        .await;
    // Keep the body small, so that it is fully sent before the response arrives.
    let rejected = node.patch(&id, 10 << 20, data[10 << 20..][..1000].to_vec()).send().await.unwrap();
    assert_eq!(rejected.status(), StatusCode::INSUFFICIENT_STORAGE);
    assert_eq!(code(rejected).await, "no_space");
    assert_eq!(node.reserve(&reserve(&other, 1000)).await.status(), StatusCode::INSUFFICIENT_STORAGE);
    let offset = node.offset(&id).await;
    assert!((10 << 20..data.len() as u64).contains(&offset), "received data is kept: {offset}");
    assert_eq!(node.file(&old).await.status(), StatusCode::OK, "reads still work");
    let report = node.coordinator.seen().last_heartbeat.clone().unwrap().report;
    assert_eq!(report.available_bytes(), 0);

    // Deletion works on a completely full disk.
    let mut filling = fs::File::options().append(true).open(&foreign).unwrap();
    while filling.write_all(&[1; 4096]).is_ok() {}
    drop(filling);
    node.coordinator.order(Order::Drop {
        material: old.clone(),
        generation: Generation(1),
        half: false,
        blake3: None,
        keeps_upload: false,
    });
    let is_dropped = |report: &ReplicaReport| matches!(report, ReplicaReport::Dropped { .. });
    node.coordinator.wait_for_report(&old, is_dropped).await;

    fs::remove_file(&foreign).unwrap();
    node.coordinator
        .wait("free space", |seen| seen.last_heartbeat.as_ref().is_some_and(|beat| !beat.report.disk_full))
        .await;
    let offset = node.offset(&id).await;
    let rest = node.patch(&id, offset, data[offset as usize..].to_vec()).send().await.unwrap();
    assert_eq!((rest.status(), number(&rest, "upload-offset")), (StatusCode::NO_CONTENT, data.len() as u64));
    assert!(node.file(&id).await.bytes().await.unwrap() == data);
}

/// A full disk cannot store the list of damaged groups, but the replica must still count as damaged after a restart.
/// Otherwise intact replicas could be deleted as surplus.
#[tokio::test]
#[ignore = "needs root"]
async fn damage_found_on_a_full_disk_is_remembered_after_a_restart() {
    let folder = Arc::new(tempfile::tempdir().unwrap());
    let Some(_disk) = SmallDisk::mount(folder.path(), DISK) else { return };
    let node = start(&folder).await;
    let id = material(1);
    node.put(&id, &bytes(1 << 20, 1)).await;
    let mut filling = fs::File::create(folder.path().join("foreign")).unwrap();
    while filling.write_all(&[1; 4096]).is_ok() {}
    flip(&node.path(&id, "file"), 100_000);
    assert_eq!(node.part(&id, 100_000, 10).await.status(), StatusCode::SERVICE_UNAVAILABLE);
    let is_damaged = |seen: &FakeCoordinatorState| {
        seen.last_heartbeat.as_ref().is_some_and(|beat| beat.damaged == [(id.clone(), Generation(1))])
    };
    node.coordinator.wait("the damage", is_damaged).await;
    node.stop().await;
    let node = start(&folder).await;
    node.coordinator.wait("the damage after the restart", is_damaged).await;

    // The replica counts as intact once this group is restored and a full scan has passed.
    fs::remove_file(folder.path().join("foreign")).unwrap();
    flip(&node.path(&id, "file"), 100_000);
    node.coordinator.wait("an intact replica", |seen| !is_damaged(seen)).await;
    assert!(!node.path(&id, "damaged.json").exists());
}
