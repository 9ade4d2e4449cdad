//! Reconciles the cluster state with a node's list of its replicas.

use crate::{
    core::{command::Command, recovery::commands::RecoveryCommand, replicas::inventory::reconcile_inventory},
    http::{Shared, validate},
};
use axum::extract::State;
use microtome_proto::{
    Code, NodeId, Problem, Timestamp,
    internal::{Inventory, InventoryResponse, InventoryTicket},
    limits::INVENTORY_PAGE_MAX,
};
use microtome_server::extract::{Json, Path};

/// `POST /internal/v1/nodes/{id}/inventory/begin`.
pub(in crate::http) async fn begin_inventory(
    State(app): Shared,
    Path(id): Path<NodeId>,
) -> Result<axum::Json<InventoryTicket>, Problem> {
    app.group.linearize().await?;
    app.require_member(&id)?;
    let count = rand::random();
    app.control.observe(|observed| observed.inventory_started(&id, Some(count)));
    Ok(axum::Json(InventoryTicket { count }))
}

/// `POST /internal/v1/nodes/{id}/inventory`.
pub(in crate::http) async fn inventory(
    State(app): Shared,
    Path(id): Path<NodeId>,
    Json(page): Json<Inventory>,
) -> Result<axum::Json<InventoryResponse>, Problem> {
    if page.held.len() > INVENTORY_PAGE_MAX {
        return Err(validate::bad_request(format!(
            "{} replicas: a page is limited to {INVENTORY_PAGE_MAX}",
            page.held.len()
        )));
    }
    if !page.held.is_sorted_by(|a, b| a.material < b.material) {
        return Err(validate::bad_request("replicas must be sorted by material id"));
    }
    app.group.linearize().await?;
    app.require_member(&id)?;
    let _guard = app.control.lock_inventory().await;
    match page.count {
        Some(count) if app.control.observe(|observed| observed.is_inventory_current(&id, count)) => {}
        Some(_) => {
            return Err(Problem::new(
                Code::Conflict,
                format!("the replicas of {id} have changed since its inventory started: start a new one"),
            ));
        }
        None if page.after.is_none() => app.control.observe(|observed| observed.inventory_started(&id, None)),
        None => {}
    }
    let (commands, response) =
        app.read_local(|snapshot| reconcile_inventory(&snapshot, Timestamp::now(), &id, &page))?;
    for command in commands {
        if let Command::Recovery(RecoveryCommand::RaiseCounters { generation }) = &command {
            tracing::warn!(
                node = %id,
                %generation,
                "a node has replicas that are newer than the cluster state, which was restored from an older copy. \
                 Raising all counters; use 'microtome cluster recover' to recover the newer files"
            );
        }
        app.group.propose(command).await?.into_result()?;
    }
    if page.last {
        app.control.observe(|observed| observed.inventory_reconciled(&id));
        app.control.wake();
    }
    Ok(axum::Json(response))
}
