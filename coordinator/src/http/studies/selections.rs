//! `/v1/selection`, and the selections of other routes.

use crate::{
    core::{
        access::Action,
        cluster::records::awaits_review,
        selection::{Among, Selected, Selector, page_cells::PageCells},
    },
    http::{
        App, Shared, audit::clinical_data::Reader, compute, list_problem, response_url_rewriting::json_for,
        spaces::unicode::has_space,
    },
};
use axum::{Extension, extract::State};
use microtome_proto::{
    Code, Problem,
    page::PageQuery,
    selection::{Selection, SelectionOrder, SelectionPage, SelectionRow},
    space::PUBLIC,
};
use microtome_server::{ClientAddresses, auth::Caller, extract::Query};

pub(super) async fn list(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    Query(selection): Query<Selection>,
    Query(order): Query<SelectionOrder>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<SelectionPage>, Problem> {
    let subject = app.subject(&caller)?;
    let prefix = selection.prefix.clone().unwrap_or_default();
    let selected = app.select_for_sorting(&caller, selection, Among::Current, order.sort.clone()).await?;
    compute(move || {
        let (mut page, files) = selected.page(&prefix, &order, &query).map_err(list_problem)?;
        let is_described = order.described == Some(true);
        let mut described = PageCells::new(&selected);
        for &file in &files {
            let Some(material) = app.read_local(|snapshot| snapshot.material_for(&subject, &file.id))? else {
                continue;
            };
            let cells =
                if is_described { app.read_state(|view| described.of(view, &subject, file))? } else { file.cells() };
            page.items.push(SelectionRow::new(json_for(&client, material).0, cells));
        }
        if is_described {
            described.complete(&mut page);
        }
        // Which files are listed, and in what order, says something about their results too.
        reader.got_results(if selected.compared_result().is_some() { files } else { described.with_results });
        reader.got_files(page.items.iter().map(|row| &row.material));
        Ok(axum::Json(page))
    })
    .await
}

impl App {
    pub(in crate::http) async fn select(
        &self,
        caller: &Caller,
        selection: Selection,
        among: Among,
    ) -> Result<Selected, Problem> {
        self.select_for_sorting(caller, selection, among, None).await
    }

    async fn select_for_sorting(
        &self,
        caller: &Caller,
        mut selection: Selection,
        among: Among,
        sort: Option<String>,
    ) -> Result<Selected, Problem> {
        self.group.linearize().await?;
        let subject = self.subject(caller)?;
        if let Some(space) = &mut selection.space {
            *space = self.stored_space(caller, space)?;
            self.require_in(&subject, Action::Read, space)?;
            // A misspelt name must not look like an empty space.
            if space != PUBLIC
                && subject.token_space() != Some(space)
                && !self.read_state(|view| has_space(view, space))?
            {
                return Err(Problem::new(
                    Code::NotFound,
                    format!("there is no space '{space}': 'microtome spaces ls' lists them"),
                ));
            }
        }
        let mut selector = Selector::new(&selection).map_err(list_problem)?;
        selector.among = among;
        selector.sort = sort;
        let mut selected = self.control.select(&subject, Action::Read, selector).await.map_err(list_problem)?;
        if self.read_state(|view| awaits_review(view))? {
            selected.notes.push(String::from(
                "a restore is under review, so files that are newer than its backup may be missing. Sources are not \
                 scanned before 'microtome cluster review --end'",
            ));
        }
        Ok(selected)
    }
}
