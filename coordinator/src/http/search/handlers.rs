//! Runs searches, side by side and outside the threads that serve requests.

use crate::{
    core::{
        access::Subject,
        listing::{material_filter::MaterialFilter, pagination::PresentError},
        materials::records::MaterialsByAge,
        search::{cases, materials, visible::VisibleIndex},
        state::reader::TableReader as _,
        worklist::views::{user_by_name_or_id, with_progress},
    },
    http::{App, Shared, list_problem, response_url_rewriting::json_for, validate},
};
use axum::{Extension, extract::State};
use microtome_proto::{
    Code, Problem,
    intake::FullSlideIntake,
    material::FullMaterial,
    search::{CaseSearch, MaterialSearch, SearchPage},
    worklist::{FullWorklistCase, MaterialsWithProgress, VerdictQuery, WorklistQuery},
};
use microtome_server::{ClientAddresses, auth::Caller, extract::Query};
use std::{sync::Arc, time::Instant};

pub(super) async fn materials(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    Query(search): Query<MaterialSearch>,
    Query(VerdictQuery { verdict }): Query<VerdictQuery>,
) -> Result<axum::Json<MaterialsWithProgress<FullMaterial, FullSlideIntake>>, Problem> {
    let reader = app.recorded_name(&caller)?;
    let page = with_index(app, &caller, move |app, subject, index| {
        let mut filter = MaterialFilter::new(subject);
        let SearchPage { items, total, next_cursor } = materials::find(index, &search, verdict, |sequence| {
            app.group.read(|view| {
                view.get_record::<MaterialsByAge>(&sequence)?.map_or(Ok(false), |id| filter.is_visible(view, &id))
            })
        })?;
        let items = app.control.with_snapshot(|snapshot| materials::present(&snapshot, subject, &items))?;
        Ok(app.group.read(|view| with_progress(view, subject, &reader, SearchPage { items, total, next_cursor }))?)
    });
    Ok(json_for(&client, page.await?))
}

pub(super) async fn cases(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    Query(search): Query<CaseSearch>,
    Query(mut work): Query<WorklistQuery>,
) -> Result<axum::Json<SearchPage<FullWorklistCase>>, Problem> {
    if let Some(name) = work.assignee.as_ref().filter(|name| !name.is_empty()) {
        validate::name("assignee", name)?;
    }
    let reader = app.recorded_name(&caller)?;
    let page = with_index(app, &caller, move |app, subject, index| {
        if let Some(name) = &mut work.assignee
            && let Some(id) = app.group.read(|view| user_by_name_or_id(view, name))?
        {
            *name = id.to_string();
        }
        let found =
            cases::find(index, &search, &work, |case| app.group.read(|view| cases::is_read(view, case, &reader)))?;
        let mut items = Vec::with_capacity(found.items.len());
        for case in &found.items {
            items.extend(app.control.with_snapshot(|snapshot| cases::present(&snapshot, subject, &reader, case))?);
        }
        Ok(SearchPage { items, total: found.total, next_cursor: found.next_cursor })
    });
    Ok(json_for(&client, page.await?))
}

pub(in crate::http) async fn with_index<T: Send + 'static>(
    app: Arc<App>,
    caller: &Caller,
    search: impl FnOnce(&App, &Subject, &VisibleIndex<'_>) -> Result<T, PresentError> + Send + 'static,
) -> Result<T, Problem> {
    app.group.linearize().await?;
    let subject = app.subject(caller)?;
    let asked_at = Instant::now();
    // A request that is given up while it waits here costs nothing.
    let turn = Arc::clone(&app.search_index.turns).acquire_owned().await;
    let searching = tokio::task::spawn_blocking(move || {
        let (_turn, index) = (turn, app.search_index.as_of(asked_at, app.group.state())?);
        search(&app, &subject, &app.group.read(|view| VisibleIndex::new(&index, view, &subject))?)
    });
    let found = searching.await.map_err(|error| Problem::new(Code::Internal, format!("the search failed: {error}")))?;
    found.map_err(list_problem)
}
