//! Lets coordinators list the local replicas that the cluster state does not know.

use crate::node::Node;
use axum::extract::State;
use microtome_incoming_http::extract::Query;
use microtome_proto::recovery::{PageAfter, UnknownCopies};
use std::sync::Arc;

/// `GET /internal/v1/copies/unknown`.
pub(super) async fn unknown(State(node): State<Arc<Node>>, Query(page): Query<PageAfter>) -> axum::Json<UnknownCopies> {
    axum::Json(node.recovery.page(&node.store.blobs, page.after.as_ref()))
}
