//! `/v1/table`. Rows are computed as the client reads them.

use crate::{
    core::{
        compute::{selection::Among, tables::ResultTable},
        data::records::batches::{BatchRecord, Batches},
        people::access::{Action, Resource, Subject},
        safekeeping::audit::reads::places_of_batch,
    },
    http::{
        App, Shared, json_lines,
        laboratory::annotations::slide_lookup,
        list_problem, on_other_thread,
        safekeeping::audit::clinical_data::{Reader, places_of_rows},
        validate::bad_request,
    },
};
use axum::{Extension, body::Body, extract::State, http::StatusCode, response::Response};
use futures_util::{StreamExt as _, stream};
use microtome_incoming_http::{auth::Caller, extract::Query};
use microtome_proto::{
    BatchId, Code, Problem,
    limits::TABLE_BATCHES_MAX,
    selection::Selection,
    table::{TableLine, TableQuery},
};

const LOOKUPS_AT_ONCE: usize = 8;

pub(super) async fn get(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Query(selection): Query<Selection>,
    Query(query): Query<TableQuery>,
) -> Result<Response, Problem> {
    let table = if let Some(ids) = &query.batches {
        if selection != Selection::default() || query.pipeline.is_some() || query.marks == Some(true) {
            return Err(bad_request("'batches' cannot be combined with a selection, a pipeline or marks"));
        }
        app.group.linearize().await?;
        let batches = batches(&app, &subject, ids)?;
        for (id, _) in &batches {
            let batch = id.clone();
            let places = app.scan(move |snapshot| places_of_batch(snapshot.view, &batch)).await?;
            reader.got_table(places, id.as_str());
        }
        ResultTable::of_batches(batches, &query)
    } else {
        if query.marks == Some(true) && query.pipeline.is_some() {
            return Err(bad_request("a table of marks has no results: leave out the pipeline"));
        }
        let conditions = conditions_of(&selection, &query);
        let selected = app.select(&caller, selection, Among::Current).await?;
        if !app.read_local(|snapshot| snapshot.has_scopes())? {
            return Err(Problem::new(Code::NotReady, "the runs of an earlier version are still being indexed"));
        }
        on_other_thread(move || {
            reader.got_table(places_of_rows(&selected.files), &conditions);
            Ok(ResultTable::of_selection(selected, &query))
        })
        .await?
    };
    let pieces = stream::unfold(Some((app, caller, table)), |running| async move {
        let (app, caller, mut table) = running?;
        add_pixel_sizes(&app, &mut table).await;
        let step = on_other_thread(move || {
            let lines = table.step(&**app.group.state(), &app.subject(&caller)?).map_err(list_problem)?;
            let has_ended = matches!(lines.last(), Some(TableLine::End(_)));
            Ok((encode(&lines), if has_ended { None } else { Some((app, caller, table)) }))
        });
        Some(step.await.unwrap_or_else(|problem| (encode(&[TableLine::Problem(problem)]), None)))
    });
    Ok(json_lines::lines(StatusCode::OK, Body::from_stream(pieces)))
}

/// A size that cannot be found is counted in the table's notes.
async fn add_pixel_sizes(app: &App, table: &mut ResultTable) {
    let slides = table.unknown_pixel_sizes(&**app.group.state()).unwrap_or_default();
    let lookups = stream::iter(slides).map(|id| async move {
        let size = slide_lookup::frame(app, &id).await.ok().and_then(|frame| frame.microns_per_pixel);
        (id, size)
    });
    table.set_pixel_sizes(lookups.buffer_unordered(LOOKUPS_AT_ONCE).collect().await);
}

fn conditions_of(selection: &Selection, query: &TableQuery) -> String {
    let mut parts = Vec::new();
    if query.marks == Some(true) {
        parts.push("marks".to_owned());
    }
    parts.extend(selection.prefix.as_ref().map(|prefix| format!("prefix {prefix}")));
    parts.extend(selection.filter.as_ref().map(|filter| format!("filter {filter:.1000}")));
    parts.join(", ")
}

fn batches(app: &App, subject: &Subject, ids: &str) -> Result<Vec<(BatchId, BatchRecord)>, Problem> {
    if ids.split(',').count() > TABLE_BATCHES_MAX {
        return Err(bad_request(format!(
            "a table has at most {TABLE_BATCHES_MAX} batches: select their files instead"
        )));
    }
    let mut all = Vec::new();
    for id in ids.split(',') {
        let batch: BatchId = id.parse().map_err(|error| bad_request(format!("in 'batches': {error}")))?;
        all.push((
            batch,
            app.allowed::<Batches>("batch", id, |batch| app.require(subject, Action::See, Resource::Batch(batch)))?,
        ));
    }
    Ok(all)
}

fn encode(lines: &[TableLine]) -> serde_json::Result<String> {
    lines.iter().map(|line| Ok(serde_json::to_string(line)? + "\n")).collect()
}
