//! Replicas are created, repaired and trimmed to match the population.

use crate::support::harness::{Cluster, blake3, eventually, noise};
use microtome_proto::{
    material::{MaterialState, PatchMaterial},
    node::Availability,
    page::PageQuery,
};
use test_servers::{Seen as _, saw};

/// A node dies during reads. No wrong byte is served, the third node clones the material, and the surplus replica is
/// deleted when the dead node returns.
#[tokio::test(flavor = "multi_thread")]
async fn a_lost_replica_is_replaced_and_a_surplus_one_is_trimmed() {
    let mut cluster = Cluster::start(1, 3).await;
    let bytes = noise(5_000_000, 1);
    let material = cluster.put("tissue.bin", &bytes, 2).await;
    let before = cluster.material_when_idle(&material.id).await;
    assert_eq!(before.population_live, 2);
    assert_eq!(before.blake3.as_deref(), Some(blake3(&bytes).as_str()));

    let lost = before.replicas[0].clone();
    cluster.node_at(&lost.url).kill();
    let file = format!("{}/v1/materials/{}/file", cluster.coordinators[0].url, material.id);
    let healed = eventually("two live replicas without the dead node", || async {
        // A new reader is redirected to a live replica or has to retry.
        if let Ok(response) = cluster.http.get(&file).send().await
            && response.status() == 200
        {
            assert_eq!(response.bytes().await.unwrap(), bytes);
        }
        let now = cluster.client.material(&material.id).await.seen()?;
        // The dead node counts as live until its failure is detected.
        let is_lost = now.replicas.iter().any(|replica| replica.live && replica.url == lost.url);
        (!is_lost && now.population_live == 2 && now.state == MaterialState::Ready).then_some(now)
    })
    .await;
    assert_eq!(healed.replicas.iter().filter(|replica| replica.live).count(), 2);

    cluster.node_at(&lost.url).start();
    cluster.wait_for_nodes(3).await;
    let trimmed = eventually("two replicas of three", || async {
        let now = cluster.client.material(&material.id).await.seen()?;
        (now.replicas.len() == 2 && now.population_live == 2).then_some(now)
    })
    .await;
    let holders = || cluster.nodes.iter().filter(|node| Cluster::holds(node, &material.id)).count();
    eventually("the third replica is deleted from disk", || async { (saw(holders()) == 2).then_some(()) }).await;
    for replica in &trimmed.replicas {
        let url = format!("{}/v1/materials/{}/file", replica.url, material.id);
        assert_eq!(cluster.get(&url).await, bytes);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_node_is_unreachable_then_down_then_back() {
    let cluster = Cluster::start(1, 2).await;
    let silent = cluster.client.nodes(&PageQuery::default()).await.unwrap().items;
    let silent = silent.iter().find(|node| node.url == cluster.nodes[0].url).unwrap().id.clone();
    let availability = || async { Some(cluster.client.node(&silent).await.ok()?.availability) };
    cluster.nodes[0].signal("STOP");
    for expected in [Availability::Unreachable, Availability::Down] {
        eventually(&format!("{expected:?}"), || async { (saw(availability().await?) == expected).then_some(()) }).await;
    }
    cluster.nodes[0].signal("CONT");
    eventually("up", || async { (saw(availability().await?) == Availability::Up).then_some(()) }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_follow_population_changes_and_deletion() {
    let cluster = Cluster::start(1, 3).await;
    let material = cluster.put("a.bin", &noise(300_000, 2), 1).await;
    for expected in [3, 2] {
        let patch = PatchMaterial { population: Some(expected), ..PatchMaterial::default() };
        cluster.client.patch_material(&material.id, &patch).await.unwrap();
        eventually(&format!("{expected} replicas"), || async {
            let now = cluster.client.material(&material.id).await.seen()?;
            (now.replicas.len() == expected as usize && now.population_live == expected).then_some(())
        })
        .await;
    }
    cluster.delete_for_good(&material.id).await;
    cluster.wait_until_gone(&material.id).await;
}

/// A material is deleted while one of its nodes is down. That node deletes its replica when it returns.
#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_material_does_not_return_with_its_node() {
    let mut cluster = Cluster::start(1, 2).await;
    let material = cluster.put("gone.bin", &noise(200_000, 3), 2).await;
    cluster.wait_until_idle().await;
    cluster.nodes[1].kill();
    cluster.delete_for_good(&material.id).await;
    eventually("deleted on the running node", || async {
        (!Cluster::holds(&cluster.nodes[0], &material.id)).then_some(())
    })
    .await;
    assert!(Cluster::holds(&cluster.nodes[1], &material.id), "the stopped node still has its replica");
    cluster.nodes[1].start();
    eventually("deleted on the node that returned", || async {
        (!Cluster::holds(&cluster.nodes[1], &material.id)).then_some(())
    })
    .await;
    let page = cluster.client.materials(&PageQuery::default()).await.unwrap();
    assert!(page.items.iter().all(|other| other.id != material.id || other.state == MaterialState::Deleting));
}

/// A started node appears with the real size of its disk, although it knew one coordinator only.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_registers_itself_and_reports_its_disk() {
    let cluster = Cluster::start(3, 1).await;
    let (node, report) = eventually("the leader has its report", || async {
        let mut node = cluster.client.nodes(&PageQuery::default()).await.seen()?.items.remove(0);
        let report = node.report.take()?;
        Some((node, report))
    })
    .await;
    let disk = rustix::fs::statvfs(&cluster.nodes[0].data_dir).unwrap();
    assert_eq!(report.disk_total, disk.f_blocks * disk.f_frsize);
    let free = disk.f_bavail * disk.f_frsize;
    assert!(report.disk_free.abs_diff(free) < 2 << 30, "{} and {free}", report.disk_free);
    assert!(report.memory_total > 0 && report.memory_free > 0);
    assert_eq!((node.name.as_str(), node.version.as_str()), ("node-1", env!("CARGO_PKG_VERSION")));
}
