//! Upload placement, and when an upload may move to another node.

use crate::common::{FakeNode, Server, code, create, created, http, read, send};
use microtome_proto::{
    Code,
    material::{Material, MaterialState},
    node::Candidate,
    page::Page,
};
use reqwest::StatusCode;

/// Two nodes, and an upload that was given to the first of them.
async fn placed() -> (Server, [FakeNode; 2], Material) {
    let server = Server::alone().await;
    let mut nodes = [FakeNode::join(&server, "first").await, FakeNode::join(&server, "second").await];
    let material: Material = read(create(&server, "slide", "k").await, StatusCode::CREATED).await;
    if material.replicas[0].node == nodes[1].id {
        nodes.swap(0, 1);
    }
    (server, nodes, material)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_moves_on_when_a_node_refuses_it() {
    let mut server = Server::alone().await;
    assert_eq!(code(create(&server, "nowhere", "k0").await).await, "not_ready");
    let nodes = [FakeNode::join(&server, "first").await, FakeNode::join(&server, "second").await];
    let best: Page<Candidate> = server.get("/v1/nodes/candidates?size=1000").await;
    let full = nodes.iter().position(|node| node.id == best.items[0].node).unwrap();
    nodes[full].respond_with(StatusCode::INSUFFICIENT_STORAGE);
    let material: Material = read(create(&server, "slide", "k1").await, StatusCode::CREATED).await;
    let other = &nodes[1 - full];
    assert_eq!(material.upload_url, Some(format!("{}/v1/uploads/{}", other.url, material.id)));
    assert_eq!(material.replicas.iter().filter(|replica| replica.node == other.id).count(), 1);
    // It was asked for the second copy too, before the upload moved to it.
    let first_copies = || {
        let reserved = other.reserved.lock().unwrap();
        reserved.iter().filter(|reserve| reserve.follows.is_none()).cloned().collect::<Vec<_>>()
    };
    let reservation = first_copies().remove(0);
    assert_eq!(
        (reservation.material, reservation.size, reservation.name.as_str()),
        (material.id.clone(), 1000, "slide")
    );
    // A retry returns the same material and reserves again, in case the node's first response was lost.
    let response = create(&server, "slide", "k1").await;
    assert_eq!(response.headers()["cache-control"], "no-store");
    let again: Material = read(response, StatusCode::OK).await;
    assert_eq!(again.id, material.id);
    assert_eq!(first_copies().len(), 2);
    // If no node accepts the upload, nothing is left behind.
    other.respond_with(StatusCode::INSUFFICIENT_STORAGE);
    let response = create(&server, "slide 2", "k2").await;
    assert!(["no_space", "not_ready"].contains(&code(response).await.as_str()));
    let all: Page<Material> = server.get("/v1/materials").await;
    assert!(all.items.iter().all(|one| one.id == material.id || one.state == MaterialState::Deleting));
    server.stop().await;
}

/// Regression test: a partitioned node acknowledged the last byte. A retried creation then moved the upload, and the
/// acknowledged data was deleted when the node came back.
#[tokio::test(flavor = "multi_thread")]
async fn an_upload_only_moves_when_its_node_has_no_space() {
    let (mut server, [first, mut second], material) = placed().await;
    let assignment = |material: &Material| (material.replicas[0].node.clone(), material.replicas[0].generation);
    // The heartbeat omits the upload because it is complete.
    first.beat(&server).await;
    for code_of_refusal in [Code::NotReady, Code::StaleGeneration, Code::Internal] {
        first.reject(code_of_refusal);
        let response = create(&server, "slide", "k").await;
        assert_eq!(code(response).await, "not_ready", "the client should retry");
    }
    let fetched: Material = server.get(&format!("/v1/materials/{}", material.id)).await;
    assert_eq!(assignment(&fetched), assignment(&material));
    first.reject(Code::NoSpace);
    let moved: Material = read(create(&server, "slide", "k").await, StatusCode::OK).await;
    assert_eq!((&moved.id, &moved.replicas[0].node, moved.replicas.len()), (&material.id, &second.id, 1));

    second.shut_down().await;
    for _ in 0..2 {
        second.beat(&server).await;
        let kept: Material = read(create(&server, "slide", "k").await, StatusCode::OK).await;
        assert_eq!(assignment(&kept), assignment(&moved));
        assert_eq!(kept.upload_url, moved.upload_url);
    }
    second.verified(&server, &material.id, moved.replicas[0].generation, 1000).await;
    let whole: Material = server.get(&format!("/v1/materials/{}", material.id)).await;
    assert_eq!(whole.population_live, 1);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_leaves_a_node_that_was_removed() {
    let (mut server, [mut first, second], _) = placed().await;
    first.shut_down().await;
    let remove = format!("{}/v1/nodes/{}/remove?force=true", server.url, first.id);
    assert_eq!(send(http().post(remove)).await.status(), StatusCode::OK);
    // The same material, or a new one if the planner was faster.
    second.beat(&server).await;
    let again: Material = created(&server, "slide", "k").await;
    assert_eq!(again.upload_url, Some(format!("{}/v1/uploads/{}", second.url, again.id)));
    server.stop().await;
}
