//! Rolling upgrades of coordinators, and the refusal of servers that are too old for one.

use crate::common::{
    Cluster, FakeNode, Server, alone, code, configs, created_on, eventually, free_port, http, report, send,
};
use microtome_coordinator::{Config, CoordinatorError, RaftSettings};
use microtome_proto::{
    cluster::Cluster as Info,
    internal::Heartbeat,
    material::Material,
    node::NodeReport,
    protocol::{OLDEST_SUPPORTED, PROTOCOL, STATED_BY_0_9},
};
use reqwest::{Response, StatusCode};
use serde_json::{Value, json};
use test_servers::saw;

/// Simulates a version with this protocol.
fn with_protocol(protocol: u32) -> RaftSettings {
    RaftSettings { protocol, ..RaftSettings::default() }
}

async fn assert_too_old(response: Response) {
    let problem: Value = response.json().await.unwrap();
    assert_eq!(problem["code"], "version_gap", "{problem}");
    assert!(problem["detail"].as_str().unwrap().contains("stop all servers"), "{problem}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_protocol_rises_only_when_all_coordinators_are_upgraded() {
    const NEXT: u32 = PROTOCOL + 1;
    let mut cluster = Cluster::start(3, RaftSettings::default(), |_| ()).await;
    let node = FakeNode::join(&cluster.servers[0], "node a").await;
    // Upgrade one at a time while the cluster keeps serving.
    for upgraded in 0..3 {
        let info: Info = cluster.servers[0].get("/v1/cluster").await;
        assert_eq!(info.protocol, PROTOCOL);
        cluster.servers[upgraded].stop().await;
        cluster.servers[upgraded].config.raft = with_protocol(NEXT);
        cluster.servers[upgraded].restart().await.unwrap();
        cluster.servers[upgraded].wait_for_leader().await;
        let material: Material =
            created_on(&node, &cluster.servers[upgraded], &format!("slide {upgraded}"), &format!("key-{upgraded}"))
                .await;
        assert_eq!(material.name, format!("slide {upgraded}"));
    }
    cluster.servers[2].ready().await;
    // Going back is no longer possible.
    cluster.servers[2].stop().await;
    cluster.servers[2].config.raft = RaftSettings::default();
    // It fails at startup or after replaying its log.
    let rejected = match cluster.servers[2].restart().await {
        Err(rejected) => rejected,
        Ok(()) => cluster.servers[2].ended().await,
    };
    assert!(matches!(rejected, CoordinatorError::TooOld { cluster: NEXT, own: PROTOCOL }), "{rejected}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_period_is_copied_and_a_new_command_waits_while_a_coordinator_is_old() {
    let root = tempfile::tempdir().unwrap();
    let config = Config { raft: with_protocol(OLDEST_SUPPORTED), ..configs(root.path(), 1, |_| ()).remove(0) };
    let mut server = Server::start(config).await.unwrap();
    server.ready().await;
    let _node = FakeNode::join(&server, "node a").await;
    let url = |path: &str| format!("{}{path}", server.url);
    let space = http().put(url("/v1/spaces/short")).json(&json!({ "expires_in_s": 3_600 }));
    space.send().await.unwrap().error_for_status().unwrap();
    let upload = http().post(url("/v1/materials")).json(&json!({ "name": "a", "size": 5, "space": "short" }));
    let material: Material = upload.send().await.unwrap().json().await.unwrap();
    assert!(material.terms.expires_at.is_some() && !material.follows_place, "{material:?}");
    let patch = http().patch(url(&format!("/v1/materials/{}", material.id))).json(&json!({ "follows_place": true }));
    let refusal: Value = patch.send().await.unwrap().json().await.unwrap();
    assert_eq!(refusal["code"], "upgrading", "{refusal}");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_serves_nothing_beside_one_that_is_too_old_and_says_what_to_do() {
    let root = tempfile::tempdir().unwrap();
    let mut configs = configs(root.path(), 2, |_| ());
    let old = Config { raft: with_protocol(OLDEST_SUPPORTED - 1), ..configs.remove(1) };
    let mut old = Server::start(old).await.unwrap();
    let mut new = Server::start(configs.remove(0)).await.unwrap();
    for path in ["/readyz", "/v1/materials"] {
        eventually("the advice", || async {
            let response = http().get(format!("{}{path}", new.url)).send().await.unwrap();
            assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
            let text = saw(response.text().await.unwrap());
            (text.contains("coordinator 2 speaks protocol 9") && text.contains("stop all servers")).then_some(())
        })
        .await;
    }
    old.stop().await;
    old.config.raft = RaftSettings::default();
    old.restart().await.unwrap();
    new.ready().await;
    old.stop().await;
    new.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn incompatible_protocol_versions_are_rejected() {
    let mut cluster = Cluster::start(1, RaftSettings::default(), |_| ()).await;
    let server = &cluster.servers[0];
    let known = FakeNode::join(server, "node a").await;
    // Version 0.9.0 and the older ones state the same number. Only the report has the true one.
    let register = |protocol: u32| {
        let node = json!({
            "instance": format!("{:032x}", rand::random::<u128>()), "name": "n", "url": format!("http://127.0.0.1:{protocol}"),
            "version": "9.9.9", "report": NodeReport { protocol, ..report() }, "protocol": STATED_BY_0_9,
        });
        send(http().post(format!("{}/internal/v1/nodes", server.url)).json(&node))
    };
    assert_eq!(register(OLDEST_SUPPORTED).await.status(), StatusCode::OK);
    assert_eq!(register(PROTOCOL + 1).await.status(), StatusCode::OK);
    assert_eq!(code(register(PROTOCOL + 2).await).await, "version_gap");
    assert_too_old(register(OLDEST_SUPPORTED - 1).await).await;
    // An old node that has kept running does not register again.
    let report = NodeReport { protocol: OLDEST_SUPPORTED - 1, ..report() };
    let beat = Heartbeat { instance: known.instance.clone(), report, ..Heartbeat::default() };
    let heartbeat = http().post(format!("{}/internal/v1/nodes/{}/heartbeat", server.url, known.id));
    assert_too_old(send(heartbeat.json(&beat)).await).await;

    let append = |protocol: u32| {
        let request = http().post(format!("{}/internal/v1/raft/append", server.url)).json(&json!({}));
        send(request.header("microtome-to", 1).header("microtome-protocol", protocol))
    };
    assert_eq!(code(append(PROTOCOL + 2).await).await, "version_gap");
    assert_too_old(append(STATED_BY_0_9 - 1).await).await;
    for protocol in [STATED_BY_0_9, PROTOCOL + 1] {
        assert_eq!(code(append(protocol).await).await, "bad_request", "it was read");
    }
    // A coordinator that is too old cannot join.
    let root = tempfile::tempdir().unwrap();
    let url = format!("http://127.0.0.1:{}", free_port());
    let mut old = alone(root.path().to_owned());
    old.id = 2;
    old.listen = url.trim_start_matches("http://").to_owned();
    old.coordinators = [(1, server.url.clone()), (2, url.clone())].into();
    let mut old = Server::start(Config { raft: with_protocol(OLDEST_SUPPORTED - 1), ..old }).await.unwrap();
    let join = http().post(format!("{}/v1/coordinators", server.url)).json(&json!({ "id": 2, "url": url }));
    assert_too_old(send(join).await).await;
    old.stop().await;
    cluster.stop().await;
}
