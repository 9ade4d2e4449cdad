//! Lists and exports the audit log, and receives the nodes' reports of viewings and downloads.

use crate::{
    core::{
        answers::audit::AuditPager,
        data::{
            commands::command::Command,
            encoding::stored_records::StateError,
            records::{
                actor::Actor, admission::SeenKeyPairs, audit::AuditChain, materials::Materials, sources::Sources,
            },
            state::reader::{StateReader, TableReader as _},
        },
        people::access::Subject,
    },
    http::{App, Shared, validate},
};
use axum::{
    Extension,
    body::Body,
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
};
use futures_util::{StreamExt as _, stream};
use microtome_incoming_http::extract::{Json, Path, Query};
use microtome_proto::{
    Code, MaterialId, NodeId, Problem, Timestamp,
    audit::{AuditFilter, AuditFormat, AuditHead, AuditPage, ChainedEntry, ExportWriter},
    internal::{ACCESSES_PER_REPORT_MAX, AccessKind, DetailedAccess, DetailedAccessReport, MaterialAccess, SlidePart},
    page::{Page, PageQuery},
};
use std::sync::Arc;

pub(super) async fn list(
    State(app): Shared,
    Query(search): Query<AuditFilter>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<AuditPage>, Problem> {
    app.record_all_reads().await?;
    app.group.linearize().await?;
    let (names, remarks) = app.survey(&search, query.cursor.is_none()).await?;
    if remarks.is_preparing {
        let next_cursor = Some(query.cursor.unwrap_or_else(AuditPager::first_cursor));
        return Ok(axum::Json(AuditPage { items: Vec::new(), next_cursor, remarks }));
    }
    let pager = app.read_local(|snapshot| AuditPager::start(snapshot.view, &search, names, &query))?;
    let Page { items, next_cursor } = app.continue_in_files(pager).await?;
    Ok(axum::Json(AuditPage { items, next_cursor, remarks }))
}

pub(super) async fn head(State(app): Shared) -> Result<axum::Json<AuditHead>, Problem> {
    let chain = app.read(|snapshot| snapshot.view.get_record::<AuditChain>(&())).await?;
    Ok(axum::Json(chain.unwrap_or_default().head))
}

pub(super) async fn export(
    State(app): Shared,
    Path(format): Path<AuditFormat>,
    Query(search): Query<AuditFilter>,
) -> Result<Response, Problem> {
    app.record_all_reads().await?;
    app.group.linearize().await?;
    let (mut names, mut remarks) = app.survey(&search, true).await?;
    while remarks.is_preparing {
        (names, remarks) = app.survey(&search, false).await?;
    }
    if !remarks.unknown.is_empty() {
        return Err(validate::bad_request(format!("no entry can match: {}", remarks.unknown.join(", and "))));
    }
    let writer = ExportWriter::new(format, search == AuditFilter::default());
    let first_line = writer.header();
    let pages = stream::try_unfold(Some((writer, None)), move |next| {
        let app = Arc::clone(&app);
        let filter = search.clone();
        let names = Arc::clone(&names);
        async move {
            let Some((mut writer, cursor)) = next else { return Ok::<_, Problem>(None) };
            // Pages without a match send nothing, so nothing else would let other requests run.
            tokio::task::yield_now().await;
            let pager =
                app.read_local(|snapshot| AuditPager::start_unlimited(snapshot.view, &filter, names, cursor))?;
            let page = app.continue_in_files(pager).await?;
            let text = writer.write(page.items, page.next_cursor.is_none());
            Ok(Some((text, page.next_cursor.map(|cursor| (writer, Some(cursor))))))
        }
    });
    let media_type = match format {
        AuditFormat::Csv => "text/csv; charset=utf-8",
        AuditFormat::Jsonl => "application/x-ndjson",
    };
    let disposition = format!("attachment; filename=\"audit.{}\"", format.as_str());
    let body = Body::from_stream(stream::iter([Ok(first_line.to_owned())]).chain(pages));
    Ok(([(header::CONTENT_TYPE, media_type), (header::CONTENT_DISPOSITION, &disposition)], body).into_response())
}

/// `POST /internal/v1/accesses`.
pub(crate) async fn record_accesses(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Json(DetailedAccessReport { mut accesses }): Json<DetailedAccessReport>,
) -> Result<StatusCode, Problem> {
    if accesses.len() > ACCESSES_PER_REPORT_MAX {
        return Err(validate::bad_request(format!("a report is limited to {ACCESSES_PER_REPORT_MAX} accesses")));
    }
    if let Some(node) = subject.node() {
        for DetailedAccess { access, .. } in &mut accesses {
            // It is marked and not dropped, because the replica may have moved since.
            if !app.read_state(|view| could_serve(view, node, access))? {
                access.address = format!("unconfirmed, from {node}: {}", access.address);
            }
        }
    }
    app.record_accesses(accesses).await.map(|()| StatusCode::NO_CONTENT)
}

fn could_serve(view: &dyn StateReader, node: &NodeId, access: &MaterialAccess) -> Result<bool, StateError> {
    let Some(record) = view.get_record::<Materials>(&access.material)? else { return Ok(true) };
    if let Some(file) = &record.source
        && let Some(source) = view.get_record::<Sources>(&file.space)?
        && source.admits(node)
    {
        return Ok(true);
    }
    Ok(record.replica(node).is_some()
        || view.get_record::<SeenKeyPairs>(node)?.unwrap_or_default().iter().any(|share| share.as_str() == access.by))
}

impl App {
    pub(super) async fn continue_in_files(&self, mut pager: AuditPager) -> Result<Page<ChainedEntry>, Problem> {
        while let Some(file) = self.read_local(|snapshot| pager.next_file(snapshot.view))? {
            match self.control.read_audit_file(&file).await {
                Ok(entries) => self.read_local(|snapshot| pager.add(snapshot.view, entries.into_iter().map(Ok)))?,
                Err(problem) => return pager.finish_early().ok_or(problem),
            }
        }
        Ok(pager.finish())
    }

    /// Records that a coordinator gives out a part of a slide itself.
    pub(in crate::http) async fn record_viewing(
        self: &Arc<Self>,
        by: Option<Actor>,
        material: MaterialId,
        part: SlidePart,
    ) -> Result<(), Problem> {
        let Some(Actor { name: by, user, address }) = by else { return Ok(()) };
        let access = MaterialAccess { material, kind: AccessKind::View, by, user, address, at: Timestamp::now() };
        self.record_accesses(vec![DetailedAccess { access, part: Some(part) }]).await
    }

    /// Goes on if the caller hangs up, as a node does whose disk was quicker. Its report would then count twice.
    async fn record_accesses(self: &Arc<Self>, accesses: Vec<DetailedAccess>) -> Result<(), Problem> {
        let app = Arc::clone(self);
        let recorded = tokio::spawn(async move { app.record_new_accesses(accesses).await }).await;
        recorded.map_err(|error| Problem::new(Code::Internal, error.to_string()))?
    }

    async fn record_new_accesses(&self, mut accesses: Vec<DetailedAccess>) -> Result<(), Problem> {
        let mut recent = self.recent_accesses.lock().await;
        accesses.retain(|access| !recent.contains_detailed(access));
        if !accesses.is_empty() {
            self.group.propose(Command::RecordAccesses { accesses: accesses.clone() }).await?.into_result()?;
        }
        for access in &accesses {
            recent.insert_detailed(access);
        }
        Ok(())
    }
}
