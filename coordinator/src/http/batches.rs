//! `/v1/batches`: one pipeline over many materials.

use super::{
    App, Shared,
    access::{By, forbidden},
    check,
    destination::is_of_each_run,
    runs::{check_inputs, check_object, check_priority},
};
use crate::core::{
    access::Principal,
    batches::Selection,
    command::{Command, Outcome, Work},
    pipelines::Chosen,
    tables::{Batches, Manner},
    view::Typed as _,
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    BatchId, Code, Problem,
    batch::{Batch, CreateBatch},
    limits::{BATCH_INPUTS_MAX, FILE_KEY_LEN_MAX},
    page::{Page, PageQuery},
    run::Run,
};
use microtome_server::{
    auth::Asker,
    extract::{Json, Path, Query},
};
use std::iter;

/// `GET /v1/batches`.
pub(super) async fn list(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Batch>>, Problem> {
    let asker = app.principal(&asker)?;
    app.show(|scene| scene.batches(&asker, &query)).await.map(axum::Json)
}

/// `GET /v1/batches/{id}`.
pub(super) async fn show(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    Path(id): Path<BatchId>,
) -> Result<axum::Json<Batch>, Problem> {
    app.group.linearize().await?;
    app.must_own_batch(&asker, &id)?;
    app.batch_as_written(&id).map(axum::Json)
}

/// `GET /v1/batches/{id}/runs`.
pub(super) async fn runs(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    Path(id): Path<BatchId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Run>>, Problem> {
    app.group.linearize().await?;
    app.must_own_batch(&asker, &id)?;
    app.glance(|scene| scene.runs_of(&id, &query)).map(axum::Json)
}

/// `POST /v1/batches`.
pub(super) async fn create(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    headers: HeaderMap,
    Json(wanted): Json<CreateBatch>,
) -> Result<Response, Problem> {
    let principal = app.principal(&asker)?;
    let wanted = app.with_stored_places(&asker, wanted)?;
    let request = check::idempotency_key(&headers)?;
    let (pipeline, manner) = app.check_batch(&principal, &wanted)?;
    let wanted = CreateBatch { pipeline: pipeline.title(), ..wanted };
    let mut selection = Selection::new(principal, wanted, manner, pipeline.inputs());
    let batch = if app.is_known(request.as_ref())? {
        selection.named(asker.owner())
    } else {
        while app.books(|view| selection.step(view))? {
            // Let other tasks use the state between steps.
            tokio::task::yield_now().await;
        }
        let batch = selection.batch(asker.owner()).map_err(|reason| Problem::new(Code::BadRun, reason))?;
        app.check_waiting(if batch.together { 1 } else { batch.inputs.len() })?;
        batch
    };
    let command = Command::Work(Work::Batch { request, batch: Box::new(batch) });
    let Outcome::Batch { batch } = app.group.propose_by(by, command).await?.accepted()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    app.control.wake();
    let location = format!("/v1/batches/{batch}");
    let shown = app.batch_as_written(&batch)?;
    Ok((StatusCode::CREATED, [(header::LOCATION, location)], axum::Json(shown)).into_response())
}

/// `POST /v1/batches/{id}/cancel`.
pub(super) async fn cancel(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    By(by): By,
    Path(id): Path<BatchId>,
) -> Result<axum::Json<Batch>, Problem> {
    app.group.linearize().await?;
    app.must_own_batch(&asker, &id)?;
    app.group.propose_by(by, Command::Work(Work::CancelBatch { batch: id.clone() })).await?.accepted()?;
    app.batch_as_written(&id).map(axum::Json)
}

impl App {
    /// Normalises the space names in a batch and validates its destination.
    pub(super) fn with_stored_places(&self, asker: &Asker, wanted: CreateBatch) -> Result<CreateBatch, Problem> {
        let space = wanted.space.as_deref().map(|space| self.stored_space(asker, space)).transpose()?;
        let to = wanted.to.as_ref().map(|to| self.destination(asker, to)).transpose()?;
        if let Some(to) = to.as_ref().filter(|to| !wanted.together && !is_of_each_run(&to.key)) {
            let detail =
                format!("all runs would overwrite '{}': put {{name}}, {{key}} or {{run}} into the key", to.key);
            return Err(check::bad(detail));
        }
        Ok(CreateBatch { space, to, ..wanted })
    }

    /// Validates a batch and the caller's read access. Returns the pipeline and the run options.
    pub(super) fn check_batch(&self, asker: &Principal, wanted: &CreateBatch) -> Result<(Chosen, Manner), Problem> {
        wanted.name.as_deref().map_or(Ok(()), |name| check::name("name", name))?;
        check_priority(wanted.priority)?;
        check_inputs(&wanted.inputs)?;
        check_object("parameters", &wanted.parameters)?;
        self.check_notify(&wanted.notify)?;
        if wanted.inputs.len() > BATCH_INPUTS_MAX || wanted.prefix.len() > FILE_KEY_LEN_MAX {
            let detail =
                format!("a batch is limited to {BATCH_INPUTS_MAX} materials and a prefix of {FILE_KEY_LEN_MAX} bytes");
            return Err(check::bad(detail));
        }
        match &wanted.space {
            Some(_) if !wanted.inputs.is_empty() => {
                return Err(check::bad("'inputs' and 'space' are mutually exclusive"));
            }
            Some(space) => {
                check::space_name(space)?;
                if !self.books(|view| asker.rights_in(view, space))?.read {
                    return Err(forbidden(&format!("you may not read files in the space '{space}'")));
                }
            }
            None if wanted.inputs.is_empty() && !wanted.together => {
                return Err(Problem::new(Code::BadRun, "either 'inputs' or 'space' is required"));
            }
            None if !wanted.prefix.is_empty() => return Err(check::bad("'prefix' requires 'space'")),
            None => self.must_read_all(asker, &wanted.inputs)?,
        }
        let pipeline = self.chosen(&wanted.pipeline)?;
        // Files in a space are counted during selection. A placeholder id is enough to validate the parameters.
        let any = || "m-0".parse().ok();
        let inputs = match (wanted.together, wanted.inputs.first()) {
            (true, None) if wanted.space.is_some() => {
                iter::repeat_n(any(), pipeline.inputs().min as usize).flatten().collect()
            }
            (true, _) => wanted.inputs.clone(),
            (false, one) => one.cloned().or_else(any).into_iter().collect(),
        };
        let (_, manner) = self.pipeline(&wanted.pipeline, &inputs, &wanted.parameters, None)?;
        Ok((pipeline, Manner { priority: wanted.priority, to: wanted.to.clone(), ..manner }))
    }

    /// Reports other users' batches as not found.
    fn must_own_batch(&self, asker: &Asker, id: &BatchId) -> Result<(), Problem> {
        let principal = self.principal(asker)?;
        let is_own = self.books(|view| match view.get_record::<Batches>(id)? {
            Some(batch) => Ok(principal.owns(batch.owner.as_ref()) || principal.is_administrator(view)?),
            None => Ok(false),
        })?;
        if is_own { Ok(()) } else { Err(Problem::new(Code::NotFound, format!("there is no batch {id}"))) }
    }

    fn batch_as_written(&self, id: &BatchId) -> Result<Batch, Problem> {
        let found = self.glance(|scene| scene.batch(id))?;
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no batch {id}")))
    }
}
