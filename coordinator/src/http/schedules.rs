//! `/v1/schedules`: batches that start automatically.

use super::{App, Shared, access::By, check};
use crate::{
    control::{schedules::selected, unreadable},
    core::{
        calendar,
        command::{Command, Outcome, Work},
        schedules::{leads_back, next},
        tables::{Materials, ScheduleRecord, Schedules},
        view::Typed as _,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    Code, MaterialId, Problem, ScheduleId, Timestamp,
    batch::{CreateSchedule, PatchSchedule, Schedule},
    page::Page,
};
use microtome_server::{
    auth::Asker,
    extract::{Json, Path},
};

/// `GET /v1/schedules`.
pub(super) async fn list(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
) -> Result<axum::Json<Page<Schedule>>, Problem> {
    let asker = app.principal(&asker)?;
    let items = app.show(|scene| scene.schedules(&asker)).await?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

/// `GET /v1/schedules/{id}`.
pub(super) async fn show(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    Path(id): Path<ScheduleId>,
) -> Result<axum::Json<Schedule>, Problem> {
    app.group.linearize().await?;
    app.own_schedule(&asker, &id)?;
    app.schedule_as_written(&id).map(axum::Json)
}

/// `POST /v1/schedules`.
pub(super) async fn create(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    headers: HeaderMap,
    Json(mut wanted): Json<CreateSchedule>,
) -> Result<Response, Problem> {
    check::name("name", &wanted.name)?;
    let next_at = first_time(&wanted).map_err(check::bad)?;
    if let Some(other) = &wanted.after {
        app.own_schedule(&asker, other)?;
    }
    wanted.batch = app.with_stored_places(&asker, wanted.batch)?;
    app.check_batch(&app.principal(&asker)?, &wanted.batch)?;
    if let Some(other) = app.books(|view| leads_back(view, &wanted))? {
        let detail = format!("the schedule would loop: its outputs trigger it again through {other}");
        return Err(Problem::new(Code::Conflict, detail));
    }
    app.must_be_there(&wanted.batch.inputs)?;
    let request = check::idempotency_key(&headers)?;
    let command = Work::Schedule { request, wanted: Box::new(wanted), owner: asker.owner(), next_at };
    let Outcome::Schedule { schedule } = app.group.propose_by(by, Command::Work(command)).await?.accepted()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    let location = format!("/v1/schedules/{schedule}");
    let shown = app.schedule_as_written(&schedule)?;
    Ok((StatusCode::CREATED, [(header::LOCATION, location)], axum::Json(shown)).into_response())
}

/// `PATCH /v1/schedules/{id}`.
pub(super) async fn update(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    Path(id): Path<ScheduleId>,
    Json(wanted): Json<PatchSchedule>,
) -> Result<axum::Json<Schedule>, Problem> {
    app.group.linearize().await?;
    let record = app.own_schedule(&asker, &id)?;
    if let Some(enabled) = wanted.enabled {
        let next_at = next(&record, Timestamp::now());
        let command = Work::SetSchedule { schedule: id.clone(), enabled, next_at };
        app.group.propose_by(by, Command::Work(command)).await?.accepted()?;
    }
    app.schedule_as_written(&id).map(axum::Json)
}

/// `DELETE /v1/schedules/{id}`.
pub(super) async fn delete(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    Path(id): Path<ScheduleId>,
) -> Result<StatusCode, Problem> {
    app.group.linearize().await?;
    app.own_schedule(&asker, &id)?;
    app.group.propose_by(by, Command::Work(Work::Unschedule { schedule: id })).await?.accepted()?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /v1/schedules/{id}/run`: fires the schedule immediately.
pub(super) async fn run(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    Path(id): Path<ScheduleId>,
) -> Result<axum::Json<Schedule>, Problem> {
    app.group.linearize().await?;
    let record = app.own_schedule(&asker, &id)?;
    let begins = selected(&app.group, &record).await.map_err(|error| unreadable(&error))?;
    let (next_at, triggers) = (next(&record, Timestamp::now()), record.triggers);
    let command = Work::Fire { schedule: id.clone(), due: None, next_at, triggers, begins };
    app.group.propose_by(by, Command::Work(command)).await?.accepted()?;
    app.control.wake();
    app.schedule_as_written(&id).map(axum::Json)
}

impl App {
    /// Checks that all inputs exist.
    fn must_be_there(&self, inputs: &[MaterialId]) -> Result<(), Problem> {
        let missing = self.books(|view| {
            for input in inputs {
                if view.get_record::<Materials>(input)?.is_none_or(|material| material.is_deleted()) {
                    return Ok(Some(input));
                }
            }
            Ok(None)
        })?;
        missing.map_or(Ok(()), |id| Err(Problem::new(Code::NotFound, format!("there is no material {id}"))))
    }

    /// Reports other users' schedules as not found.
    fn own_schedule(&self, asker: &Asker, id: &ScheduleId) -> Result<ScheduleRecord, Problem> {
        let principal = self.principal(asker)?;
        let own = self.books(|view| match view.get_record::<Schedules>(id)? {
            Some(record) if principal.owns(record.owner.as_ref()) || principal.is_administrator(view)? => {
                Ok(Some(record))
            }
            _ => Ok(None),
        })?;
        own.ok_or_else(|| unknown(id))
    }

    fn schedule_as_written(&self, id: &ScheduleId) -> Result<Schedule, Problem> {
        self.glance(|scene| scene.schedule(id))?.ok_or_else(|| unknown(id))
    }
}

/// Returns the first time at which a schedule fires. An `on_arrival` schedule fires immediately for the existing files.
/// An `after` schedule has no fixed time.
fn first_time(wanted: &CreateSchedule) -> Result<Option<Timestamp>, String> {
    match (wanted.cron.is_empty(), wanted.on_arrival, wanted.after.is_some()) {
        (false, false, false) => match calendar::next(&wanted.cron, Timestamp::now())? {
            None => Err(format!("'{}' never matches a date", wanted.cron)),
            next_at => Ok(next_at),
        },
        (true, true, false) if wanted.batch.force => {
            Err("'force' cannot be combined with 'on_arrival': each new file would cause all others to be processed \
                 again".to_owned())
        }
        (true, true, false) if wanted.batch.space.is_none() => {
            Err("'on_arrival' requires a 'space' in the batch".to_owned())
        }
        (true, true, false) => Ok(Some(Timestamp::now())),
        (true, false, true) => Ok(None),
        _ => Err("exactly one of 'cron', 'on_arrival' and 'after' is required".to_owned()),
    }
}

fn unknown(id: &ScheduleId) -> Problem {
    Problem::new(Code::NotFound, format!("there is no schedule {id}"))
}
