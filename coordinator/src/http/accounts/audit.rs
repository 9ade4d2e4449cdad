//! `/v1/audit`: the audit log, for administrators.

use crate::http::Shared;
use axum::extract::State;
use microtome_proto::{
    Problem,
    account::AuditEntry,
    page::{Page, PageQuery},
};
use microtome_server::extract::Query;

/// `GET /v1/audit`, the newest first.
pub(crate) async fn list(
    State(app): Shared,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<AuditEntry>>, Problem> {
    app.read(|snapshot| snapshot.audit(&query)).await.map(axum::Json)
}
