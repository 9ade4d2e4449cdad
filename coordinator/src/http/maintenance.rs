//! `/v1/nodes/{id}/maintenance`: maintenance windows of nodes.

use super::{Shared, access::By, check};
use crate::core::{
    command::Command,
    departure::{Way, departure},
    tables::Nodes,
    view::Typed as _,
};
use axum::extract::State;
use microtome_proto::{
    Code, NodeId, Problem, Timestamp,
    limits::MAINTENANCE_S_MAX,
    node::Lifecycle,
    operation::{BeginMaintenance, How, Maintained},
};
use microtome_server::extract::{Json, Path, Query};

/// `POST /v1/nodes/{id}/maintenance`: starts maintenance or changes its end time.
pub(super) async fn begin(
    state: Shared,
    Path(id): Path<NodeId>,
    Query(how): Query<How>,
    by: By,
    Json(wanted): Json<BeginMaintenance>,
) -> Result<axum::Json<Maintained>, Problem> {
    if !(1..=MAINTENANCE_S_MAX).contains(&wanted.for_s) {
        let detail = format!("for_s is {}: maintenance must last 1 to {MAINTENANCE_S_MAX} seconds", wanted.for_s);
        return Err(check::bad(detail));
    }
    set(state, id, Some(wanted.for_s), how, by).await
}

/// `DELETE /v1/nodes/{id}/maintenance`: ends it.
pub(super) async fn end(
    state: Shared,
    Path(id): Path<NodeId>,
    Query(how): Query<How>,
    by: By,
) -> Result<axum::Json<Maintained>, Problem> {
    set(state, id, None, how, by).await
}

async fn set(
    State(app): Shared,
    id: NodeId,
    for_s: Option<u64>,
    how: How,
    By(by): By,
) -> Result<axum::Json<Maintained>, Problem> {
    let node = id.clone();
    let found = app
        .study(move |scene| {
            let record = scene.view.get_record::<Nodes>(&node)?;
            record.map(|record| Ok((record, departure(&scene, &node, Way::Drained)?))).transpose()
        })
        .await?;
    let (record, departure) = found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no node {id}")))?;
    if record.lifecycle == Lifecycle::Removed {
        return Err(Problem::new(Code::Gone, format!("node {id} was permanently removed from the cluster")));
    }
    let for_ms = for_s.map(|seconds| seconds * 1_000);
    if !how.dry_run && (for_ms.is_some() || record.maintenance_until.is_some()) {
        app.group.propose_by(by, Command::MaintainNode { node: id.clone(), for_ms }).await?.accepted()?;
        match for_s {
            Some(seconds) => tracing::info!(node = %id, name = record.name, seconds, "node maintenance started"),
            None => tracing::info!(node = %id, name = record.name, "node maintenance ended"),
        }
    }
    let until = for_ms.map(|ms| Timestamp::now().plus_millis(ms));
    let (only_here, uploads) = (departure.only_here, departure.uploads);
    Ok(axum::Json(Maintained { node: id, name: record.name, dry_run: how.dry_run, until, only_here, uploads }))
}
