//! Files on the nodes are kept and recovered when coordinators are rolled back or lost.

use crate::support::harness::{Cluster, eventually, noise};
use microtome_proto::{
    Code, MaterialId,
    material::{Material, PatchMaterial},
};
use serde_json::Value;
use std::{collections::BTreeSet, fs, path::Path, process::Command};

/// Replaces a folder by a copy of another.
fn copy_folder(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}

/// The ids in a list that a command printed.
fn ids(list: &Value) -> BTreeSet<MaterialId> {
    list.as_array().unwrap().iter().map(|item| item["material"].as_str().unwrap().parse().unwrap()).collect()
}

/// The output of `recover --dry-run` once all nodes have reported their inventories.
async fn unknown_files(cluster: &Cluster, count: usize) -> Value {
    eventually(&format!("{count} unknown files"), || async {
        let report = cluster.command_json(&["cluster", "recover", "--dry-run"]);
        let is_whole = |item: &Value| item["nodes"].as_array().is_some_and(|nodes| nodes.len() == 2);
        let items = report["recovered"].as_array()?;
        (items.len() == count && items.iter().all(is_whole)).then_some(report)
    })
    .await
}

async fn assert_contents(cluster: &Cluster, material: &Material, bytes: &[u8]) {
    let whole = cluster.wait_until_replicated(&material.id).await;
    assert_eq!(whole.blake3, material.blake3);
    for replica in &whole.replicas {
        let url = format!("{}/v1/materials/{}/file", replica.url, material.id);
        assert!(cluster.get(&url).await == bytes, "{} has different bytes at {}", material.id, replica.node);
    }
}

/// Like restoring a virtual machine from yesterday's backup. Version 0.6.0 reused the ids of newer files, and the nodes
/// deleted those files.
#[tokio::test(flavor = "multi_thread")]
async fn files_that_are_newer_than_a_restored_coordinator_are_kept_and_recovered() {
    let mut cluster = Cluster::start(1, 2).await;
    let mut old = Vec::new();
    for seed in 0..3 {
        let bytes = noise(100_000, seed);
        let material = cluster.put(&format!("old-{seed}.bin"), &bytes, 2).await;
        old.push((material, bytes));
    }
    let deleted = cluster.put("deleted.bin", &noise(100_000, 9), 2).await;
    cluster.wait_until_idle().await;
    // One node misses the deletion until after the backup.
    cluster.nodes[1].kill();
    cluster.delete_for_good(&deleted.id).await;
    cluster.coordinators[0].kill();
    let (folder, backup) = (cluster.coordinators[0].data_dir.clone(), cluster.dir.path().join("backup"));
    copy_folder(&folder, &backup);
    cluster.coordinators[0].start();
    cluster.nodes[1].start();
    cluster.wait_for_nodes(2).await;

    let mut new = Vec::new();
    for seed in 10..12 {
        let bytes = noise(100_000, seed);
        let material = cluster.put(&format!("new-{seed}.bin"), &bytes, 2).await;
        new.push((material, bytes));
    }
    cluster.wait_until_idle().await;
    let renamed = PatchMaterial { name: Some("renamed.bin".to_owned()), ..PatchMaterial::default() };
    cluster.client.patch_material(&new[0].0.id, &renamed).await.unwrap();
    cluster.wait_until_idle().await;
    for node in &cluster.nodes {
        let manifest = node.data_dir.join("materials").join(new[0].0.id.as_str()).join("manifest.json");
        assert!(fs::read_to_string(manifest).unwrap().contains("renamed.bin"), "{}", node.name);
    }
    let (dropped, _) = old.remove(2);
    cluster.delete_for_good(&dropped.id).await;
    cluster.wait_until_gone(&dropped.id).await;

    cluster.coordinators[0].kill();
    copy_folder(&backup, &folder);
    cluster.coordinators[0].start();
    cluster.wait_for_nodes(2).await;
    let bytes = noise(100_000, 20);
    let later = cluster.put("later.bin", &bytes, 2).await;
    let earlier = old.iter().chain(&new).map(|(material, _)| &material.id).chain([&deleted.id, &dropped.id]);
    assert!(!earlier.collect::<BTreeSet<_>>().contains(&later.id), "the id {} is used twice", later.id);
    assert_contents(&cluster, &later, &bytes).await;

    let report = unknown_files(&cluster, 2).await;
    assert_eq!(ids(&report["recovered"]), new.iter().map(|(material, _)| material.id.clone()).collect());
    assert!(cluster.coordinators[0].log().contains("microtome cluster recover"), "the log names the command");
    for (material, _) in &new {
        let unknown = cluster.client.material(&material.id).await.unwrap_err();
        assert_eq!(unknown.code(), Some(Code::NotFound), "a dry run changes nothing");
    }
    let report = cluster.command_json(&["cluster", "recover"]);
    assert_eq!((ids(&report["recovered"]).len(), &report["left"]), (2, &Value::Array(Vec::new())));
    for (material, bytes) in old.iter().chain(&new) {
        assert_contents(&cluster, material, bytes).await;
    }
    assert_eq!(cluster.client.material(&new[0].0.id).await.unwrap().name, "renamed.bin");
    assert_eq!(cluster.client.material(&new[1].0.id).await.unwrap().name, "new-11.bin");
    unknown_files(&cluster, 0).await;
    cluster.wait_until_gone(&deleted.id).await;
}

/// Regression test: in a cluster without a secret, nodes never learned that a file was in the trash. They asked for its
/// description with each heartbeat, and a recovery would have brought the file back.
#[tokio::test(flavor = "multi_thread")]
async fn the_description_of_a_deleted_file_reaches_its_node() {
    let cluster = Cluster::start(1, 1).await;
    let id = cluster.put("deleted.bin", &noise(1_000, 1), 1).await.id;
    cluster.client.delete_material(&id).await.unwrap();
    cluster.wait_until_idle().await;
    let manifest = cluster.nodes[0].data_dir.join("materials").join(id.as_str()).join("manifest.json");
    assert!(fs::read_to_string(manifest).unwrap().contains("trashed_until"));
}

/// Without a backup, a new coordinator is bootstrapped and all file metadata comes from the replicas.
#[tokio::test(flavor = "multi_thread")]
async fn all_files_are_recovered_from_the_nodes_alone() {
    let mut cluster = Cluster::start(1, 2).await;
    let mut stored = Vec::new();
    for seed in 0..3 {
        let bytes = noise(100_000, seed);
        let material = cluster.put(&format!("{seed}.bin"), &bytes, 2).await;
        stored.push((material, bytes));
    }
    cluster.wait_until_idle().await;
    let file = format!("{}/v1/spaces/lab/files/a/b.bin", cluster.coordinators[0].url);
    let bytes = noise(50_000, 7);
    let sent = cluster.send(&cluster.http.put(&file).body(bytes.clone())).await;
    assert!(sent.status().is_success(), "{}", sent.status());
    let id = cluster.client.cluster().await.unwrap().id;
    for server in cluster.nodes.iter_mut().chain(&mut cluster.coordinators) {
        server.kill();
    }
    let folder = cluster.coordinators[0].data_dir.clone();
    fs::remove_dir_all(&folder).unwrap();
    let config = cluster.dir.path().join("cluster.toml");
    let restored = cluster.command(&[
        "cluster",
        "restore",
        "--cluster",
        id.as_str(),
        "--config",
        config.to_str().unwrap(),
        "--id",
        "1",
        "--data-dir",
        folder.to_str().unwrap(),
    ]);
    assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
    for server in cluster.coordinators.iter_mut().chain(&mut cluster.nodes) {
        server.start();
    }
    cluster.wait_for_nodes(2).await;
    eventually("the replicas of all files", || async {
        let report = cluster.command_json(&["cluster", "recover", "--dry-run"]);
        (report["recovered"].as_array()?.len() == stored.len() + 1).then_some(())
    })
    .await;
    cluster.command_json(&["cluster", "recover"]);
    for (material, bytes) in &stored {
        assert_contents(&cluster, material, bytes).await;
        assert_eq!(cluster.client.material(&material.id).await.unwrap().name, material.name);
    }
    assert!(cluster.get(&file).await == bytes, "the file is under its key again");
}
