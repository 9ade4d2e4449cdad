//! Reconciles the cluster state with a node's list of its replicas.

use crate::{
    control::unreadable,
    core::{
        data::commands::{command::Command, recovery::RecoveryCommand},
        safekeeping::recovery::inventory::{reconcile_inventory, split},
    },
    http::{App, Shared, validate},
};
use axum::extract::State;
use microtome_incoming_http::extract::{Json, Path};
use microtome_proto::{
    Code, NodeId, Problem, Timestamp,
    internal::{Inventory, InventoryResponse, InventoryTicket},
    limits::INVENTORY_PAGE_MAX,
};

/// Replicas that are compared in one read of the state, for which writes wait.
const PART_LEN: usize = 250;

/// `POST /internal/v1/nodes/{id}/inventory/begin`.
pub(in crate::http) async fn begin_inventory(
    State(app): Shared,
    Path(id): Path<NodeId>,
) -> Result<axum::Json<InventoryTicket>, Problem> {
    app.group.linearize().await?;
    app.require_member(&id)?;
    let count = rand::random();
    let start = || app.control.observe(|observed| observed.inventory_started(&id, Some(count)));
    // While it waits, a new leader must not take it for a node that has reported to an earlier one.
    start();
    if !app.control.inventory_turns.take(&id).await {
        return Err(Problem::new(Code::Conflict, "other nodes are reporting their inventories: try again"));
    }
    // What it has reported meanwhile will be in the inventory.
    start();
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
    let is_last = page.last;
    let response = reconcile_page(&app, &id, page).await;
    if is_last || response.is_err() {
        app.control.inventory_turns.end(&id);
    }
    response.map(axum::Json)
}

async fn reconcile_page(app: &App, id: &NodeId, page: Inventory) -> Result<InventoryResponse, Problem> {
    let _guard = app.control.lock_inventory(id).await;
    match page.count {
        Some(count) if app.control.observe(|observed| observed.is_inventory_current(id, count)) => {}
        Some(_) => {
            return Err(Problem::new(
                Code::Conflict,
                format!("the replicas of {id} have changed since its inventory started: start a new one"),
            ));
        }
        None if page.after.is_none() => app.control.observe(|observed| observed.inventory_started(id, None)),
        None => {}
    }
    let is_last = page.last;
    let mut response = InventoryResponse::default();
    for part in split(page, PART_LEN) {
        app.control.inventory_turns.keep(id);
        app.control.observe(|observed| observed.inventory_goes_on(id, app.control.now_ms(), app.control.timing()));
        let InventoryResponse { drop, unknown, misnamed, outdated_descriptions } =
            reconcile_part(app, id, part).await?;
        response.drop.extend(drop);
        response.unknown.extend(unknown);
        response.misnamed.extend(misnamed);
        response.outdated_descriptions.extend(outdated_descriptions);
    }
    if is_last {
        app.control.observe(|observed| observed.inventory_reconciled(id));
        app.control.wake();
    }
    Ok(response)
}

async fn reconcile_part(app: &App, id: &NodeId, part: Inventory) -> Result<InventoryResponse, Problem> {
    let node = id.clone();
    let reconciled = app.control.scan(move |snapshot| reconcile_inventory(&snapshot, Timestamp::now(), &node, &part));
    let (commands, response) = reconciled.await.map_err(|error| unreadable(&error))?;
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
    Ok(response)
}
