//! A node that reaches no coordinator.

use crate::support::{TestNode, bytes, material, reserve};
use reqwest::StatusCode;

/// The replica is durable, and the report is retried in the background.
#[tokio::test]
async fn an_upload_is_kept_but_not_acknowledged_without_a_coordinator() {
    let node = TestNode::start().await;
    let (id, data) = (material(15), bytes(100_000, 15));
    node.reserve(&reserve(&id, data.len() as u64)).await;
    node.coordinator.stop();
    let response = node.patch(&id, 0, data.clone()).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(node.file(&id).await.bytes().await.unwrap(), data);
}
