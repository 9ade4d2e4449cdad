//! Searches materials and cases.

use crate::{
    core::{
        answers::{
            search::{cases, materials},
            worklist::{person, user_by_name_or_id, with_progress},
        },
        compute::selection::Among,
        data::{
            records::materials::MaterialsByAge,
            state::{pagination::PresentError, reader::TableReader as _},
        },
        laboratory::{listing::material_filter::MaterialFilter, search::visible::VisibleIndex},
        people::access::{Action, Subject},
    },
    http::{
        App, Shared, list_problem, response_url_rewriting::json_for, safekeeping::audit::clinical_data::Reader,
        validate,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{ClientAddresses, auth::Caller, extract::Query};
use microtome_proto::{
    Problem,
    search::{CaseSearch, FoundCase, MaterialKind, MaterialSearch, SearchPage},
    selection::Selection,
    worklist::{MaterialsWithProgress, VerdictQuery, WorklistQuery},
};
use std::sync::Arc;

pub(super) async fn materials(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    Query(search): Query<MaterialSearch>,
    Query(VerdictQuery { verdict }): Query<VerdictQuery>,
    Query(selection): Query<Selection>,
) -> Result<axum::Json<MaterialsWithProgress>, Problem> {
    let mut notes = None;
    let mut sequences = None;
    if selection != Selection::default() {
        let among = match (search.trashed, search.kind) {
            (Some(true), _) => Among::Trash,
            (_, Some(MaterialKind::Output)) => Among::Listed,
            _ => Among::Current,
        };
        let selected = app.select(&caller, selection, among).await?;
        sequences = Some(selected.files.iter().map(|file| file.sequence).collect());
        notes = Some(selected.notes);
    }
    let recorded_name = app.recorded_name(&caller)?;
    let page = with_index(app, &caller, move |app, subject, index| {
        let mut filter = MaterialFilter::new(subject);
        let SearchPage { items, total, next_cursor } =
            materials::find(index, &search, verdict, sequences.as_ref(), |sequence| {
                app.group.read(|view| {
                    view.get_record::<MaterialsByAge>(&sequence)?.map_or(Ok(false), |id| filter.is_visible(view, &id))
                })
            })?;
        let items = app.control.with_snapshot(|snapshot| materials::present(&snapshot, subject, &items))?;
        Ok(app
            .group
            .read(|view| with_progress(view, subject, &recorded_name, SearchPage { items, total, next_cursor }))?)
    });
    let found = page.await?;
    reader.got_files(found.page.items.iter().map(|found| &found.material));
    Ok(json_for(&client, MaterialsWithProgress { notes, ..found }))
}

pub(super) async fn cases(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    Query(search): Query<CaseSearch>,
    Query(mut work): Query<WorklistQuery>,
) -> Result<axum::Json<SearchPage<FoundCase>>, Problem> {
    if let Some(name) = work.assignee.as_ref().filter(|name| !name.is_empty()) {
        validate::name("assignee", name)?;
    }
    let recorded_name = app.recorded_name(&caller)?;
    let page = with_index(app, &caller, move |app, subject, index| {
        if let Some(name) = &mut work.assignee
            && let Some(id) = app.group.read(|view| user_by_name_or_id(view, name))?
        {
            *name = id.to_string();
        }
        let found = cases::find(
            index,
            &search,
            &work,
            |case| app.group.read(|view| cases::is_read(view, case, &recorded_name)),
            |user| Ok(app.group.read(|view| person(view, Some(user.clone())))?.is_some()),
        )?;
        let mut items = Vec::with_capacity(found.items.len());
        for case in &found.items {
            items.extend(
                app.control.with_snapshot(|snapshot| cases::present(&snapshot, subject, &recorded_name, case))?,
            );
        }
        Ok(SearchPage { items, total: found.total, next_cursor: found.next_cursor })
    });
    let page = page.await?;
    reader.got_cases(page.items.iter().map(|case| &case.case));
    reader.got_files(page.items.iter().flat_map(|case| &case.slides).map(|slide| &slide.material));
    Ok(json_for(&client, page))
}

pub(in crate::http) async fn with_index<T: Send + 'static>(
    app: Arc<App>,
    caller: &Caller,
    search: impl FnOnce(&App, &Subject, &VisibleIndex<'_>) -> Result<T, PresentError> + Send + 'static,
) -> Result<T, Problem> {
    app.group.linearize().await?;
    let subject = app.subject(caller)?;
    let control = Arc::clone(&app.control);
    control
        .search(subject, Action::Read, move |subject, index, _| search(&app, subject, index))
        .await
        .map_err(list_problem)
}
