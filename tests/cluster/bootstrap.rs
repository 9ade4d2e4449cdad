//! Cluster bootstrap and coordinator readiness.

use crate::support::{
    harness::{Cluster, eventually, leader, loopback, noise},
    preload,
};
use std::{fs, os::unix::fs::PermissionsExt as _};
use test_servers::Seen as _;

/// Happens with an unmounted disk or a wrong working directory. Version 0.6.0 created a second cluster, and the nodes
/// exited.
#[tokio::test(flavor = "multi_thread")]
async fn an_empty_coordinator_does_not_bootstrap_while_nodes_belong_to_a_cluster() {
    let mut cluster = Cluster::start(1, 1).await;
    let bytes = noise(100_000, 1);
    let material = cluster.put("slide.svs", &bytes, 1).await;
    let id = cluster.client.cluster().await.unwrap().id.to_string();
    assert!(cluster.coordinators[0].log().contains(&format!("creating the new cluster {id}")));

    let folder = cluster.coordinators[0].data_dir.clone();
    let moved = folder.with_extension("away");
    cluster.coordinators[0].kill();
    fs::rename(&folder, &moved).unwrap();
    cluster.coordinators[0].start();
    let ready = format!("{}/readyz", cluster.coordinators[0].url);
    eventually("the coordinator names the cluster of its nodes", || async {
        let response = cluster.http.get(&ready).send().await.seen()?;
        (response.status() == 503 && response.text().await.seen()?.contains(&format!("restore --cluster {id}")))
            .then_some(())
    })
    .await;

    cluster.coordinators[0].kill();
    fs::remove_dir_all(&folder).unwrap();
    fs::rename(&moved, &folder).unwrap();
    cluster.coordinators[0].start();
    cluster.wait_for_nodes(1).await;
    let file = format!("{}/v1/materials/{}/file", cluster.nodes[0].url, material.id);
    assert!(cluster.get(&file).await == bytes);
}

/// A load balancer must not route to it. Version 0.6.0 returned 200.
#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_without_a_majority_is_not_ready() {
    let mut cluster = Cluster::start(3, 1).await;
    let leader_index = leader(&cluster).await;
    let (left, other) = ((leader_index + 1) % 3, (leader_index + 2) % 3);
    [leader_index, other].into_iter().for_each(|dead| cluster.coordinators[dead].kill());
    let ready = format!("{}/readyz", cluster.coordinators[left].url);
    eventually("503", || async { (cluster.http.get(&ready).send().await.seen()?.status() == 503).then_some(()) }).await;
    cluster.coordinators[other].start();
    eventually("200", || async { (cluster.http.get(&ready).send().await.seen()?.status() == 200).then_some(()) }).await;
    let change = format!("leads now; coordinator {} led before", leader_index + 1);
    eventually("the log names both leaders", || async {
        cluster.coordinators[left].log().contains(&change).then_some(())
    })
    .await;
}

/// Version 0.6.0 left them readable by every account of the machine.
#[tokio::test(flavor = "multi_thread")]
async fn new_and_existing_data_folders_are_private() {
    let mut cluster = Cluster::start(1, 1).await;
    let material = cluster.put("slide.svs", &noise(1000, 1), 1).await;
    let folders = [cluster.coordinators[0].data_dir.clone(), cluster.nodes[0].data_dir.clone()];
    let file = folders[1].join("materials").join(material.id.as_str()).join("file");
    let mode = |path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!([mode(&folders[0]), mode(&folders[1]), mode(&file)], [0o700, 0o700, 0o600]);
    let log = folders[0].join("coordinator.json");
    fs::set_permissions(&log, fs::Permissions::from_mode(0o644)).unwrap();
    for (server, folder) in cluster.coordinators.iter_mut().chain(&mut cluster.nodes).zip(&folders) {
        server.kill();
        fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).unwrap();
        server.start();
    }
    cluster.wait_for_nodes(1).await;
    assert_eq!(folders.each_ref().map(mode), [0o700, 0o700]);
    assert_eq!(mode(&log), 0o600);
}

/// A shared disk or a busy virtual machine. Version 0.6.0 never elected a leader there.
#[tokio::test(flavor = "multi_thread")]
async fn coordinators_with_slow_disks_elect_a_leader() {
    let dir = tempfile::tempdir().unwrap();
    let Some(slow) = preload::build("tests/cluster/slow_disk.c", dir.path()) else { return };
    let mut specs = loopback(4);
    specs[..3].iter_mut().for_each(|spec| spec.environment = vec![slow.clone()]);
    let mut cluster = Cluster::start_at(&specs[..3], &specs[3..], None).await;
    let material = cluster.put("slide.svs", &noise(1000, 1), 1).await;
    cluster.coordinators[0].kill();
    let renamed = microtome_proto::material::PatchMaterial { population: Some(1), ..Default::default() };
    eventually("a write without the first coordinator", || async {
        cluster.client.patch_material(&material.id, &renamed).await.seen()
    })
    .await;
}
