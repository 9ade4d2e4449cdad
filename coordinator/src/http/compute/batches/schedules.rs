//! `/v1/schedules`: batches that start automatically.

use crate::{
    control::{schedules::select_action, unreadable},
    core::{
        compute::{
            schedules::{
                cron,
                due::{find_cycle, next},
            },
            selection::Selector,
        },
        data::{
            commands::{command::Command, outcome::Outcome, pipelines::PipelineCommand},
            records::{
                materials::Materials,
                schedules::{ScheduleRecord, Schedules},
            },
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared, access::RequestActor, list_problem, openapi::handler_types::Created,
        repeatable_request::RepeatableRequest, validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path},
};
use microtome_proto::{
    Code, MaterialId, Problem, ScheduleId, Timestamp,
    batch::{CreateSchedule, PatchSchedule, Schedule},
    limits::BATCH_INPUTS_MAX,
    page::Page,
    selection::Selection,
};
use serde_json::json;

pub(crate) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
) -> Result<axum::Json<Page<Schedule>>, Problem> {
    let items = app.read(|snapshot| snapshot.schedules(&subject)).await?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

pub(crate) async fn show(State(app): Shared, Path(id): Path<ScheduleId>) -> Result<axum::Json<Schedule>, Problem> {
    app.local_schedule(&id).map(axum::Json)
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(mut params): Json<CreateSchedule>,
) -> Result<Created<Schedule>, Problem> {
    validate::name("name", &params.name)?;
    let next_at = first_time(&params).map_err(validate::bad_request)?;
    if let Some(other) = &params.after {
        app.allowed_schedule(&subject, Action::See, other.as_str())?;
    }
    params.batch = app.normalise_batch(&caller, params.batch)?;
    if params.batch.inputs.len() > BATCH_INPUTS_MAX {
        return Err(validate::bad_request(format!(
            "a schedule lists at most {BATCH_INPUTS_MAX} materials: use a filter"
        )));
    }
    app.check_batch(&subject, &params.batch)?;
    if params.batch.filter.is_some() || params.batch.whole_names {
        // Only now is somebody there to correct a misspelt column, or a prefix that ends within a name.
        let mut selection = Selection::new(params.batch.space.clone(), None, params.batch.filter.clone());
        if params.batch.whole_names {
            selection.prefix = Some(params.batch.prefix.clone());
            selection.whole_names = Some(true);
        }
        let selector = Selector::new(&selection).map_err(list_problem)?;
        let selected = app.control.select(&subject, Action::Analyse, selector).await.map_err(list_problem)?;
        if let Some(name) = selected.compared_result() {
            return Err(validate::bad_request(format!(
                "a schedule cannot filter by the result '{name:.100}', because a file arrives without it: use 'run --filter'"
            )));
        }
    }
    if let Some(other) = app.read_state(|view| find_cycle(view, &params))? {
        let detail = format!("the schedule would loop: its outputs trigger it again through {other}");
        return Err(Problem::new(Code::Conflict, detail));
    }
    app.require_inputs_exist(&params.batch.inputs)?;
    let request = validate::idempotency_key(&headers)?;
    let (owner, parent) = (caller.owner(), Box::new(app.parent(&caller)?));
    let command = PipelineCommand::Schedule { request, definition: Box::new(params), owner, parent, next_at };
    let Outcome::Schedule { schedule } = app.group.propose_by(by, Command::Pipeline(command)).await?.into_result()?
    else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    let location = format!("/v1/schedules/{schedule}");
    let body = app.local_schedule(&schedule)?;
    Ok((StatusCode::CREATED, [(header::LOCATION, location)], axum::Json(body)))
}

pub(crate) async fn update(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<ScheduleId>,
    Json(params): Json<PatchSchedule>,
) -> Result<axum::Json<Schedule>, Problem> {
    let record = app.allowed_schedule(&subject, Action::Change, id.as_str())?;
    if let Some(enabled) = params.enabled {
        let next_at = next(&record, Timestamp::now());
        let command = PipelineCommand::SetSchedule { schedule: id.clone(), enabled, next_at };
        app.group.propose_by(by, Command::Pipeline(command)).await?.into_result()?;
    }
    app.local_schedule(&id).map(axum::Json)
}

pub(crate) async fn delete(
    State(app): Shared,

    RequestActor(by): RequestActor,
    Path(id): Path<ScheduleId>,
) -> Result<StatusCode, Problem> {
    app.group.propose_by(by, Command::Pipeline(PipelineCommand::Unschedule { schedule: id })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /v1/schedules/{id}/run`: fires the schedule immediately.
pub(crate) async fn run(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<ScheduleId>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
) -> Result<axum::Json<Schedule>, Problem> {
    let record = app.allowed_schedule(&subject, Action::Change, id.as_str())?;
    let (action, handled) = select_action(&app.control, &id, &record).await.map_err(|error| unreadable(&error))?;
    let (next_at, triggers) = (next(&record, Timestamp::now()), record.triggers);
    let command = PipelineCommand::Fire { schedule: id.clone(), due: None, next_at, triggers, action, handled };
    let request = RepeatableRequest::begin(&app, &caller, &headers, json!(["schedule", id])).await?;
    request.propose(&app, by, Command::Pipeline(command)).await?;
    let schedule = app.local_schedule(&id)?;
    if let Some(batch) = &schedule.last_batch {
        app.take_first_step(batch).await;
    }
    Ok(axum::Json(schedule))
}

impl App {
    /// Checks that all inputs exist.
    fn require_inputs_exist(&self, inputs: &[MaterialId]) -> Result<(), Problem> {
        let missing = self.read_state(|view| {
            for input in inputs {
                if view.get_record::<Materials>(input)?.is_none_or(|material| material.is_deleted()) {
                    return Ok(Some(input));
                }
            }
            Ok(None)
        })?;
        missing.map_or(Ok(()), |id| Err(Problem::new(Code::NotFound, format!("there is no material {id}"))))
    }

    pub(crate) fn allowed_schedule(
        &self,
        subject: &Subject,
        action: Action,
        id: &str,
    ) -> Result<ScheduleRecord, Problem> {
        self.allowed::<Schedules>("schedule", id, |schedule| {
            self.require(subject, action, Resource::Schedule(schedule))
        })
    }

    fn local_schedule(&self, id: &ScheduleId) -> Result<Schedule, Problem> {
        self.read_local(|snapshot| snapshot.schedule(id))?.ok_or_else(|| no_schedule(id))
    }
}

/// Returns the first time at which a schedule fires. An `on_arrival` schedule fires immediately for the existing files.
/// An `after` schedule has no fixed time.
fn first_time(params: &CreateSchedule) -> Result<Option<Timestamp>, String> {
    match (params.cron.is_empty(), params.on_arrival, params.after.is_some()) {
        (false, false, false) => match cron::first(&params.cron, Timestamp::now())? {
            None => Err(format!("'{}' never matches a date", params.cron)),
            next_at => Ok(next_at),
        },
        (true, true, false) if params.batch.force => {
            Err("'force' cannot be combined with 'on_arrival': each new file would cause all others to be processed \
                 again"
                .to_owned())
        }
        (true, true, false) if params.batch.space.is_none() => {
            Err("'on_arrival' requires a 'space' in the batch".to_owned())
        }
        (true, true, false) => Ok(Some(Timestamp::now())),
        (true, false, true) => Ok(None),
        _ => Err("exactly one of 'cron', 'on_arrival' and 'after' is required".to_owned()),
    }
}

fn no_schedule(id: &ScheduleId) -> Problem {
    Problem::new(Code::NotFound, format!("there is no schedule {id}"))
}
