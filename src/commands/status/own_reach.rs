//! Finds the nodes that are up, but that this computer cannot call.

use super::SHOWN_MAX;
use futures_util::{StreamExt as _, stream};
use microtome_client::{Client, ClientError, fetch_all_pages};
use microtome_proto::{
    NodeId,
    internal::calls::address_of,
    node::{Availability, Lifecycle, Node},
};
use serde::Serialize;

const CONCURRENT_CALLS: usize = 200;

#[derive(Serialize)]
pub(super) struct OutOfReach {
    node: NodeId,
    name: String,
    address: String,
    failure: String,
}

pub(super) async fn nodes_out_of_reach(client: &Client) -> Result<Vec<OutOfReach>, ClientError> {
    let mut nodes = fetch_all_pages(async |query| client.nodes(&query).await).await?;
    nodes.retain(|node| node.lifecycle == Lifecycle::Member && node.availability == Availability::Up);
    let call = async |node: Node| {
        let failure = client.try_direct_call(&node.url).await?.to_string();
        Some(OutOfReach { node: node.id, name: node.name, address: address_of(&node.url), failure })
    };
    let results: Vec<_> = stream::iter(nodes).map(call).buffered(CONCURRENT_CALLS).collect().await;
    Ok(results.into_iter().flatten().collect())
}

pub(super) fn describe(nodes: &[OutOfReach]) -> Vec<String> {
    if nodes.is_empty() {
        return Vec::new();
    }
    let heading = "This computer cannot call these nodes, so its transfers take the way through a coordinator:";
    let mut lines = vec![String::new(), heading.to_owned()];
    for OutOfReach { node, name, address, failure } in nodes.iter().take(SHOWN_MAX) {
        lines.push(format!("  {name} ({node}) at {address}: {failure}"));
    }
    if nodes.len() > SHOWN_MAX {
        lines.push(format!("  --json lists {} more.", nodes.len() - SHOWN_MAX));
    }
    lines
}
