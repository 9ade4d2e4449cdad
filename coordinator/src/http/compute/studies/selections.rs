//! `/v1/selection`, and the selections of other routes.

use crate::{
    core::{
        compute::{
            batches::inputs_of_runs::inputs_of_runs,
            selection::{Among, Selected, Selector, page_cells::PageCells},
        },
        data::records::batches::Batches,
        people::access::{Action, Resource, Subject},
        storage::cluster::lookup::awaits_review,
    },
    http::{
        App, Shared, list_problem, on_other_thread,
        response_url_rewriting::json_for,
        safekeeping::audit::clinical_data::{Reader, places_of_rows},
        storage::spaces::unicode::has_space,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{ClientAddresses, auth::Caller, extract::Query};
use microtome_proto::{
    BatchId, Code, MaterialId, Problem,
    page::PageQuery,
    selection::{Selection, SelectionOrder, SelectionPage, SelectionRow},
    space::PUBLIC,
};
use std::collections::BTreeSet;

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
    let space = selection.space.clone();
    let arrange = |selector: &mut Selector| {
        selector.sort.clone_from(&order.sort);
        selector.summarised = [&order.values, &order.plot, &order.against].into_iter().flatten().cloned().collect();
    };
    let mut selected = app.select_with(&caller, selection, arrange).await?;
    if let Some(batch) = &order.batch {
        let inputs = inputs_of(&app, &subject, batch.clone()).await?;
        selected.files.retain(|file| inputs.contains(&file.id));
    }
    on_other_thread(move || {
        let (mut page, files) = selected.page(&prefix, &order, &query).map_err(list_problem)?;
        let is_described = order.described == Some(true);
        let mut described = PageCells::new(&selected);
        let mut in_full = files.as_slice();
        if order.brief == Some(true) {
            in_full = &[];
            page.brief = files.iter().map(|file| file.brief()).collect();
            // That a file meets a filter says something about its attributes.
            reader.got_rows(files.iter().copied().filter(|file| file.has_attributes()));
        }
        for &file in in_full {
            let Some(material) = app.read_local(|snapshot| snapshot.material_for(&subject, &file.id))? else {
                continue;
            };
            let cells =
                if is_described { app.read_state(|view| described.of(view, &subject, file))? } else { file.cells() };
            let mut row = SelectionRow::new(json_for(&client, material).0, cells);
            if is_described {
                row.may_change = Some(file.rights.may_change);
                row.defects = app.read_state(|view| file.defects(view))?;
            }
            page.items.push(row);
        }
        if let Some(column) = &order.values {
            page.values = Some(selected.column_values(column).map_err(list_problem)?);
            reader.got_table(places_of_rows(&selected.files), &format!("values of {column:.100}"));
        }
        if let Some(column) = &order.plot {
            page.points = Some(selected.points(column, order.against.as_deref()).map_err(list_problem)?);
            reader.got_table(places_of_rows(&selected.files), &format!("plot of {column:.100}"));
        }
        if is_described {
            described.complete(&mut page);
            if let Some(space) = space {
                let stored = app.stored_space(&caller, &space)?;
                page.may_upload = Some(app.may(&subject, Action::Upload, Resource::Space(&stored))?);
                page.may_analyse = Some(app.may(&subject, Action::Analyse, Resource::Space(&stored))?);
            }
        }
        // Which files are listed, and in what order, says something about their results too.
        reader.got_results(if selected.compared_result().is_some() { files } else { described.with_results });
        reader.got_files(page.items.iter().map(|row| &row.material));
        Ok(axum::Json(page))
    })
    .await
}

async fn inputs_of(app: &App, subject: &Subject, batch: BatchId) -> Result<BTreeSet<MaterialId>, Problem> {
    app.allowed::<Batches>("batch", batch.as_str(), |it| app.require(subject, Action::See, Resource::Batch(it)))?;
    app.scan(move |snapshot| inputs_of_runs(snapshot.view, &batch)).await
}

impl App {
    pub(in crate::http) async fn select(
        &self,
        caller: &Caller,
        selection: Selection,
        among: Among,
    ) -> Result<Selected, Problem> {
        self.select_with(caller, selection, |selector| selector.among = among).await
    }

    pub(super) async fn select_with(
        &self,
        caller: &Caller,
        mut selection: Selection,
        adjust: impl FnOnce(&mut Selector),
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
        adjust(&mut selector);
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
