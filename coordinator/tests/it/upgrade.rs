//! Rolling upgrades of coordinators.

use crate::common::{
    Cluster, FakeNode, alone, code, created_on, eventually, free_port, http, post_as_server, report, send,
};
use microtome_coordinator::{Config, CoordinatorError, RaftSettings};
use microtome_proto::{
    MaterialId,
    cluster::Cluster as Info,
    internal::InventoryResponse,
    material::Material,
    protocol::{CLUSTERED_IDS, PROTOCOL, RECOVERY},
};
use reqwest::StatusCode;
use serde_json::{Value, json};
use test_servers::saw;

/// Simulates a version with this protocol.
fn with_protocol(protocol: u32) -> RaftSettings {
    RaftSettings { protocol, ..RaftSettings::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_features_wait_until_all_coordinators_are_upgraded() {
    // `notify_failures_only` was introduced with `RECOVERY`.
    const BEFORE: u32 = RECOVERY - 1;
    let mut cluster = Cluster::start(3, with_protocol(BEFORE), |_| ()).await;
    let node = FakeNode::join(&cluster.servers[0], "node a").await;
    let nightly = json!({
        "name": "nightly", "cron": "30 2 * * *", "batch": { "pipeline": "tissue", "space": "public", "notify_failures_only": true },
    });
    let schedule = http().post(format!("{}/v1/schedules", cluster.servers[0].url)).json(&nightly);
    // Upgrade one at a time while the cluster keeps serving.
    for upgraded in 0..3 {
        let rejected = eventually("a refusal", || async {
            node.beat(&cluster.servers[0]).await;
            let response = saw(schedule.try_clone().unwrap().send().await.unwrap());
            assert!(!response.status().is_success());
            let problem: Value = response.json().await.unwrap();
            (problem["code"] == "upgrading").then_some(problem)
        })
        .await;
        assert_eq!(rejected["status"], 503, "{rejected}");
        cluster.servers[upgraded].stop().await;
        cluster.servers[upgraded].config.raft = with_protocol(RECOVERY);
        cluster.servers[upgraded].restart().await.unwrap();
        cluster.servers[upgraded].wait_for_leader().await;
        let material: Material =
            created_on(&node, &cluster.servers[upgraded], &format!("slide {upgraded}"), &format!("key-{upgraded}"))
                .await;
        assert_eq!(material.name, format!("slide {upgraded}"));
    }
    eventually("all use the new protocol", || async {
        let info: Info = saw(cluster.servers[1].get("/v1/cluster").await);
        (info.protocol == RECOVERY).then_some(())
    })
    .await;
    node.beat(&cluster.servers[0]).await;
    assert_eq!(send(schedule).await.status(), StatusCode::CREATED);
    // Downgrading is not possible.
    cluster.servers[2].stop().await;
    cluster.servers[2].config.raft = with_protocol(BEFORE);
    // It fails at startup or after replaying its log.
    let rejected = match cluster.servers[2].restart().await {
        Err(rejected) => rejected,
        Ok(()) => cluster.servers[2].ended().await,
    };
    assert!(matches!(rejected, CoordinatorError::TooOld { cluster: RECOVERY, own: BEFORE }), "{rejected}");
    cluster.stop().await;
}

/// Older coordinators ignore unknown replicas, so nodes have to report them again.
#[tokio::test(flavor = "multi_thread")]
async fn nodes_report_once_more_when_all_coordinators_are_upgraded() {
    let mut cluster = Cluster::start(1, with_protocol(CLUSTERED_IDS), |_| ()).await;
    let node = FakeNode::join(&cluster.servers[0], "node a").await;
    // The cluster state is older than this replica.
    let held = json!([{ "material": "m-newer", "generation": 99, "size": 5, "blake3": "ab".repeat(32) }]);
    let page = json!({ "held": held, "last": true, "incoming": [] });
    let inventory = format!("/internal/v1/nodes/{}/inventory", node.id);
    let settled: InventoryResponse = post_as_server(&cluster.servers[0], &inventory, &page).await;
    assert_eq!(settled, InventoryResponse::default());
    assert!(!node.beat(&cluster.servers[0]).await.inventory_wanted);
    cluster.servers[0].stop().await;
    cluster.servers[0].config.raft = with_protocol(PROTOCOL);
    cluster.servers[0].restart().await.unwrap();
    let unknown = eventually("an inventory request after the upgrade", || async {
        if !node.beat(&cluster.servers[0]).await.inventory_wanted {
            return None;
        }
        let settled: InventoryResponse = saw(post_as_server(&cluster.servers[0], &inventory, &page).await);
        settled.unknown.into_iter().next()
    })
    .await;
    assert_eq!(unknown, "m-newer".parse::<MaterialId>().unwrap());
    assert!(!node.beat(&cluster.servers[0]).await.inventory_wanted, "once");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn incompatible_protocol_versions_are_rejected() {
    let mut cluster = Cluster::start(1, RaftSettings::default(), |_| ()).await;
    let server = &cluster.servers[0];
    let register = |protocol: u32| {
        let node = json!({
            "instance": format!("{:032x}", rand::random::<u128>()), "name": "n", "url": "http://127.0.0.1:1",
            "version": "9.9.9", "report": report(), "protocol": protocol,
        });
        send(http().post(format!("{}/internal/v1/nodes", server.url)).json(&node))
    };
    assert_eq!(register(PROTOCOL + 1).await.status(), StatusCode::OK);
    assert_eq!(code(register(PROTOCOL + 2).await).await, "version_gap");
    let append = |protocol: u32| {
        let request = http().post(format!("{}/internal/v1/raft/append", server.url)).json(&json!({}));
        send(request.header("microtome-to", 1).header("microtome-protocol", protocol))
    };
    assert_eq!(code(append(PROTOCOL + 2).await).await, "version_gap");
    assert_eq!(code(append(PROTOCOL + 1).await).await, "bad_request", "it was read");
    // A coordinator older than the cluster's protocol cannot join.
    let root = tempfile::tempdir().unwrap();
    let url = format!("http://127.0.0.1:{}", free_port());
    let mut old = alone(root.path().to_owned());
    (old.id, old.listen) = (2, url.trim_start_matches("http://").to_owned());
    old.coordinators = [(1, server.url.clone()), (2, url.clone())].into();
    let mut old = crate::common::Server::start(Config { raft: with_protocol(PROTOCOL - 1), ..old }).await.unwrap();
    let join = http().post(format!("{}/v1/coordinators", server.url)).json(&json!({ "id": 2, "url": url }));
    assert_eq!(code(send(join).await).await, "version_gap");
    old.stop().await;
    cluster.stop().await;
}
