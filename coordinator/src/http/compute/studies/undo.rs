//! `/v1/attributes/undo`: gives files the values that they had before the last sheet.

use super::attributes::ENTRY_FILES_MAX;
use crate::{
    core::{
        compute::selection::{
            Among,
            describing::{Describing, NewValues},
            undo_plan::UndoPlan,
        },
        data::commands::command::Command,
        people::access::Action,
    },
    http::{
        App, Shared, access::RequestActor, list_problem, on_other_thread, safekeeping::audit::clinical_data::Reader,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Query},
};
use microtome_proto::{
    Code, Problem,
    selection::Selection,
    sheet::{UndoReport, UndoSheet},
};
use std::sync::Arc;

pub(super) async fn undo(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Query(selection): Query<Selection>,
    Json(request): Json<UndoSheet>,
) -> Result<axum::Json<UndoReport>, Problem> {
    let _turn = app.spool.turn.lock().await;
    let mut plan = plan(&app, &caller, &selection).await?;
    if request.attached_at.is_some_and(|expected| expected != plan.report.attached_at) {
        return Err(Problem::new(Code::Conflict, "another sheet has been attached meanwhile, so nothing was undone"));
    }
    let refused = plan.files.iter().filter(|file| !file.rights.may_change).count();
    if refused > 0 {
        let reason =
            format!("the last sheet has changed {refused} files that you may not change, so nothing was undone");
        return Err(Problem::new(Code::Forbidden, reason));
    }
    reader.got_rows(&plan.files);
    if request.dry_run {
        return Ok(axum::Json(plan.report));
    }
    for files in plan.files.chunks(ENTRY_FILES_MAX) {
        let subject = app.subject(&caller)?;
        files.iter().try_for_each(|file| app.require_on(&subject, Action::Change, &file.id))?;
        let materials = files.iter().map(|file| file.id.clone()).collect();
        let command = Command::UndoSheet { sheet: plan.report.attached_at, materials };
        app.group.propose_by(by.clone(), command).await?.into_result()?;
    }
    plan.report.stored = true;
    let all = app.select_places(&caller, &selection).await?;
    let (commands, report) = on_other_thread(move || {
        let mut describing = Describing::new(&all, &plan.files);
        for column in &plan.report.overwritten {
            describing.add(&column.name, &NewValues::new(), false);
        }
        Ok((describing.finish().0, plan.report))
    })
    .await?;
    app.describe_columns(by.as_ref(), commands).await?;
    Ok(axum::Json(report))
}

async fn plan(app: &Arc<App>, caller: &Caller, selection: &Selection) -> Result<UndoPlan, Problem> {
    let chosen = app.select(caller, selection.clone(), Among::Current).await?;
    let all = app.select_places(caller, selection).await?;
    let trashed = app.select(caller, Selection::new(selection.space.clone(), None, None), Among::Trash).await?;
    let state = Arc::clone(app.group.state());
    let plan = on_other_thread(move || {
        UndoPlan::of(&chosen, &all, &trashed, &*state).map_err(|error| list_problem(error.into()))
    })
    .await?;
    plan.ok_or_else(|| {
        Problem::new(
            Code::NotFound,
            "there is nothing to undo: only the last sheet of a space or team can be undone, once",
        )
    })
}
