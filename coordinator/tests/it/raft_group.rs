//! Three coordinators: electing, writing through any of them, losing the leader, catching up.

use crate::common::{
    Cluster, FakeNode, Server, TIMEOUT, alone, code, configs, created_on, eventually, free_port, http, read, send,
    small,
};
use axum::{Router, routing::get};
use microtome_coordinator::{Config, CoordinatorError, RaftSettings};
use microtome_proto::{
    cluster::{Cluster as Info, Coordinator},
    material::Material,
    node::Node,
    page::Page,
    protocol::PROTOCOL,
};
use reqwest::StatusCode;
use serde_json::json;
use std::time::{Duration, Instant};
use test_servers::saw;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_write_through_any_coordinator_is_visible_on_all() {
    let mut cluster = Cluster::start(3, RaftSettings::default(), |_| ()).await;
    // A follower can be ready shortly before the leader sees it as live.
    let info = eventually("all are live", || async {
        let info: Info = saw(cluster.servers[0].get("/v1/cluster").await);
        info.coordinators.iter().all(|one| one.live).then_some(info)
    })
    .await;
    assert_eq!(info.coordinators.len(), 3);
    assert!(info.coordinators.iter().all(|one| one.leader == (one.id == info.leader)));
    let node = FakeNode::join(cluster.follower().await, "node a").await;
    for (n, server) in cluster.servers.iter().enumerate() {
        let material: Material = created_on(&node, server, &format!("slide {n}"), &format!("key-{n}")).await;
        assert_eq!(material.upload_url, Some(format!("{}/v1/uploads/{}", node.url, material.id)));
        for reader in &cluster.servers {
            let read: Material = reader.get(&format!("/v1/materials/{}", material.id)).await;
            assert_eq!((read.name, read.id), (format!("slide {n}"), material.id.clone()));
        }
    }
    let page: Page<Material> = cluster.follower().await.get("/v1/materials?limit=2").await;
    assert_eq!(page.items.len(), 2);
    let cursor = page.next_cursor.unwrap();
    let rest: Page<Material> = cluster.follower().await.get(&format!("/v1/materials?cursor={cursor}")).await;
    assert_eq!((rest.items.len(), rest.next_cursor), (1, None));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_gets_entries_without_a_request_for_each() {
    let mut cluster = Cluster::start(3, RaftSettings::default(), |_| ()).await;
    let follower = cluster.follower().await;
    let node = FakeNode::join(follower, "node a").await;
    let material = created_on(&node, follower, "a", "key").await;
    let requests = || follower.metric(r#"http_requests_total{route="/internal/v1/raft/append",status="200"}"#);
    eventually("the stream is open", || async {
        let before = saw(requests().await?);
        rename(&cluster, &material, 10).await;
        (requests().await? == before).then_some(())
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_leader_is_replaced_and_catches_up_when_it_returns() {
    let mut cluster = Cluster::start(3, RaftSettings::default(), |_| ()).await;
    let lost = cluster.leader().await;
    let node = FakeNode::join(&cluster.servers[lost], "node a").await;
    let before: Material = created_on(&node, &cluster.servers[lost], "before", "k1").await;
    cluster.servers[lost].stop().await;
    let other = &cluster.servers[(lost + 1) % 3];
    let started = Instant::now();
    let nodes: Page<Node> = eventually("a new leader", || async {
        let response = saw(http().get(format!("{}/v1/nodes", other.url)).send().await.unwrap());
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            assert_eq!(response.headers()["retry-after"], "1");
            assert_eq!(code(response).await, "no_leader");
            return None;
        }
        Some(read(response, StatusCode::OK).await)
    })
    .await;
    assert!(started.elapsed() < TIMEOUT / 3, "{:?}", started.elapsed());
    assert_eq!(nodes.items[0].id, node.id);
    // The new leader has all state, but no placement candidates until the node's next heartbeat.
    let read_back: Material = other.get(&format!("/v1/materials/{}", before.id)).await;
    assert_eq!(read_back.name, "before");
    let after: Material = created_on(&node, other, "after", "k2").await;
    cluster.servers[lost].restart().await.unwrap();
    cluster.wait_in_sync(3).await;
    let read_back: Material = cluster.servers[lost].get(&format!("/v1/materials/{}", after.id)).await;
    assert_eq!(read_back.name, "after");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lagging_coordinator_receives_a_snapshot() {
    let mut cluster = Cluster::start(3, small(), |_| ()).await;
    let away = (cluster.leader().await + 1) % 3;
    cluster.servers[away].stop().await;
    let leader = cluster.leader().await;
    let node = FakeNode::join(&cluster.servers[leader], "node a").await;
    let material: Material = created_on(&node, &cluster.servers[leader], "slide", "k").await;
    rename(&cluster, &material, 400).await;
    cluster.servers[away].restart().await.unwrap();
    cluster.wait_in_sync(400).await;
    let snapshots = cluster.servers[away].config.data_dir.join("snapshots");
    assert!(std::fs::read_dir(snapshots).unwrap().count() > 0);
    // The snapshot is complete: this coordinator serves the cluster together with one restarted from its own disk.
    cluster.stop().await;
    cluster.servers[away].restart().await.unwrap();
    cluster.servers[leader].restart().await.unwrap();
    cluster.servers[away].ready().await;
    let read_back: Material = cluster.servers[away].get(&format!("/v1/materials/{}", material.id)).await;
    assert_eq!(read_back.name, "name 399");
    cluster.stop().await;
}

/// Renames a material repeatedly, following leader changes.
async fn rename(cluster: &Cluster, material: &Material, times: usize) {
    let mut leader = cluster.leader().await;
    for n in 0..times {
        let patch = json!({ "name": format!("name {n}") });
        let response = loop {
            let url = format!("{}/v1/materials/{}", cluster.servers[leader].url, material.id);
            let response = http().patch(url).json(&patch).send().await.unwrap();
            if !matches!(response.status(), StatusCode::SERVICE_UNAVAILABLE | StatusCode::TEMPORARY_REDIRECT) {
                break response;
            }
            leader = cluster.leader().await;
        };
        let changed: Material = read(response, StatusCode::OK).await;
        assert_eq!(changed.name, format!("name {n}"));
    }
}

/// Our own clients may send gigabytes to a coordinator's URL. Every coordinator must redirect without reading the body.
#[tokio::test(flavor = "multi_thread")]
async fn every_coordinator_redirects_upload_data() {
    let mut cluster = Cluster::start(3, RaftSettings::default(), |_| ()).await;
    let leader = cluster.leader().await;
    let node = FakeNode::join(&cluster.servers[leader], "node a").await;
    let material: Material = created_on(&node, &cluster.servers[leader], "slide", "k").await;
    for server in &cluster.servers {
        let (address, path) = (server.url.strip_prefix("http://").unwrap(), format!("/v1/uploads/{}", material.id));
        let headers = "Microtome-Addresses: direct\r\nContent-Length: 3000000";
        let head = format!("PATCH {path} HTTP/1.1\r\nHost: {address}\r\n{headers}\r\n\r\n");
        let response = eventually("an answer", || async {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(head.as_bytes()).await.unwrap();
            // The response arrives before any of the body is sent.
            let mut response = vec![0; 4096];
            let len = saw(stream.read(&mut response).await.unwrap());
            let response = String::from_utf8_lossy(&response[..len]).into_owned();
            (!response.starts_with("HTTP/1.1 503 ")).then_some(response)
        })
        .await;
        assert!(response.starts_with("HTTP/1.1 307 "), "{response}");
        assert!(response.contains(&format!("{}{path}", node.url)), "{response}");
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_minority_reports_that_it_is_unavailable() {
    let root = tempfile::tempdir().unwrap();
    let config = configs(root.path(), 3, |_| ()).remove(0);
    let mut server = Server::start(config).await.unwrap();
    let response = http().get(format!("{}/readyz", server.url)).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(code(response).await, "not_ready");
    let response = http().get(format!("{}/v1/materials", server.url)).send().await.unwrap();
    assert_eq!(code(response).await, "no_leader");
    let response = http().get(format!("{}/healthz", server.url)).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::OK);
    server.stop().await;
}

/// In Kubernetes, a coordinator that has lost its volume cannot get another id.
#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_that_lost_its_folder_is_refilled_only_at_its_own_address() {
    // The leader must not change, because a new one would not know what the wiped coordinator had acknowledged.
    let calm = RaftSettings { election_ms_min: 5_000, election_ms_max: 8_000, ..RaftSettings::default() };
    let mut cluster = Cluster::start(3, calm, |_| ()).await;
    let wiped = (cluster.leader().await + 1) % 3;
    cluster.servers[wiped].stop().await;
    std::fs::remove_dir_all(&cluster.servers[wiped].config.data_dir).unwrap();
    let mut elsewhere = cluster.servers[wiped].config.clone();
    elsewhere.listen = format!("127.0.0.1:{}", free_port());
    elsewhere.coordinators.insert(elsewhere.id, format!("http://{}", elsewhere.listen));
    elsewhere.data_dir.set_extension("elsewhere");
    assert!(matches!(Server::start(elsewhere).await.unwrap().ended().await, CoordinatorError::LostFolder(_)));

    let node = FakeNode::join(&cluster.servers[cluster.leader().await], "node a").await;
    cluster.servers[wiped].restart().await.unwrap();
    cluster.servers[wiped].ready().await;
    // From now on there is no majority without it.
    let leader = cluster.leader().await;
    cluster.servers[leader].stop().await;
    let page: Page<Node> = cluster.servers[cluster.leader().await].get("/v1/nodes").await;
    assert_eq!(page.items[0].id, node.id);
    cluster.stop().await;
}

/// Regression test: a learner that accepted no entries was promoted and stalled the group. If not promoted, it could
/// not be removed and blocked upgrades.
#[tokio::test(flavor = "multi_thread")]
async fn a_stuck_learner_can_be_removed() {
    let mut cluster = Cluster::start(1, RaftSettings::default(), |_| ()).await;
    let server = &cluster.servers[0];
    // This server reports its status but accepts no entries.
    let status = json!({ "id": 4, "is_member": false, "has_history": false, "leads": false, "knows_asker": false,
                           "protocol": PROTOCOL });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let router = Router::new().route("/internal/v1/raft/standing", get(async move || axum::Json(status)));
    let stuck = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    let add = json!({ "id": 4, "url": url });
    let request = http().post(format!("{}/v1/coordinators", server.url)).json(&add).timeout(Duration::from_secs(1));
    let ids = || async {
        let info: Info = server.get("/v1/cluster").await;
        info.coordinators.iter().map(|one| one.id).collect::<Vec<_>>()
    };
    request.send().await.unwrap_err();
    eventually("it learns", || async { (saw(ids().await) == [1, 4]).then_some(()) }).await;
    stuck.abort();
    for _ in 0..2 {
        let left = send(http().delete(format!("{}/v1/coordinators/4", server.url))).await;
        let left: Vec<Coordinator> = read(left, StatusCode::OK).await;
        assert_eq!(left.iter().map(|one| one.id).collect::<Vec<_>>(), [1]);
    }
    assert_eq!(ids().await, [1]);
    cluster.stop().await;
}

/// Adds a fourth coordinator and removes the leader, without downtime or data loss.
#[tokio::test(flavor = "multi_thread")]
async fn coordinators_are_added_and_removed_online() {
    let mut cluster = Cluster::start(3, small(), |_| ()).await;
    let node = FakeNode::join(cluster.follower().await, "node a").await;
    let before: Material = created_on(&node, cluster.follower().await, "before", "k1").await;
    let base = cluster.follower().await.url.clone();
    let folder = tempfile::tempdir().unwrap();
    let port = free_port();
    let url = format!("http://127.0.0.1:{port}");
    let add = |id: u64, query: &str| {
        http().post(format!("{base}/v1/coordinators{query}")).json(&json!({ "id": id, "url": url })).send()
    };
    assert_eq!(code(add(4, "").await.unwrap()).await, "conflict", "nothing is running there");

    let mut config = alone(folder.path().to_owned());
    (config.id, config.listen) = (4, format!("127.0.0.1:{port}"));
    config.coordinators.clone_from(&cluster.servers[0].config.coordinators);
    config.coordinators.insert(4, url.clone());
    let mut fourth = Server::start(Config { raft: small(), ..config }).await.unwrap();
    assert_eq!(code(add(5, "").await.unwrap()).await, "conflict", "it has another number");
    assert_eq!(code(add(0, "").await.unwrap()).await, "bad_request");
    let preview: Vec<Coordinator> = read(add(4, "?dry_run=true").await.unwrap(), StatusCode::OK).await;
    assert_eq!(preview.len(), 3);
    for _ in 0..2 {
        let all: Vec<Coordinator> = read(add(4, "").await.unwrap(), StatusCode::OK).await;
        assert_eq!(all.iter().map(|one| one.id).collect::<Vec<_>>(), [1, 2, 3, 4]);
    }
    fourth.ready().await;
    let read_back: Material = fourth.get(&format!("/v1/materials/{}", before.id)).await;
    assert_eq!(read_back.name, "before");

    // The leader transfers leadership first, and a retry reaches its successor.
    let old_leader = cluster.leader().await;
    let left: Vec<Coordinator> = eventually("the leader is removed", || async {
        let response =
            saw(http().delete(format!("{}/v1/coordinators/{}", fourth.url, old_leader + 1)).send().await.unwrap());
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            None
        } else {
            Some(read(response, StatusCode::OK).await)
        }
    })
    .await;
    assert!(left.len() == 3 && left.iter().all(|one| one.id != old_leader as u64 + 1), "{left:?}");
    cluster.servers[old_leader].stop().await;
    // Two of the three that are left are a majority.
    let away = (old_leader + 1) % 3;
    cluster.servers[away].stop().await;
    let after: Material = eventually("a write", || async {
        let patch =
            http().patch(format!("{}/v1/materials/{}", fourth.url, before.id)).json(&json!({ "name": "after" }));
        let response = saw(patch.send().await.unwrap());
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            None
        } else {
            Some(read(response, StatusCode::OK).await)
        }
    })
    .await;
    assert_eq!(after.name, "after");
    // A removal that would lose the quorum is rejected.
    let last = (old_leader + 2) % 3;
    let rejected = http().delete(format!("{}/v1/coordinators/{}", fourth.url, last + 1)).send().await.unwrap();
    assert_eq!(code(rejected).await, "conflict");
    fourth.stop().await;
    cluster.stop().await;
}
