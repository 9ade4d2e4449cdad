//! Notifies nodes of new orders so that they need not wait for their next heartbeat.
//!
//! This is best effort. A lost notification delays the orders by less than one heartbeat interval.

use super::Control;
use crate::{
    core::{data::encoding::stored_records::StateError, storage::nodes::status::NodeStatuses},
    raft::network::Peers,
};
use microtome_proto::NodeId;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{sync::Semaphore, task::JoinHandle, time::timeout};

/// Maximum number of concurrent calls.
const CALLS_MAX: usize = 64;
/// Timeout per call, including time in the queue. After that, the heartbeat has delivered the orders anyway.
const CALL_TIMEOUT: Duration = Duration::from_secs(1);

/// Tracks the calls in progress. It can outlive a stopped coordinator by one timeout, so it must not keep the
/// coordinator's resources open.
pub(super) struct NodeNotifier {
    peers: Arc<Peers>,
    /// Whether the node got further orders during its call.
    in_progress: Mutex<BTreeMap<NodeId, bool>>,
    permits: Semaphore,
}

impl Control {
    /// Notifies the reachable nodes among `nodes` to fetch their orders now. Does not block.
    pub(crate) fn notify_nodes<'n>(&self, nodes: impl IntoIterator<Item = &'n NodeId>) {
        let found = self.with_snapshot(|snapshot| {
            let statuses =
                NodeStatuses::of(snapshot.view, snapshot.observations, snapshot.now_ms, snapshot.timing, nodes)?;
            let up = statuses.iter().filter(|(_, status)| status.is_up());
            Ok::<_, StateError>(up.map(|(node, status)| (node.clone(), status.record.url.clone())).collect::<Vec<_>>())
        });
        match found {
            Ok(up) => up.into_iter().for_each(|(node, url)| drop(self.notifier.call(node, url))),
            Err(error) => tracing::error!(%error, "cannot read the state"),
        }
    }
}

impl NodeNotifier {
    pub(super) fn new(peers: Arc<Peers>) -> Arc<Self> {
        Arc::new(Self { peers, in_progress: Mutex::default(), permits: Semaphore::new(CALLS_MAX) })
    }

    /// Spawns a call to the node, unless one is already in progress. That one is then repeated if it succeeds.
    fn call(self: &Arc<Self>, node: NodeId, url: String) -> Option<JoinHandle<()>> {
        if *self.in_progress.lock().entry(node.clone()).and_modify(|is_due| *is_due = true).or_insert(false) {
            return None;
        }
        let notifier = Arc::clone(self);
        Some(tokio::spawn(async move {
            let result = timeout(CALL_TIMEOUT, notifier.post(&url)).await;
            let is_due = notifier.in_progress.lock().remove(&node) == Some(true);
            match result {
                Ok(Ok(())) if is_due => drop(notifier.call(node, url)),
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::debug!(%node, %error, "cannot notify a node of new orders"),
                Err(_) => tracing::debug!(%node, "timed out notifying a node of new orders"),
            }
        }))
    }

    async fn post(&self, url: &str) -> reqwest::Result<()> {
        // The semaphore is never closed.
        let _permit = self.permits.acquire().await;
        let request = self.peers.call(reqwest::Method::POST, &format!("{url}/internal/v1/orders/due"));
        request.send().await?.error_for_status().map(|_| ())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, routing::post};
    use microtome_proto::protocol::PROTOCOL;
    use tokio::sync::{mpsc, oneshot};

    /// Returns a notifier, a node's URL, and for each call of that node the sender that ends it.
    async fn start() -> (Arc<NodeNotifier>, String, mpsc::UnboundedReceiver<oneshot::Sender<()>>) {
        let (called, calls) = mpsc::unbounded_channel();
        let orders_due = post(move || {
            let (end, ended) = oneshot::channel();
            called.send(end).unwrap();
            async { ended.await.unwrap_or_default() }
        });
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new().route("/internal/v1/orders/due", orders_due);
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        let peers = Peers::new(1, BTreeMap::new(), None, PROTOCOL, Default::default(), Default::default()).unwrap();
        (NodeNotifier::new(Arc::new(peers)), url, calls)
    }

    /// A hanging node must not be called again in every round.
    #[tokio::test]
    async fn a_node_has_one_call_at_a_time() {
        let ((notifier, url, mut calls), node) = (start().await, "n-1".parse::<NodeId>().unwrap());
        for _ in 0..2 {
            let mut started: Vec<_> = (0..5).filter_map(|_| notifier.call(node.clone(), url.clone())).collect();
            let _hanging = calls.recv().await.unwrap();
            started.pop().unwrap().await.unwrap();
            assert!(started.is_empty() && calls.is_empty());
        }
    }

    #[tokio::test]
    async fn orders_that_arrive_during_a_call_cause_another() {
        let ((notifier, url, mut calls), node) = (start().await, "n-1".parse::<NodeId>().unwrap());
        notifier.call(node.clone(), url.clone()).unwrap();
        let first = calls.recv().await.unwrap();
        assert!(notifier.call(node, url).is_none());
        first.send(()).unwrap();
        assert!(timeout(60 * CALL_TIMEOUT, calls.recv()).await.unwrap().is_some());
    }
}
