//! Everyday operations: temporary node outages and clock skew.

use crate::support::{
    clocks::Clocks,
    harness::{Cluster, eventually, noise, token, with_short_timers},
};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    material::{CreateMaterial, Material},
    node::Availability,
    page::PageQuery,
};
use std::collections::BTreeSet;
use test_servers::{Seen as _, saw};

fn holders(material: &Material) -> BTreeSet<NodeId> {
    material.replicas.iter().map(|replica| replica.node.clone()).collect()
}

async fn wait_for_availability(cluster: &Cluster, node: &NodeId, wanted: Availability) {
    eventually(&format!("{node} is {wanted:?}"), || async {
        (cluster.client.node(node).await.seen()?.availability == wanted).then_some(())
    })
    .await;
}

/// Regression test: a switch reboot of half a minute used to empty the node.
#[tokio::test]
async fn a_briefly_frozen_node_keeps_its_replicas() {
    let cluster = Cluster::start(1, 4).await;
    let (thrice, twice) = (
        cluster.put("thrice.bin", &noise(100_000, 1), 3).await.id,
        cluster.put("twice.bin", &noise(100_000, 2), 2).await.id,
    );
    let before =
        [cluster.material_when_idle(&thrice).await, cluster.material_when_idle(&twice).await].map(|it| holders(&it));
    let offline = before[0].intersection(&before[1]).next().expect("three and two of four have one in common").clone();
    let url = cluster.client.node(&offline).await.unwrap().url;
    let server = cluster.nodes.iter().find(|node| node.url == url).unwrap();

    server.signal("STOP");
    wait_for_availability(&cluster, &offline, Availability::Down).await;
    eventually("the sole replica is cloned", || async {
        let verified = cluster.client.material(&twice).await.seen()?.population_live;
        (verified == 2).then_some(())
    })
    .await;
    let waiting = cluster.client.material(&thrice).await.unwrap();
    assert_eq!(holders(&waiting), before[0], "with two replicas left, repair waits for the third");
    assert!(cluster.client.node(&offline).await.unwrap().repair_starts_at.is_some());

    server.signal("CONT");
    wait_for_availability(&cluster, &offline, Availability::Up).await;
    for (id, before) in [&thrice, &twice].into_iter().zip(&before) {
        let after = cluster.wait_until_replicated(id).await;
        assert_eq!(holders(&after), *before, "the replacement replica is deleted again");
        assert!(Cluster::holds(server, id));
    }
    let log = cluster.coordinators[0].log();
    assert!(log.contains("is down: ") && log.contains("is up again after "), "{log}");
}

async fn put_for_ten_minutes(cluster: &Cluster) -> MaterialId {
    let request = CreateMaterial {
        name: "expires.bin".to_owned(),
        size: 4,
        population: Some(1),
        expires_in_s: Some(600),
        ..CreateMaterial::default()
    };
    let material = cluster.client.create_material(&request).await.unwrap();
    let response = cluster.patch(material.upload_url.as_ref().unwrap(), 0, b"data".to_vec()).await;
    assert_eq!(response.status(), 204);
    cluster.wait_until_arrived(&material.id).await.id
}

#[tokio::test]
async fn a_coordinator_whose_clock_jumps_ahead_deletes_nothing() {
    let mut specs = with_short_timers("clocks", 3);
    let Some(clocks) = Clocks::new(&mut specs) else { return };
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    let id = put_for_ten_minutes(&cluster).await;
    clocks.set(0, 3_600);
    let coordinator = &cluster.coordinators[0];
    eventually("the wrong clock is reported", || async {
        assert!(cluster.client.material(&id).await.unwrap().blake3.is_some(), "it was deleted 50 minutes too early");
        coordinator.log().contains("the clock of coordinator 1 is ").then_some(())
    })
    .await;
    clocks.set(0, 0);
    eventually("the clock is reported as correct", || async {
        coordinator.log().contains("the clock of coordinator 1 is in sync again").then_some(())
    })
    .await;
    assert!(cluster.client.material(&id).await.is_ok());
}

/// Regression test: servers went on telling the time from before, so the cluster's time stood still and no link ended.
#[tokio::test]
async fn the_cluster_follows_clocks_that_are_set_back() {
    let mut specs = with_short_timers("clocks", 3);
    let Some(clocks) = Clocks::new(&mut specs) else { return };
    for server in 0..specs.len() {
        clocks.set(server, 3_600);
    }
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], None).await;
    let ms_ahead = async || {
        let request = CreateMaterial { name: "a".to_owned(), size: 1, ..CreateMaterial::default() };
        cluster.client.create_material(&request).await.unwrap().created_at.offset_from(Timestamp::now())
    };
    assert!(ms_ahead().await > 3_500_000);
    let node_offsets = async || -> Option<Vec<i64>> {
        cluster
            .client
            .nodes(&PageQuery::default())
            .await
            .seen()?
            .items
            .iter()
            .map(|node| node.clock_offset_ms)
            .collect()
    };
    // One machine after the other, so that the offsets show when the clocks have been compared.
    clocks.set(0, 0);
    clocks.set(1, 0);
    eventually("only the last node is ahead", || async {
        let ahead = node_offsets().await?.into_iter().filter(|offset| *offset > 3_500_000).count();
        (saw(ahead) == 1).then_some(())
    })
    .await;
    clocks.set(2, 0);
    eventually("no node is ahead", || async {
        saw(node_offsets().await?).iter().all(|offset| offset.abs() < 5_000).then_some(())
    })
    .await;
    assert!(ms_ahead().await.abs() < 60_000);
}

#[tokio::test]
async fn no_repair_starts_for_a_node_in_maintenance() {
    let cluster = Cluster::start(1, 3).await;
    let id = cluster.put("slide.bin", &noise(100_000, 3), 2).await.id;
    let before = holders(&cluster.material_when_idle(&id).await);
    let offline = before.first().unwrap();
    // All servers share one machine.
    let started = cluster.command_json(&["nodes", "maintenance", offline.as_str(), "--for", "2h", "--force"]);
    assert_eq!((started["node"].as_str(), started["only_here"]["copies"].as_u64()), (Some(offline.as_str()), Some(1)));
    let url = cluster.client.node(offline).await.unwrap().url;
    let server = cluster.nodes.iter().find(|node| node.url == url).unwrap();
    server.signal("STOP");
    wait_for_availability(&cluster, offline, Availability::Down).await;
    // Cloning another material proves that the planner has run.
    let other = cluster.put("other.bin", &noise(100_000, 4), 2).await.id;
    assert!(!holders(&cluster.wait_until_replicated(&other).await).contains(offline));
    assert_eq!(holders(&cluster.client.material(&id).await.unwrap()), before);

    cluster.command_json(&["nodes", "maintenance", offline.as_str(), "--end"]);
    eventually("the sole replica is cloned", || async {
        (cluster.client.material(&id).await.seen()?.population_live == 2).then_some(())
    })
    .await;
    server.signal("CONT");
    assert_eq!(holders(&cluster.wait_until_replicated(&id).await), before);
}

/// The others reject its tokens until it adopts their time.
#[tokio::test]
async fn a_coordinator_whose_clock_is_an_hour_ahead_takes_part_in_a_new_cluster() {
    let mut specs = with_short_timers("clocks", 3);
    let Some(clocks) = Clocks::new(&mut specs) else { return };
    clocks.set(2, 3_600);
    let cluster = Cluster::start_at(&specs, &[], Some("a secret of some length")).await;
    let skewed = &cluster.coordinators[2];
    eventually("it follows a leader", || async {
        let response = cluster.http.get(format!("{}/readyz", skewed.url)).send().await.seen()?;
        response.status().is_success().then_some(())
    })
    .await;
}

/// Regression test: such a node used to be rejected, and rejected its readers' tokens.
#[tokio::test]
async fn a_node_whose_clock_is_two_minutes_behind_takes_part() {
    const SECRET: &str = "a secret of some length";
    let mut specs = with_short_timers("clocks", 4);
    let Some(clocks) = Clocks::new(&mut specs) else { return };
    clocks.set(3, -120);
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let file = cluster.dir.path().join("slide.bin");
    std::fs::write(&file, noise(100_000, 5)).unwrap();
    let put =
        cluster.program(&["put", "slide.bin", "--population", "3"]).env("MICROTOME_TOKEN", token(SECRET)).output();
    let put = put.unwrap();
    assert!(put.status.success(), "{}", String::from_utf8_lossy(&put.stderr));
    let materials = cluster.client.materials(&PageQuery::default()).await.unwrap();
    let id = cluster.wait_until_replicated(&materials.items[0].id).await.id;
    let skewed = &cluster.nodes[2];
    let read = cluster.http.get(format!("{}/v1/materials/{id}/file", skewed.url)).bearer_auth(token(SECRET));
    assert_eq!(cluster.send(&read).await.status(), 200, "{}", skewed.log());
    assert!(skewed.log().contains("this machine's clock is 1"), "{}", skewed.log());
    eventually("the offset is reported", || async {
        let nodes = cluster.client.nodes(&PageQuery::default()).await.seen()?.items;
        let worst = nodes.iter().filter_map(|node| node.clock_offset_ms).min()?;
        (-130_000..-110_000).contains(&worst).then_some(())
    })
    .await;
}
