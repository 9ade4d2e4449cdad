//! Reconciliation of node inventories with the cluster state.

use crate::common::{FakeNode, SeedState, Server, code, created_on, eventually, http, post_as_server, report, send};
use microtome_proto::{
    NodeId, Timestamp,
    internal::{Heartbeat, HeartbeatResponse, Incoming, InventoryResponse},
    material::Material,
};
use reqwest::StatusCode;
use serde_json::json;

/// A delayed inventory page must not mark replicas reported since then as lost.
#[tokio::test(flavor = "multi_thread")]
async fn an_inventory_that_is_older_than_a_report_is_rejected() {
    let mut server = Server::alone().await;
    let node = FakeNode::join(&server, "a node").await;
    let material: Material = created_on(&node, &server, "slide", "key").await;
    let counting = node.begin_inventory(&server).await;
    // The upload completes after the node has listed an empty disk.
    node.verified(&server, &material.id, material.replicas[0].generation, 1000).await;
    let page = json!({ "held": [], "last": true, "incoming": [], "count": counting.count });
    let late = || send(http().post(format!("{}/internal/v1/nodes/{}/inventory", server.url, node.id)).json(&page));
    assert_eq!(code(late().await).await, "conflict");
    let kept: Material = server.get(&format!("/v1/materials/{}", material.id)).await;
    assert_eq!(kept.replicas.len(), 1, "{kept:?}");
    // A new inventory is accepted, but only once.
    let counting = node.begin_inventory(&server).await;
    let held = json!([{ "material": material.id, "generation": material.replicas[0].generation, "size": 1000,
                        "blake3": "ab".repeat(32) }]);
    let page = json!({ "held": held, "last": true, "incoming": [], "count": counting.count });
    let submit = || send(http().post(format!("{}/internal/v1/nodes/{}/inventory", server.url, node.id)).json(&page));
    assert_eq!(submit().await.status(), StatusCode::OK);
    assert_eq!(code(submit().await).await, "conflict");
    server.stop().await;
}

/// Regression test: a node restarted while an upload was assigned to it, and listed its uploads just before the
/// reservation. That list ended the upload, and `put` failed with "there is no material".
#[tokio::test(flavor = "multi_thread")]
async fn an_inventory_that_is_older_than_a_reservation_costs_no_upload() {
    for list_arrives_first in [true, false] {
        let mut server = Server::alone().await;
        let node = FakeNode::join(&server, "a node").await;
        let report_nothing = async |count: u64| {
            let page = json!({ "held": [], "last": true, "incoming": [], "count": count });
            let url = format!("{}/internal/v1/nodes/{}/inventory", server.url, node.id);
            send(http().post(url).json(&page)).await.status()
        };
        let gate = node.reservation_gate.lock().await;
        let listing = async {
            eventually("a reservation", || async { node.reserved.lock().unwrap().pop() }).await;
            let count = node.begin_inventory(&server).await.count;
            if list_arrives_first {
                assert_eq!(report_nothing(count).await, StatusCode::OK);
            }
            drop(gate);
            count
        };
        let (material, count) = tokio::join!(created_on(&node, &server, "slide", "key"), listing);
        assert_eq!(report_nothing(count).await, StatusCode::CONFLICT);
        let kept: Material = server.get(&format!("/v1/materials/{}", material.id)).await;
        assert_eq!(kept.replicas.len(), 1, "{kept:?}");
        server.stop().await;
    }
}

/// Regression test: after a crash between recording an upload and reserving space, the upload was pending forever.
#[tokio::test(flavor = "multi_thread")]
async fn an_upload_unreported_for_a_minute_triggers_an_inventory() {
    let mut state = SeedState::new(Timestamp::from_millis(Timestamp::now().as_millis() - 60_000));
    let instance = "0".repeat(32);
    let (node, material, generation) = state.write_upload(&instance);
    let mut server = state.serve().await;
    let page = json!({ "held": [], "last": true, "incoming": [[material, generation]] });
    let half = Incoming { material, generation, offset: 500, check: None };
    for (incoming, expected) in [(vec![], true), (vec![half], false)] {
        let beat = Heartbeat { instance: instance.clone(), report: report(), incoming, ..Heartbeat::default() };
        let response: HeartbeatResponse =
            post_as_server(&server, &format!("/internal/v1/nodes/{node}/heartbeat"), &beat).await;
        assert_eq!(response.inventory_wanted, expected);
        let _: InventoryResponse =
            post_as_server(&server, &format!("/internal/v1/nodes/{node}/inventory"), &page).await;
    }
    server.stop().await;
}

/// The coordinator's folder was rolled back while the node kept running. Nothing may expire and no id may be reissued
/// before the node's inventory.
#[tokio::test(flavor = "multi_thread")]
async fn ids_are_skipped_when_a_node_has_seen_a_newer_state() {
    let mut server = Server::alone().await;
    let node = FakeNode::join(&server, "a node").await;
    let newer =
        Heartbeat { instance: node.instance.clone(), report: report(), applied: 1 << 40, ..Heartbeat::default() };
    for _ in 0..2 {
        let _: HeartbeatResponse =
            post_as_server(&server, &format!("/internal/v1/nodes/{}/heartbeat", node.id), &newer).await;
    }
    let next = FakeNode::join(&server, "another node").await;
    assert_eq!(
        [&node.id, &next.id],
        [&NodeId::from_counter(1), &NodeId::from_counter(102)],
        "a hundred are skipped, once"
    );
    server.stop().await;
}
