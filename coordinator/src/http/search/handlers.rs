//! Runs searches, one at a time and outside the threads that serve requests.

use super::index_updates::refresh;
use crate::{
    core::{
        access::Principal,
        listing::pagination::PresentError,
        search::{cases, index::VisibleIndex, materials},
    },
    http::{App, Shared, list_problem, response_url_rewriting::json_for},
};
use axum::{Extension, extract::State};
use microtome_proto::{
    Code, Problem,
    search::{CaseSearch, FoundCase, FoundMaterial, MaterialSearch, SearchPage},
};
use microtome_server::{ClientAddresses, auth::Caller, extract::Query};
use std::sync::Arc;

pub(super) async fn materials(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    Query(search): Query<MaterialSearch>,
) -> Result<axum::Json<SearchPage<FoundMaterial>>, Problem> {
    let page = with_index(app, &caller, move |app, principal, index| {
        let SearchPage { items, total, next_cursor } = materials::find(index, &search)?;
        let items = app.control.with_snapshot(|snapshot| materials::present(&snapshot, principal, &items))?;
        Ok(SearchPage { items, total, next_cursor })
    });
    Ok(json_for(&client, page.await?))
}

pub(super) async fn cases(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    Query(search): Query<CaseSearch>,
) -> Result<axum::Json<SearchPage<FoundCase>>, Problem> {
    let reader = app.subject_of(&caller)?;
    let page = with_index(app, &caller, move |app, principal, index| {
        let found = cases::find(index, &search, |case| app.group.read(|view| cases::is_read(view, case, &reader)))?;
        let mut items = Vec::with_capacity(found.items.len());
        for case in &found.items {
            items.extend(app.control.with_snapshot(|snapshot| cases::present(&snapshot, principal, &reader, case))?);
        }
        Ok(SearchPage { items, total: found.total, next_cursor: found.next_cursor })
    });
    Ok(json_for(&client, page.await?))
}

async fn with_index<T: Send + 'static>(
    app: Arc<App>,
    caller: &Caller,
    search: impl FnOnce(&App, &Principal, &VisibleIndex<'_>) -> Result<T, PresentError> + Send + 'static,
) -> Result<T, Problem> {
    app.group.linearize().await?;
    let principal = app.principal(caller)?;
    let mut slot = Arc::clone(&app.search_index).lock_owned().await;
    let searching = tokio::task::spawn_blocking(move || {
        let index = refresh(slot.take(), app.group.state())?;
        let index = &*slot.insert(index);
        search(&app, &principal, &app.group.read(|view| index.visible_to(view, &principal))?)
    });
    let found = searching.await.map_err(|error| Problem::new(Code::Internal, format!("the search failed: {error}")))?;
    found.map_err(list_problem)
}
