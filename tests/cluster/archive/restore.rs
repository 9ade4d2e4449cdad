//! What archived materials keep when the cluster state goes back to a backup.

use super::{download, error_of, put_archived, start_with_folder, wait_for_evidence, wait_until, wait_until_freed};
use crate::support::harness::Cluster;
use microtome_proto::{
    Code, MaterialId,
    evidence::EvidenceState::{Failed, Good},
};
use serde_json::json;
use std::fs;

/// Manifests kept the name and expiry from the day of archiving, and had no hold.
#[tokio::test(flavor = "multi_thread")]
async fn the_newest_description_wins_and_no_copy_is_deleted_during_the_review() {
    let parent = tempfile::tempdir().unwrap();
    let mut cluster = start_with_folder(parent.path(), "").await;
    let (folder, away) = (parent.path().join("first"), parent.path().join("away"));
    let (known, unwanted) =
        (put_archived(&cluster, "wrong", b"1").await, put_archived(&cluster, "unwanted", b"2").await);
    let archived_later = cluster.put("wrong", b"3", 1).await.id;
    cluster.command_json(&["cluster", "backup", "nightly"]);
    cluster.client.archive_material(&archived_later).await.unwrap();
    wait_until_freed(&cluster, &archived_later).await;
    let unknown = put_archived(&cluster, "wrong", b"4").await;
    let manifest = |id: &MaterialId| fs::read_to_string(folder.join(format!("{id}/manifest.json"))).unwrap_or_default();
    for id in [&known, &archived_later, &unknown] {
        patch(&cluster, id.as_str(), json!({ "name": "right" })).await;
        patch(&cluster, &format!("{id}/hold"), json!({ "legal_hold": "a claim" })).await;
        wait_until("the manifest has the hold", || manifest(id).contains("a claim")).await;
    }

    cluster.coordinators[0].kill();
    let data = cluster.coordinators[0].data_dir.clone();
    fs::remove_dir_all(&data).unwrap();
    cluster.nodes[0].kill();
    fs::rename(&folder, &away).unwrap();
    cluster.command_json(&[
        "cluster",
        "restore",
        "nightly",
        "--config",
        "cluster.toml",
        "--id",
        "1",
        "--data-dir",
        data.to_str().unwrap(),
    ]);
    cluster.coordinators[0].start();
    cluster.nodes[0].start();
    wait_for_evidence(&cluster, "archive", Failed, "does not exist").await;
    assert!(error_of(&cluster, &["cluster", "review", "--end"]).contains("Archives that have not been read"));
    let url = format!("{}/v1/materials/{known}", cluster.coordinators[0].url);
    assert!(!cluster.http.delete(url).send().await.unwrap().status().is_success());
    // A later change must not outvote the hold that the state has yet to learn of.
    patch(&cluster, known.as_str(), json!({ "name": "newest" })).await;
    fs::rename(&away, &folder).unwrap();
    wait_for_evidence(&cluster, "archive", Failed, unknown.as_str()).await;
    cluster.delete_for_good(&unwanted).await;
    assert_eq!(cluster.command_json(&["cluster", "recover", "--archive", "cold", "--dry-run"]), json!([unknown]));
    cluster.command_json(&["cluster", "recover", "--archive", "cold"]);
    for (id, name) in [(&known, "newest"), (&archived_later, "right"), (&unknown, "right")] {
        assert_eq!(cluster.client.material(id).await.unwrap().name, name);
        assert_eq!(cluster.client.delete_material(id).await.unwrap_err().code(), Some(Code::OnHold));
        wait_until("the manifest has both", || manifest(id).contains(name) && manifest(id).contains("a claim")).await;
    }
    assert_eq!(download(&cluster, &archived_later), b"3");
    wait_for_evidence(&cluster, "archive", Good, "").await;
    assert!(manifest(&unwanted).contains("unwanted"));
    cluster.command_json(&["cluster", "review", "--end"]);
    wait_until("the copy is deleted", || manifest(&unwanted).is_empty()).await;
}

async fn patch(cluster: &Cluster, path: &str, body: serde_json::Value) {
    let url = format!("{}/v1/materials/{path}", cluster.coordinators[0].url);
    cluster.send(&cluster.http.patch(url).json(&body)).await.error_for_status().unwrap();
}
