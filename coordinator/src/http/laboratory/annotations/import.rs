//! Imports a file of annotations. All of it is read and checked before the first change.

use super::{
    handlers::{annotated_material, author, propose},
    slide_lookup::frame_for,
};
use crate::{
    core::{
        data::{
            commands::annotations::{AnnotationEdit, AnnotationEdits},
            records::actor::Actor,
        },
        laboratory::annotations::pages,
        people::access::Action,
    },
    http::{
        App, Shared,
        access::RequestActor,
        json_lines::{self, ProgressQuery},
        on_other_thread,
        spool::SpooledFile,
    },
};
use axum::{Extension, body::Body, extract::State, response::Response};
use microtome_annotation::{ImportPlan, PlannedEdit, StoredAnnotation, plan_import};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Path, Query},
};
use microtome_proto::{
    MaterialId, Problem,
    annotation_files::{ImportOptions, ImportReport},
    limits::{ANNOTATION_CHANGES_MAX, CONTROL_BODY_LEN_MAX},
};
use std::{io::BufReader, sync::Arc};
use tokio::sync::watch;

pub(super) async fn import(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
    Query(options): Query<ImportOptions>,
    Query(query): Query<ProgressQuery>,
    body: Body,
) -> Result<Response, Problem> {
    annotated_material(&app, &id)?;
    let (progress, watcher) = watch::channel(0.0);
    let file = app.spool.receive(body, &app.config.data_dir, progress.clone()).await?;
    json_lines::import(Import { app, caller, id, by, options, progress }.run(file), watcher, query).await
}

struct Import {
    app: Arc<App>,
    caller: Caller,
    id: MaterialId,
    by: Option<Actor>,
    options: ImportOptions,
    progress: watch::Sender<f64>,
}

impl Import {
    async fn run(self, file: SpooledFile) -> Result<ImportReport, Problem> {
        let (app, id, options) = (Arc::clone(&self.app), self.id.clone(), self.options);
        let slide = frame_for(&app, &id, options.origin).await?;
        let _turn = self.app.spool.turn.lock().await;
        let planning = move || Ok(plan_import(&mut BufReader::new(file), stored(&app, &id)?, slide.as_ref(), options)?);
        let ImportPlan { edits, mut report } = on_other_thread(planning).await?;
        if options.dry_run != Some(true) {
            // Sending and waiting may have taken minutes.
            self.app.require_on(&self.app.subject(&self.caller)?, Action::Annotate, &self.id)?;
            self.store(edits, &mut report).await?;
        }
        Ok(report)
    }

    async fn store(&self, edits: Vec<PlannedEdit>, report: &mut ImportReport) -> Result<(), Problem> {
        let (total, mut done, author) = (edits.len(), 0, author(&self.app, &self.caller)?);
        for edits in log_entries(edits) {
            let are_new: Vec<_> = edits.iter().map(|edit| edit.replaces.is_none()).collect();
            let command = AnnotationEdits { material: self.id.clone(), author: author.clone(), edits };
            let versions = propose(&self.app, self.by.clone(), command).await.map_err(|problem| Problem {
                detail: format!("after {done} of {total} annotations, {}", problem.detail),
                way_out: format!("{} Importing the file again stores the rest.", problem.way_out),
                ..problem
            })?;
            done += versions.len();
            versions.into_iter().zip(are_new).for_each(|(version, is_new)| record(report, version, is_new));
            self.progress.send_replace(0.5 + done as f64 / total as f64 / 2.0);
        }
        Ok(())
    }
}

fn stored(app: &App, id: &MaterialId) -> Result<Vec<StoredAnnotation>, Problem> {
    let mut all = Vec::<StoredAnnotation>::new();
    loop {
        let page = app.read_state(|view| pages::page_by_id(view, id, all.last().map(|last| last.id.clone())))?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(page.into_iter().map(|record| StoredAnnotation {
            id: record.id,
            version: record.version,
            feature: record.feature,
        }));
    }
}

/// Each is no larger than a request for changes, so that other writes wait no longer than for one of those.
fn log_entries(edits: Vec<PlannedEdit>) -> Vec<Vec<AnnotationEdit>> {
    let (mut entries, mut entry_len) = (Vec::<Vec<_>>::new(), 0);
    for PlannedEdit { id, replaces, feature } in edits {
        let (len, edit) = (id.len() + feature.len(), AnnotationEdit { id, replaces, feature: Some(feature) });
        entry_len += len;
        match entries.last_mut() {
            Some(last) if entry_len <= CONTROL_BODY_LEN_MAX && last.len() < ANNOTATION_CHANGES_MAX => last.push(edit),
            _ => {
                entries.push(vec![edit]);
                entry_len = len;
            }
        }
    }
    entries
}

fn record(report: &mut ImportReport, version: Option<u64>, is_new: bool) {
    match (version, report.versions.last_mut()) {
        (Some(version), Some([_, last])) if *last + 1 == version => *last = version,
        (Some(version), _) => report.versions.push([version; 2]),
        (None, _) => {
            let count = if is_new { &mut report.added } else { &mut report.replaced };
            *count = count.saturating_sub(1);
            report.skip("somebody changed the annotation during the import");
        }
    }
}
