//! `/v1/recovery`: files on nodes that are missing from the cluster state. Also serves the descriptions that nodes
//! store with their replicas.

use crate::{
    control::unknown_replicas::RecoveryAction,
    http::{App, Shared, access::RequestActor, validate},
};
use axum::extract::State;
use microtome_proto::{
    MaterialId, NodeId, Problem,
    node::NodeReport,
    recovery::{
        DESCRIPTIONS_MAX, DescriptionsRequest, MaterialDescription, PageAfter, RECOVERY_PAGE_MAX, Recover, RecoveryPage,
    },
};
use microtome_server::extract::{Json, Path, Query};

pub(crate) async fn list(
    State(app): Shared,
    Query(page): Query<PageAfter>,
) -> Result<axum::Json<RecoveryPage>, Problem> {
    app.group.linearize().await?;
    let page = app.control.recover(page.after.as_ref(), app.config.population, RecoveryAction::List).await?;
    Ok(axum::Json(page))
}

pub(crate) async fn recover(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Json(params): Json<Recover>,
) -> Result<axum::Json<RecoveryPage>, Problem> {
    if params.delete.len() > RECOVERY_PAGE_MAX {
        return Err(validate::bad_request(format!(
            "{} files: at most {RECOVERY_PAGE_MAX} at once",
            params.delete.len()
        )));
    }
    app.group.linearize().await?;
    let page = match params.delete.is_empty() {
        true => {
            let action = RecoveryAction::Adopt(by);
            app.control.recover(params.after.as_ref(), app.config.population, action).await?
        }
        false => app.control.delete_unknown(params.delete, by).await?,
    };
    // Adopted materials may need more replicas.
    app.control.wake();
    Ok(axum::Json(page))
}

/// `POST /internal/v1/nodes/{id}/descriptions`.
pub(crate) async fn descriptions(
    State(app): Shared,
    Path(node): Path<NodeId>,
    Json(DescriptionsRequest { materials }): Json<DescriptionsRequest>,
) -> Result<axum::Json<Vec<(MaterialId, MaterialDescription)>>, Problem> {
    if materials.len() > DESCRIPTIONS_MAX {
        return Err(validate::bad_request(format!(
            "{} materials: at most {DESCRIPTIONS_MAX} at once",
            materials.len()
        )));
    }
    app.group.linearize_by_lease().await?;
    app.control.descriptions(&node, &materials).map(axum::Json)
}

impl App {
    /// Logs a warning when a node's number of unknown replicas grows.
    pub(crate) fn log_unknown(&self, node: &NodeId, report: &NodeReport) {
        let copies = report.unknown_copies;
        let before =
            self.control.observe(|observed| observed.observation(node).map_or(0, |seen| seen.report.unknown_copies));
        if copies > before {
            tracing::warn!(
                %node,
                copies,
                "a node holds replicas that belong to no known material; they are kept: 'microtome recover --dry-run' lists them"
            );
        }
    }
}
