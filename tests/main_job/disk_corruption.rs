//! Disk corruption in a material's data, hash tree or manifest is never served and is repaired.

use crate::support::harness::{Cluster, Server, eventually, loopback, noise};
use microtome_proto::{
    MaterialId,
    alert::AlertKind,
    material::{Material, PatchMaterial, ReplicaState},
};
use std::{fs, os::unix::fs::FileExt as _};
use test_servers::Seen as _;

fn flip(node: &Server, id: &MaterialId, name: &str, offset: u64) {
    let path = node.data_dir.join("materials").join(id.as_str()).join(name);
    let file = fs::File::options().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, offset).unwrap();
    file.write_all_at(&[byte[0] ^ 4], offset).unwrap();
}

/// Stores two replicas. Waits until no journal has them, because a restart would restore them from it.
async fn put_replicated(cluster: &Cluster, bytes: &[u8]) -> Material {
    let material = cluster.material_when_idle(&cluster.put("slide.bin", bytes, 2).await.id).await;
    let is_flushed = |node: &Server| fs::read_dir(node.data_dir.join("journal")).unwrap().next().is_none();
    eventually("the journals are flushed", || async { cluster.nodes.iter().all(is_flushed).then_some(()) }).await;
    material
}

fn file(url: &str, id: &MaterialId) -> String {
    format!("{url}/v1/materials/{id}/file")
}

/// A node's data and hash tree are both corrupted while it is down.
#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_hash_tree_is_repaired_from_another_replica() {
    let mut cluster = Cluster::start(1, 2).await;
    let bytes = noise(500_000, 34);
    let id = put_replicated(&cluster, &bytes).await.id;
    let node = &mut cluster.nodes[0];
    node.kill();
    flip(node, &id, "leaves", 32 * 10);
    flip(node, &id, "file", 10);
    node.start();
    cluster.wait_for_nodes(2).await;
    let response = cluster.http.get(file(&cluster.nodes[0].url, &id)).send().await.unwrap();
    assert!(response.bytes().await.unwrap() == bytes);
    cluster.wait_until_replicated(&id).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_replica_is_repaired_transparently_on_read() {
    let mut cluster = Cluster::start(1, 2).await;
    let bytes = noise(3_000_000, 31);
    let id = put_replicated(&cluster, &bytes).await.id;
    // Different offsets, so that each replica can repair the other.
    for (nth, node) in cluster.nodes.iter_mut().enumerate() {
        node.kill();
        flip(node, &id, "file", 100_000 + 500_000 * nth as u64);
        node.start();
    }
    cluster.wait_for_nodes(2).await;
    for node in &cluster.nodes {
        let response = cluster.http.get(file(&node.url, &id)).send().await.unwrap();
        assert_eq!(response.status(), 200);
        assert!(response.bytes().await.unwrap() == bytes, "{}", node.name);
        assert!(fs::read(node.data_dir.join("materials").join(id.as_str()).join("file")).unwrap() == bytes);
    }
    cluster.wait_until_replicated(&id).await;
}

/// The surplus replica used to be deleted on the word of the records, although it was the only intact one.
#[tokio::test(flavor = "multi_thread")]
async fn the_replica_that_stays_is_verified_before_the_other_goes() {
    let cluster = Cluster::start(1, 2).await;
    let mut files = Vec::new();
    for nth in 0..2 {
        let bytes = noise(2_000_000, 40 + nth as u64);
        let material = put_replicated(&cluster, &bytes).await;
        let node = cluster.nodes.iter().find(|node| node.url == material.replicas[nth].url).unwrap();
        flip(node, &material.id, "file", 700_000);
        let fewer = PatchMaterial { population: Some(1), ..PatchMaterial::default() };
        cluster.client.patch_material(&material.id, &fewer).await.unwrap();
        files.push((material.id, bytes));
    }
    for (id, bytes) in files {
        let left = eventually("one replica is left", async || {
            let replicas = cluster.client.material(&id).await.seen()?.replicas;
            (replicas.len() == 1).then(|| replicas[0].url.clone())
        })
        .await;
        assert!(cluster.http.get(file(&left, &id)).send().await.unwrap().bytes().await.unwrap() == bytes);
    }
}

/// While the other replica is down, damage is reported to the reader and the operator, and intact ranges are served.
/// Repair is automatic once the other node returns.
#[tokio::test(flavor = "multi_thread")]
async fn damage_is_reported_until_it_can_be_repaired() {
    let specs = loopback(3);
    let mut cluster = Cluster::start_with(&specs[..1], &specs[1..], "[alerts]\ndelay = '1s'\n", None).await;
    let bytes = noise(1_000_000, 32);
    let id = put_replicated(&cluster, &bytes).await.id;
    cluster.nodes.iter_mut().for_each(Server::kill);
    flip(&cluster.nodes[0], &id, "file", 999_999);
    cluster.nodes[0].start();
    cluster.wait_for_nodes(1).await;
    let url = file(&cluster.nodes[0].url, &id);
    let part = |range: &str| cluster.http.get(&url).header("Range", range.to_owned()).send();
    // The reader is redirected to the other node until that is marked as down.
    let response = eventually("an error response", || async { part("bytes=999000-").await.seen() }).await;
    assert_eq!(response.status(), 503, "no wrong byte");
    let replica = eventually("the replica is marked as damaged", || async {
        let material = cluster.client.material(&id).await.seen()?;
        material.replicas.into_iter().find(|replica| replica.state == ReplicaState::Damaged)
    })
    .await;
    assert_eq!(replica.url, cluster.nodes[0].url);
    let output = cluster.command(&["materials", "show", id.as_str()]);
    assert!(String::from_utf8_lossy(&output.stdout).contains("damaged"), "{output:?}");
    let rest = part("bytes=0-899999").await.unwrap();
    assert!(rest.bytes().await.unwrap() == bytes[..900_000]);
    wait_for_replica_alerts(&cluster, true).await;

    cluster.nodes[1].start();
    cluster.wait_until_replicated(&id).await;
    assert!(cluster.get(&url).await == bytes);
    wait_for_replica_alerts(&cluster, false).await;
}

async fn wait_for_replica_alerts(cluster: &Cluster, are_active: bool) {
    eventually("the alerts about replicas", || async {
        let alerts = cluster.client.alerts().await.seen()?.items;
        let is_active = |kind| alerts.iter().any(|alert| alert.kind == kind);
        ([AlertKind::DamagedReplicas, AlertKind::MissingReplicas].map(is_active) == [are_active; 2]).then_some(())
    })
    .await;
}

/// An unreadable manifest is detected at startup.
#[tokio::test(flavor = "multi_thread")]
async fn a_replica_with_a_damaged_manifest_is_set_aside_and_cloned_again() {
    let mut cluster = Cluster::start(1, 2).await;
    let bytes = noise(400_000, 33);
    let before = put_replicated(&cluster, &bytes).await;
    let id = before.id.clone();
    cluster.nodes[0].kill();
    flip(&cluster.nodes[0], &id, "manifest.json", 0);
    cluster.nodes[0].start();
    eventually("a new replica", || async {
        let now = cluster.client.material(&id).await.seen()?;
        let of_node = |material: &Material| {
            let replica = material.replicas.iter().find(|replica| replica.url == cluster.nodes[0].url);
            replica.map(|replica| (replica.state, replica.generation))
        };
        let (state, generation) = of_node(&now)?;
        (state == ReplicaState::Verified && Some(generation) > of_node(&before).map(|before| before.1)).then_some(())
    })
    .await;
    assert!(cluster.get(&file(&cluster.nodes[0].url, &id)).await == bytes);
    assert_eq!(fs::read_dir(cluster.nodes[0].data_dir.join("set-aside")).unwrap().count(), 1);
}
