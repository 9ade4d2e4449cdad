//! The GA4GH Task Execution Service API 1.1, for workflow engines. A task is a run of the pipeline that provides its image.

mod submission;
mod views;

use crate::{
    core::{
        data::{
            commands::command::Command,
            records::runs::{RunRecord, Runs},
            state::{pagination::filtered_page, reader::TableReader as _},
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::{RequestActor, Requires},
        safekeeping::audit::clinical_data::{READ_RESULTS, Reader},
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, header},
    routing::{MethodRouter, get},
};
use microtome_incoming_http::extract::{Path, Query};
use microtome_proto::{Code, MaterialId, Problem, RunId, limits::PAGE_ITEMS_MAX, page::PageQuery};
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use views::View;

/// The API's default.
const PAGE_SIZE_DEFAULT: u32 = 256;

type JsonResult = Result<axum::Json<Value>, Problem>;

pub(crate) fn routes() -> [(&'static str, Requires, MethodRouter<Arc<App>>); 3] {
    [
        ("/ga4gh/tes/v1/service-info", Requires::Cluster(Action::See), get(service_info)),
        ("/ga4gh/tes/v1/tasks", Requires::Cluster(Action::See), get(list).post(submission::create)),
        ("/ga4gh/tes/v1/tasks/{task}", Requires::Cluster(Action::See), get(show).post(cancel)),
    ]
}

async fn service_info(headers: HeaderMap) -> axum::Json<Value> {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or("localhost");
    axum::Json(json!({
        "id": "microtome",
        "name": "Microtome",
        "type": { "group": "org.ga4gh", "artifact": "tes", "version": "1.1.0" },
        "organization": { "name": host, "url": format!("https://{host}") },
        "version": env!("CARGO_PKG_VERSION"),
        "storage": ["s3://"],
        "tesResources_backend_parameters": [],
    }))
}

#[derive(Deserialize)]
struct ShowQuery {
    #[serde(default)]
    view: View,
}

async fn show(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(id): Path<String>,
    Query(query): Query<ShowQuery>,
    reader: Reader,
) -> JsonResult {
    let (id, run) = own_task(&app, &subject, &id).await?;
    record_logs(&reader, &run, query.view);
    app.read_state(|state| views::present(state, &subject, &id, run, query.view)).map(axum::Json)
}

/// `POST /tasks/{id}:cancel`.
async fn cancel(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(path): Path<String>,
) -> JsonResult {
    let id = path.strip_suffix(":cancel").ok_or_else(|| Problem::new(Code::NotFound, "use POST /tasks/ID:cancel"))?;
    let (id, _) = own_task(&app, &subject, id).await?;
    match app.change_run(&subject, by, &id, Command::CancelRun { run: id.clone() }).await {
        Err(problem) if problem.code != Code::Conflict => Err(problem),
        // Engines also cancel tasks that have just finished.
        _ => Ok(axum::Json(json!({}))),
    }
}

async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Query(query): Query<Vec<(String, String)>>,
    reader: Reader,
) -> JsonResult {
    let all = |name: &'static str| query.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str());
    let one = |name| all(name).next().filter(|value| !value.is_empty());
    let invalid = |name: &str| Problem::new(Code::BadRequest, format!("'{name}' has an invalid value"));
    let view = one("view")
        .map_or(Ok(View::default()), |view| serde_json::from_value(view.into()))
        .map_err(|_| invalid("view"))?;
    let size = one("page_size").map_or(Ok(PAGE_SIZE_DEFAULT), str::parse).map_err(|_| invalid("page_size"))?;
    let page = PageQuery { limit: Some(size.min(PAGE_ITEMS_MAX)), cursor: one("page_token").map(str::to_owned) };
    let matches = |run: &RunRecord| {
        let Some(accepted) = &run.options.task else { return false };
        // An empty value matches any.
        let has_tag = |(key, value): (&str, &str)| {
            accepted.task.tags.get(key).is_some_and(|tag| value.is_empty() || tag == value)
        };
        accepted.task.name.starts_with(one("name_prefix").unwrap_or_default())
            && one("state").is_none_or(|state| state == views::state(run))
            && all("tag_key").zip(all("tag_value").chain(std::iter::repeat(""))).all(has_tag)
    };
    app.group.linearize().await?;
    let (runs, next) = app.read_local(|snapshot| {
        filtered_page::<Runs>(snapshot.view, &[], &page, |_, run| {
            Ok(matches(run) && subject.may(snapshot.view, Action::Manage, Resource::Run(run))?)
        })
    })?;
    runs.iter().for_each(|(_, run)| record_logs(&reader, run, view));
    let tasks: Vec<_> = app.read_state(|state| {
        runs.into_iter().map(|(id, run)| views::present(state, &subject, &id, run, view)).collect()
    })?;
    Ok(axum::Json(views::without_nulls(json!({ "tasks": tasks, "next_page_token": next }))))
}

/// What a program has printed may tell of its inputs.
fn record_logs(reader: &Reader, run: &RunRecord, view: View) {
    let has_logs = !run.logs.stdout.is_empty() || !run.logs.stderr.is_empty();
    if view == View::Full && has_logs {
        reader.got_all(READ_RESULTS, run.inputs.iter().map(MaterialId::as_str));
    }
}

/// Engines put credentials into tasks, so readers of the inputs do not see them.
async fn own_task(app: &App, subject: &Subject, id: &str) -> Result<(RunId, RunRecord), Problem> {
    let not_found =
        || Problem::new(Code::NotFound, format!("there is no task '{:.40}'", id.escape_debug().to_string()));
    let id: RunId = id.parse().map_err(|_| not_found())?;
    app.group.linearize().await?;
    let run = app.read_state(|view| match view.get_record::<Runs>(&id)? {
        Some(run) if run.options.task.is_some() && subject.may(view, Action::Manage, Resource::Run(&run))? => {
            Ok(Some(run))
        }
        _ => Ok(None),
    })?;
    Ok((id, run.ok_or_else(not_found)?))
}
