//! Which node the leader lets scan a source.

use crate::common::{FakeNode, Server, post_as_server};
use microtome_coordinator::SourceRoot;
use microtome_proto::internal::sources::{Reach, ScanOrder, SourceCall, SourceOrder, Upkeep};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

const SPACE: &str = "archive";

async fn call<T: DeserializeOwned>(server: &Server, node: &FakeNode, call: SourceCall) -> T {
    post_as_server(server, &format!("/internal/v1/nodes/{}/sources", node.id), &call).await
}

async fn upkeep<T: DeserializeOwned>(server: &Server, node: &FakeNode, step: Upkeep) -> T {
    call(server, node, SourceCall::Upkeep(SPACE.to_owned(), step)).await
}

/// Tells the leader that the node reaches the source, and returns whether it is made the keeper.
async fn poll(server: &Server, node: &FakeNode, is_familiar: bool) -> bool {
    let seen = BTreeMap::from([(SPACE.to_owned(), Reach { is_familiar, ..Reach::default() })]);
    let orders: Vec<SourceOrder> = call(server, node, SourceCall::Poll(seen)).await;
    orders[0].is_keeper
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_takes_over_only_when_the_scan_has_ended() {
    let mut server = Server::alone().await;
    let root = SourceRoot { name: SPACE.to_owned(), location: "/slides".to_owned(), space: Some(SPACE.to_owned()) };
    server.config.source_roots.set(vec![root]);
    let first = FakeNode::join(&server, "first").await;
    let second = FakeNode::join(&server, "second").await;
    // The first call only makes the leader attach the root.
    poll(&server, &first, false).await;
    assert!(poll(&server, &first, false).await);

    let order: Option<ScanOrder> = upkeep(&server, &first, Upkeep::BeginScan { is_first: true }).await;
    assert!(order.is_some());
    assert!(!poll(&server, &second, true).await, "the second node took over during the scan");

    upkeep::<()>(&server, &first, Upkeep::EndScan { scan: Box::default(), landmarks: Vec::new() }).await;
    assert!(poll(&server, &second, true).await, "the first node stayed the keeper after its scan");
    server.stop().await;
}
