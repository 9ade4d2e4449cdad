//! Lists and exports the audit log, and receives the nodes' reports of viewings and downloads.

use crate::{
    core::command::Command,
    http::{Shared, validate},
};
use axum::{
    body::Body,
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    Problem,
    account::AuditEntry,
    audit::{AuditFilter, AuditFormat},
    internal::{ACCESSES_PER_REPORT_MAX, AccessReport},
    limits::PAGE_ITEMS_MAX,
    page::{Page, PageQuery},
};
use microtome_server::extract::{Json, Path, Query};
use std::sync::Arc;

pub(super) async fn list(
    State(app): Shared,
    Query(filter): Query<AuditFilter>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<AuditEntry>>, Problem> {
    app.read(|snapshot| snapshot.audit(&filter, &query)).await.map(axum::Json)
}

pub(super) async fn export(
    State(app): Shared,
    Path(format): Path<AuditFormat>,
    Query(filter): Query<AuditFilter>,
) -> Result<Response, Problem> {
    app.group.linearize().await?;
    let page_after = |cursor| PageQuery { limit: Some(PAGE_ITEMS_MAX), cursor };
    let pages = stream::try_unfold(Some(page_after(None)), move |query| {
        let (app, filter) = (Arc::clone(&app), filter.clone());
        async move {
            let Some(query) = query else { return Ok::<_, Problem>(None) };
            // Pages without a match send nothing, so nothing else would let other requests run.
            tokio::task::yield_now().await;
            let page = app.read_local(|snapshot| snapshot.audit(&filter, &query))?;
            let text: String = page.items.iter().map(|entry| format.line(entry)).collect();
            Ok(Some((text, page.next_cursor.map(|cursor| page_after(Some(cursor))))))
        }
    });
    let media_type = match format {
        AuditFormat::Csv => "text/csv; charset=utf-8",
        AuditFormat::Jsonl => "application/x-ndjson",
    };
    let disposition = format!("attachment; filename=\"audit.{}\"", format.as_str());
    let body = Body::from_stream(stream::iter([Ok(format.header().to_owned())]).chain(pages));
    Ok(([(header::CONTENT_TYPE, media_type), (header::CONTENT_DISPOSITION, &disposition)], body).into_response())
}

/// `POST /internal/v1/accesses`.
pub(crate) async fn record_accesses(
    State(app): Shared,
    Json(AccessReport { mut accesses }): Json<AccessReport>,
) -> Result<StatusCode, Problem> {
    if accesses.len() > ACCESSES_PER_REPORT_MAX {
        return Err(validate::bad_request(format!("a report is limited to {ACCESSES_PER_REPORT_MAX} accesses")));
    }
    let mut recent = app.recent_accesses.lock().await;
    accesses.retain(|access| !recent.contains(access.kind, access.material.as_str(), &access.by, access.at));
    if !accesses.is_empty() {
        app.group.propose(Command::RecordAccesses { accesses: accesses.clone() }).await?.into_result()?;
    }
    for access in &accesses {
        recent.insert(access);
    }
    Ok(StatusCode::NO_CONTENT)
}
