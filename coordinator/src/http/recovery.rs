//! `/v1/recovery`: files on nodes that are missing from the cluster state. Also serves the descriptions that nodes
//! store with their replicas.

use super::{App, Shared, access::By, check};
use crate::control::recovery::Recovering;
use axum::extract::State;
use microtome_proto::{
    MaterialId, NodeId, Problem,
    node::NodeReport,
    recovery::{
        DESCRIPTIONS_MAX, DescriptionsWanted, MaterialDescription, PageAfter, RECOVERY_PAGE_MAX, Recover, RecoveryPage,
    },
};
use microtome_server::extract::{Json, Path, Query};

/// `GET /v1/recovery`.
pub(super) async fn list(
    State(app): Shared,
    Query(page): Query<PageAfter>,
) -> Result<axum::Json<RecoveryPage>, Problem> {
    app.group.linearize().await?;
    let page = app.control.recover(page.after.as_ref(), app.config.population, Recovering::Listing).await?;
    Ok(axum::Json(page))
}

/// `POST /v1/recovery`.
pub(super) async fn recover(
    State(app): Shared,
    By(by): By,
    Json(wanted): Json<Recover>,
) -> Result<axum::Json<RecoveryPage>, Problem> {
    if wanted.delete.len() > RECOVERY_PAGE_MAX {
        return Err(check::bad(format!("{} files: at most {RECOVERY_PAGE_MAX} at once", wanted.delete.len())));
    }
    app.group.linearize().await?;
    let page = match wanted.delete.is_empty() {
        true => {
            let how = Recovering::Adopting(by);
            app.control.recover(wanted.after.as_ref(), app.config.population, how).await?
        }
        false => app.control.delete_unknown(wanted.delete, by).await?,
    };
    // Adopted materials may need more replicas.
    app.control.wake();
    Ok(axum::Json(page))
}

/// `POST /internal/v1/nodes/{id}/descriptions`.
pub(super) async fn descriptions(
    State(app): Shared,
    Path(node): Path<NodeId>,
    Json(DescriptionsWanted { materials }): Json<DescriptionsWanted>,
) -> Result<axum::Json<Vec<(MaterialId, MaterialDescription)>>, Problem> {
    if materials.len() > DESCRIPTIONS_MAX {
        return Err(check::bad(format!("{} materials: at most {DESCRIPTIONS_MAX} at once", materials.len())));
    }
    app.group.linearize_by_lease().await?;
    app.control.descriptions(&node, &materials).map(axum::Json)
}

impl App {
    /// Logs a warning when a node's number of unknown replicas grows.
    pub(super) fn log_unknown(&self, node: &NodeId, report: &NodeReport) {
        let copies = report.unknown_copies;
        let before = self.control.hear(|observed| observed.seen(node).map_or(0, |seen| seen.report.unknown_copies));
        if copies > before {
            tracing::warn!(
                %node,
                copies,
                "a node holds replicas that belong to no known material; they are kept: 'microtome recover --dry-run' lists them"
            );
        }
    }
}
