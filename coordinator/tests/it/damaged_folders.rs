//! Three coordinators, of which some have a damaged folder or an older copy of it.

use crate::common::{Cluster, FakeNode, Server, created_on, eventually, http};
use microtome_coordinator::{CoordinatorError, RaftSettings};
use microtome_proto::material::Material;
use std::{fs, path::Path, process::Command, time::Duration};
use test_servers::saw;

/// Longer than an election takes.
const ELECTION_TIME: Duration = Duration::from_secs(3);

/// Returns the leader and the two followers.
async fn roles(cluster: &Cluster) -> [usize; 3] {
    let leader = cluster.leader().await;
    [leader, (leader + 1) % 3, (leader + 2) % 3]
}

async fn create_materials(server: &Server, count: usize) -> Vec<Material> {
    let (node, mut materials) = (FakeNode::join(server, "node a").await, Vec::new());
    for n in 0..count {
        materials.push(created_on(&node, server, &format!("slide {n}"), &format!("k{n}")).await);
    }
    materials
}

async fn assert_has(server: &Server, materials: &[Material]) {
    server.ready().await;
    for material in materials {
        assert_eq!(server.get::<Material>(&format!("/v1/materials/{}", material.id)).await.name, material.name);
    }
}

async fn is_ready(server: &Server) -> bool {
    http().get(format!("{}/readyz", server.url)).send().await.unwrap().status().is_success()
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-R").args([from, to]).status().unwrap().success());
}

async fn keep_copy(server: &mut Server) {
    server.stop().await;
    copy(&server.config.data_dir, &server.config.data_dir.with_extension("copy"));
    server.restart().await.unwrap();
    server.ready().await;
}

async fn stop_and_roll_back(server: &mut Server) {
    server.stop().await;
    fs::remove_dir_all(&server.config.data_dir).unwrap();
    copy(&server.config.data_dir.with_extension("copy"), &server.config.data_dir);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_coordinator_in_turn_is_damaged_and_refilled() {
    let purging = RaftSettings { snapshot_every: 4, kept_entries: 4, ..RaftSettings::default() };
    let mut cluster = Cluster::start(3, purging, |_| ()).await;
    let materials = create_materials(cluster.follower().await, 20).await;
    // The first server of an installation lists only itself.
    cluster.servers[0].config.coordinators.retain(|id, _| *id == 1);
    let damages: [fn(&Path); 3] = [
        |folder| fs::write(folder.join("log/0000000000.log"), b"").unwrap(),
        |folder| ["snapshots", "state"].iter().for_each(|name| fs::remove_dir_all(folder.join(name)).unwrap()),
        |folder| {
            let path = folder.join("coordinator.json");
            fs::write(&path, fs::read_to_string(&path).unwrap().replace("microtome", "microtomd")).unwrap();
        },
    ];
    let identity = cluster.servers[0].config.data_dir.join("coordinator.json");
    eventually("it has stored its peers", || async {
        saw(fs::read_to_string(&identity)).unwrap().contains(&cluster.servers[1].url).then_some(())
    })
    .await;
    for (server, damage) in cluster.servers.iter_mut().zip(damages) {
        server.stop().await;
        damage(&server.config.data_dir);
        server.restart().await.unwrap();
        let folder = &server.config.data_dir;
        assert!(fs::read_dir(folder).unwrap().any(|kept| kept.unwrap().path().join("log").exists()));
        eventually("the end of the refill", || async {
            saw(fs::read_to_string(folder.join("coordinator.json")))
                .unwrap()
                .contains(r#""is_refilling": false"#)
                .then_some(())
        })
        .await;
    }
    assert_has(&cluster.servers[0], &materials).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_coordinator_does_not_elect_one_that_lacks_its_entries() {
    let mut cluster = Cluster::start(3, RaftSettings::default(), |_| ()).await;
    let [leader, damaged, lagging] = roles(&cluster).await;
    cluster.servers[lagging].stop().await;
    let materials = create_materials(&cluster.servers[leader], 2).await;
    cluster.stop().await;
    fs::remove_dir_all(cluster.servers[damaged].config.data_dir.join("log")).unwrap();
    // It still knows of its loss after another restart.
    cluster.servers[damaged].restart().await.unwrap();
    cluster.servers[damaged].stop().await;
    for server in [damaged, lagging] {
        cluster.servers[server].restart().await.unwrap();
    }
    tokio::time::sleep(ELECTION_TIME).await;
    assert!(!is_ready(&cluster.servers[damaged]).await && !is_ready(&cluster.servers[lagging]).await);
    cluster.servers[leader].restart().await.unwrap();
    assert_has(&cluster.servers[damaged], &materials).await;
    cluster.stop().await;
}

/// Regression test: the leader did not send entries again that the follower had once acknowledged.
#[tokio::test(flavor = "multi_thread")]
async fn rolled_back_followers_catch_up_even_if_they_are_the_majority() {
    let mut cluster = Cluster::start(3, RaftSettings::default(), |_| ()).await;
    let [leader, first, second] = roles(&cluster).await;
    for follower in [first, second] {
        keep_copy(&mut cluster.servers[follower]).await;
    }
    let materials = create_materials(&cluster.servers[leader], 5).await;
    for followers in [[first].as_slice(), &[first, second]] {
        for follower in followers {
            stop_and_roll_back(&mut cluster.servers[*follower]).await;
        }
        for follower in followers {
            cluster.servers[*follower].restart().await.unwrap();
        }
        for follower in followers {
            cluster.servers[*follower].ready().await;
        }
    }
    cluster.servers[leader].stop().await;
    assert_has(&cluster.servers[first], &materials).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_stops_if_the_majority_has_gone_on_without_its_entries() {
    let mut cluster = Cluster::start(3, RaftSettings::default(), |_| ()).await;
    let [leader, first, second] = roles(&cluster).await;
    for follower in [first, second] {
        keep_copy(&mut cluster.servers[follower]).await;
    }
    let materials = create_materials(&cluster.servers[leader], 5).await;
    for follower in [first, second] {
        stop_and_roll_back(&mut cluster.servers[follower]).await;
    }
    cluster.servers[leader].stop().await;
    for follower in [first, second] {
        cluster.servers[follower].restart().await.unwrap();
    }
    cluster.servers[first].ready().await;
    assert_ne!(create_materials(&cluster.servers[first], 1).await[0].id, materials[0].id);
    cluster.servers[leader].restart().await.unwrap();
    assert!(matches!(cluster.servers[leader].ended().await, CoordinatorError::Diverged(_)));
    cluster.stop().await;
}
