//! Lets coordinators list the local replicas that the cluster state does not know.

use crate::{ReplicaStore, unknown_replicas::Recovery};
use axum::extract::State;
use microtome_proto::recovery::{PageAfter, UnknownCopies, VersionedDescription};
use microtome_server::extract::Query;
use std::sync::Arc;

/// `GET /internal/v1/copies/unknown`.
pub(super) async fn unknown(
    State((store, recovery)): State<(Arc<ReplicaStore>, Arc<Recovery>)>,
    Query(page): Query<PageAfter>,
) -> axum::Json<UnknownCopies<VersionedDescription>> {
    axum::Json(recovery.page(&store.blobs, page.after.as_ref()))
}
