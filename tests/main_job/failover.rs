//! Acknowledged writes survive coordinator failures.

use crate::support::harness::{Cluster, client, eventually, leader, noise};
use microtome_client::{Client, ClientError};
use microtome_proto::{MaterialId, page::PageQuery};
use std::collections::BTreeSet;
use test_servers::Seen as _;

async fn names(client: &Client) -> Result<BTreeSet<String>, ClientError> {
    let page = client.materials(&PageQuery { limit: Some(1000), cursor: None }).await?;
    Ok(page.items.into_iter().map(|material| material.name).collect())
}

/// Waits until every coordinator is live and has the whole log.
async fn wait_until_caught_up(cluster: &Cluster) {
    eventually("every coordinator has the whole log", || async {
        let info = cluster.client.cluster().await.seen()?;
        let whole = info.coordinators.iter().filter(|one| one.live && (one.leader || one.lag == Some(0)));
        (whole.count() == cluster.coordinators.len()).then_some(())
    })
    .await;
}

/// The leader is killed three times over, with SIGKILL, while clients write. The killed ones catch up, and every acknowledged
/// write is there at the end, whichever coordinator is missing.
#[tokio::test(flavor = "multi_thread")]
async fn no_acknowledged_write_is_lost_when_leaders_die() {
    let mut cluster = Cluster::start(3, 1).await;
    let mut written = BTreeSet::new();
    for round in 0..3 {
        let index = leader(&cluster).await;
        for i in 0..5 {
            let name = format!("write-{round}-{i}.bin");
            cluster.put(&name, &noise(1000, i), 1).await;
            written.insert(name);
        }
        cluster.coordinators[index].kill();
        // The two that are left elect a new leader and take writes.
        let name = format!("orphan-{round}.bin");
        cluster.put(&name, &noise(1000, 9), 1).await;
        written.insert(name);
        cluster.coordinators[index].start();
    }
    assert_eq!(names(&cluster.client).await.unwrap(), written);
    // Followers forward reads to the leader, so test each coordinator's data by stopping each in turn.
    for missing in 0..cluster.coordinators.len() {
        wait_until_caught_up(&cluster).await;
        cluster.coordinators[missing].kill();
        let others = cluster.coordinators.iter().filter(|server| server.runs()).map(|server| server.url.clone());
        let others = client(others.collect(), None);
        // Wait until it is marked as down, so that the next iteration does not see its stale status.
        eventually(&format!("coordinator {} is marked as down", missing + 1), || async {
            let info = others.cluster().await.seen()?;
            info.coordinators.iter().any(|one| one.id == missing as u64 + 1 && !one.live).then_some(())
        })
        .await;
        assert_eq!(names(&others).await.unwrap(), written, "without coordinator {}", missing + 1);
        cluster.coordinators[missing].start();
    }
}

/// All coordinators die at once, as in a power cut of the rack, and start again.
#[tokio::test(flavor = "multi_thread")]
async fn state_survives_a_restart_of_all_coordinators() {
    let mut cluster = Cluster::start(3, 2).await;
    let bytes = noise(50_000, 5);
    let material = cluster.put("kept.bin", &bytes, 2).await;
    cluster.wait_until_idle().await;
    let id = cluster.client.cluster().await.unwrap().id;
    cluster.coordinators.iter_mut().for_each(|server| server.kill());
    // Nodes need no coordinator to serve what they hold.
    for node in &cluster.nodes {
        assert_eq!(cluster.get(&format!("{}/v1/materials/{}/file", node.url, material.id)).await, bytes);
    }
    cluster.coordinators.iter_mut().for_each(|server| server.start());
    let same = cluster.wait_until_replicated(&material.id).await;
    assert_eq!((same.name.as_str(), same.blake3), ("kept.bin", material.blake3));
    assert_eq!(cluster.client.cluster().await.unwrap().id, id);
    // Ids are not reused.
    let next = cluster.put("next.bin", &bytes, 1).await;
    assert_ne!(next.id, material.id);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_coordinator_keeps_acknowledged_writes_across_kills() {
    let mut cluster = Cluster::start(1, 1).await;
    let mut acknowledged: Vec<MaterialId> = Vec::new();
    for round in 0..4 {
        acknowledged.push(cluster.put(&format!("{round}.bin"), &noise(10, round), 1).await.id);
        cluster.coordinators[0].kill();
        cluster.coordinators[0].start();
        cluster.wait_for_nodes(1).await;
    }
    for id in &acknowledged {
        cluster.client.material(id).await.unwrap();
    }
}

/// The node has learnt the addresses of the other coordinators.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_restarts_while_its_only_configured_coordinator_is_down() {
    let mut cluster = Cluster::start(3, 1).await;
    cluster.coordinators[0].kill();
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.wait_for_nodes(1).await;
    let material = cluster.put("after", &noise(1000, 1), 1).await;
    assert_eq!(material.population_live, 1);
}

/// With this timeout, a silent leader would be replaced only after the test has given up.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_has_exited_is_replaced_without_a_timeout() {
    let mut cluster = Cluster::start(3, 1).await;
    let first = leader(&cluster).await;
    for index in (0..3).filter(|index| *index != first) {
        cluster.coordinators[index].kill();
        cluster.coordinators[index].with_environment("MICROTOME_CLUSTER_ELECTION_TIMEOUT_MS", "60000");
        cluster.coordinators[index].start();
        cluster.put(&format!("before-{index}"), b"x", 1).await;
        wait_until_caught_up(&cluster).await;
    }
    cluster.put("last", b"x", 1).await;
    wait_until_caught_up(&cluster).await;
    let killed = leader(&cluster).await;
    cluster.coordinators[killed].kill();
    let write = tokio::time::timeout(std::time::Duration::from_secs(55), cluster.put("after", b"x", 1));
    write.await.expect("the followers have waited for their timeout");
}

/// A stopped process refuses no connection and answers nothing, like a machine that has lost power.
#[tokio::test(flavor = "multi_thread")]
async fn a_silent_leader_is_replaced_and_requests_do_not_wait_for_it() {
    let cluster = Cluster::start(3, 1).await;
    cluster.put("before", b"x", 1).await;
    wait_until_caught_up(&cluster).await;
    let silent = leader(&cluster).await;
    cluster.coordinators[silent].signal("STOP");
    let follower = &cluster.coordinators[(silent + 1) % 3];
    let others = client(vec![follower.url.clone()], None);
    assert_eq!(names(&others).await.unwrap(), BTreeSet::from(["before".to_owned()]));
    assert_ne!(others.cluster().await.unwrap().leader, silent as u64 + 1);
    cluster.coordinators[silent].signal("CONT");
    wait_until_caught_up(&cluster).await;
}
