//! Turns what a node reports about a replica into a command.

use super::truncate_reason;
use crate::{
    core::{
        data::{
            commands::{command::Command, retention::RetentionCommand},
            records::materials::Materials,
            state::reader::TableReader as _,
        },
        safekeeping::retention::idle_expiry,
    },
    http::{App, Shared, validate},
};
use axum::{extract::State, http::StatusCode};
use futures_util::future::join_all;
use microtome_incoming_http::extract::{Json, Path};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Problem, Timestamp,
    internal::{CombinedCalls, ReplicaReport},
    material::{CheckResult, ReplicaState},
};

/// Maximum number of checker names per file: one program and one service.
const CHECKED_BY_MAX: usize = 2;

/// `POST /internal/v1/nodes/{id}/replicas/{material}`.
pub(in crate::http) async fn replica(
    State(app): Shared,
    Path((node, material)): Path<(NodeId, MaterialId)>,
    Json(report): Json<ReplicaReport>,
) -> Result<StatusCode, Problem> {
    record(&app, node, material, report).await.map(|()| StatusCode::NO_CONTENT)
}

/// `POST /internal/v1/nodes/{id}/replicas`.
pub(in crate::http) async fn replicas(
    State(app): Shared,
    Path(node): Path<NodeId>,
    Json(CombinedCalls { calls }): Json<CombinedCalls<(MaterialId, ReplicaReport)>>,
) -> axum::Json<Vec<Result<(), Problem>>> {
    axum::Json(join_all(calls.into_iter().map(|(id, report)| record(&app, node.clone(), id, report))).await)
}

async fn record(app: &App, node: NodeId, material: MaterialId, report: ReplicaReport) -> Result<(), Problem> {
    app.control.invalidate_inventory(&node).await;
    let command = match report {
        ReplicaReport::Verified { generation, size, blake3 } => {
            let blake3 = validate::blake3(&blake3)?;
            let verified =
                Command::ReplicaVerified { material: material.clone(), node: node.clone(), generation, size, blake3 };
            if let Err(refusal) = app.group.propose(verified).await?.into_result() {
                // After other refusals, a node reports its whole inventory, and takes no uploads meanwhile.
                if matches!(refusal.code, Code::Gone | Code::StaleGeneration)
                    && is_to_be_deleted(app, &material, &node, generation)?
                {
                    return Err(Problem::new(Code::PreconditionFailed, refusal.detail));
                }
                return Err(refusal);
            }
            app.control.accept_from_old_node(&material, &node).await?;
            if let Err(problem) = app.control.return_bytes_of_repeat(&material).await {
                tracing::warn!(%material, %problem, "cannot give the bytes of a repeat to its original; will retry");
            }
            return Ok(());
        }
        ReplicaReport::Dropped { generation } => {
            if let Some(read) =
                app.read_state(|view| idle_expiry::touch_before_removal(view, Timestamp::now(), [&material]))?
            {
                app.group.propose(read).await?.into_result()?;
            }
            Command::ReplicaGone { material, node, generation }
        }
        ReplicaReport::Failed { generation, reason, lacks_room } => {
            let reason = truncate_reason(reason);
            tracing::warn!(%material, %node, reason, "a node cannot store a replica");
            // A node that lacks room may try again as soon as it reports some.
            if !lacks_room {
                let now_ms = app.control.now_ms();
                app.control.observe(|observed| observed.replica_failed(&material, &node, now_ms));
            }
            Command::ReplicaGone { material, node, generation }
        }
        ReplicaReport::Refused { generation, reason } => {
            let reason = truncate_reason(reason);
            tracing::info!(%material, %node, reason, "a node's check rejected an upload");
            Command::Retention(RetentionCommand::RejectUpload { material, node, generation, reason: Some(reason) })
        }
        ReplicaReport::Checked { generation, result } => {
            let result = CheckResult {
                by: result.by.into_iter().take(CHECKED_BY_MAX).map(truncate_reason).collect(),
                not_scanned: result.not_scanned.map(truncate_reason),
            };
            Command::Retention(RetentionCommand::Check { material, node, generation, result })
        }
    };
    app.group.propose(command).await?.into_result().map(drop)
}

/// Whether the node will get the order to delete this replica of a file that has arrived.
fn is_to_be_deleted(app: &App, material: &MaterialId, node: &NodeId, generation: Generation) -> Result<bool, Problem> {
    let Some(file) = app.read_state(|view| view.get_record::<Materials>(material))? else { return Ok(false) };
    let is_ordered =
        file.replica(node).is_some_and(|it| it.generation == generation && it.state == ReplicaState::Dropping);
    Ok((file.blake3.is_some() || file.awaits_second_copy) && is_ordered)
}
