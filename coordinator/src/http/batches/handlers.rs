//! `/v1/batches`: one pipeline over many materials.

use crate::{
    core::{
        access::{Action, Resource, Subject},
        batches::{records::Batches, retry::same_request, selection::BatchSelection},
        command::{Actor, Command},
        outcome::Outcome,
        pipelines::{
            commands::{NewBatch, PipelineCommand},
            resolve::ResolvedPipeline,
        },
        runs::records::RunOptions,
        state::reader::TableReader as _,
    },
    http::{
        App, Shared,
        access::RequestActor,
        annotations::run_regions::ClassRegion,
        openapi::handler_types::Created,
        runs::{
            destination::varies_per_run,
            handlers::{check_inputs, check_object, check_priority},
        },
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use microtome_proto::{
    BatchId, Code, Problem,
    batch::{Batch, CreateBatch},
    limits::{BATCH_INPUTS_MAX, FILE_KEY_LEN_MAX},
    page::{Page, PageQuery},
    run::Run,
};
use microtome_server::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use std::{collections::BTreeSet, iter};

pub(crate) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Batch>>, Problem> {
    app.read(|snapshot| snapshot.batches(&subject, &query)).await.map(axum::Json)
}

pub(crate) async fn show(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(id): Path<BatchId>,
) -> Result<axum::Json<Batch>, Problem> {
    app.local_batch(&subject, &id).map(axum::Json)
}

pub(crate) async fn runs(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(id): Path<BatchId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Run>>, Problem> {
    app.read_local(|snapshot| snapshot.runs_of(&subject, &id, &query)).map(axum::Json)
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(mut params): Json<CreateBatch>,
) -> Result<Created<Batch>, Problem> {
    app.use_original_ids(&mut params.inputs)?;
    submit(&app, &caller, by, &headers, params, false).await
}

pub(crate) async fn retry(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(id): Path<BatchId>,
    headers: HeaderMap,
) -> Result<Created<Batch>, Problem> {
    let found = app
        .read_state(|view| view.get_record::<Batches>(&id)?.map(|batch| same_request(view, &id, batch)).transpose())?;
    let params = found.ok_or_else(|| no_batch(&id))?.map_err(|reason| Problem::new(Code::Conflict, reason))?;
    submit(&app, &caller, by, &headers, params, true).await
}

async fn submit(
    app: &App,
    caller: &Caller,
    by: Option<Actor>,
    headers: &HeaderMap,
    params: CreateBatch,
    retry_failed: bool,
) -> Result<Created<Batch>, Problem> {
    let subject = app.subject(caller)?;
    let params = app.normalise_batch(caller, params)?;
    let request = validate::idempotency_key(headers)?;
    let class =
        ClassRegion::find(&app.resolve_pipeline(&subject, &params.pipeline)?.parameter_schema(), &params.parameters);
    let (pipeline, options) = match &class {
        Some(class) => app.check_batch(&subject, &class.example_batch(&params)?),
        None => app.check_batch(&subject, &params),
    }?;
    let params = CreateBatch { pipeline: pipeline.title(), ..params };
    let mut selection = BatchSelection::new(
        subject.clone(),
        params,
        RunOptions { parent: app.stored_parent(caller)?, ..options },
        pipeline.inputs(),
    );
    selection.only_annotated = class.is_some();
    let batch = if app.is_retry(request.as_ref())? {
        selection.into_unchecked_batch(caller.owner())
    } else {
        while app.read_state(|view| selection.step(view))? {
            // Let other tasks use the state between steps.
            tokio::task::yield_now().await;
        }
        app.read_state(|view| selection.decide(view))??;
        let mut batch = selection.batch(caller.owner()).map_err(|reason| Problem::new(Code::BadRun, reason))?;
        if let Some(class) = &class {
            app.resolve_batch_regions(&subject, class, &mut batch).await?;
        }
        app.check_queue_capacity(if batch.together { 1 } else { batch.inputs.len() })?;
        batch
    };
    let batch = NewBatch { retry_failed, ..batch };
    let command = Command::Pipeline(PipelineCommand::Batch { request, batch: Box::new(batch) });
    let Outcome::Batch { batch } = app.group.propose_by(by, command).await?.into_result()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    app.control.wake();
    let location = format!("/v1/batches/{batch}");
    let body = app.local_batch(&subject, &batch)?;
    Ok((StatusCode::CREATED, [(header::LOCATION, location)], axum::Json(body)))
}

pub(crate) async fn cancel(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<BatchId>,
) -> Result<axum::Json<Batch>, Problem> {
    app.group
        .propose_by(by, Command::Pipeline(PipelineCommand::CancelBatch { batch: id.clone() }))
        .await?
        .into_result()?;
    app.local_batch(&subject, &id).map(axum::Json)
}

impl App {
    /// Normalises the space names in a batch and validates its destination.
    pub(crate) fn normalise_batch(&self, caller: &Caller, params: CreateBatch) -> Result<CreateBatch, Problem> {
        let space = params.space.as_deref().map(|space| self.stored_space(caller, space)).transpose()?;
        let to = params.to.as_ref().map(|to| self.destination(caller, to)).transpose()?;
        if let Some(to) = to.as_ref().filter(|to| !params.together && !varies_per_run(&to.key)) {
            let detail =
                format!("all runs would overwrite '{}': put {{name}}, {{key}} or {{run}} into the key", to.key);
            return Err(validate::bad_request(detail));
        }
        Ok(CreateBatch { space, to, ..params })
    }

    /// Validates a batch and the caller's right to it. Returns the pipeline and the run options.
    pub(crate) fn check_batch(
        &self,
        caller: &Subject,
        params: &CreateBatch,
    ) -> Result<(ResolvedPipeline, RunOptions), Problem> {
        params.name.as_deref().map_or(Ok(()), |name| validate::name("name", name))?;
        check_priority(params.priority)?;
        check_groups(params)?;
        check_object("parameters", &params.parameters)?;
        self.check_notify(&params.notify)?;
        if params.inputs.len() > BATCH_INPUTS_MAX || params.prefix.len() > FILE_KEY_LEN_MAX {
            let detail =
                format!("a batch is limited to {BATCH_INPUTS_MAX} materials and a prefix of {FILE_KEY_LEN_MAX} bytes");
            return Err(validate::bad_request(detail));
        }
        match &params.space {
            Some(_) if !params.inputs.is_empty() => {
                return Err(validate::bad_request("'inputs' and 'space' are mutually exclusive"));
            }
            Some(space) => self.require_in(caller, Action::Analyse, space)?,
            None if params.inputs.is_empty() && !params.together => {
                return Err(Problem::new(Code::BadRun, "either 'inputs' or 'space' is required"));
            }
            None if !params.prefix.is_empty() => return Err(validate::bad_request("'prefix' requires 'space'")),
            None => {}
        }
        let pipeline = self.resolve_pipeline(caller, &params.pipeline)?;
        if ClassRegion::find(&pipeline.parameter_schema(), &params.parameters).is_some() {
            return Err(Problem::new(
                Code::BadRun,
                "a schedule cannot select regions by class: start a batch once they are drawn",
            ));
        }
        // Files in a space are counted during selection. A placeholder id is enough to validate the parameters.
        let any = || "m-0".parse().ok();
        let inputs = match (params.together, params.inputs.first()) {
            (true, None) if params.space.is_some() => {
                iter::repeat_n(any(), pipeline.inputs().min as usize).flatten().collect()
            }
            (true, _) => params.inputs.clone(),
            (false, _) if params.group_size.is_some() => {
                params.inputs.iter().take(params.group_size.unwrap_or(1)).cloned().collect()
            }
            (false, one) => one.cloned().or_else(any).into_iter().collect(),
        };
        let (_, options) = self.pipeline(caller, &params.pipeline, &inputs, &params.parameters, None)?;
        let options = RunOptions { priority: params.priority, to: params.to.clone(), ..options };
        self.require(caller, Action::Analyse, Resource::Work(&params.inputs, &options))?;
        Ok((pipeline, options))
    }

    fn local_batch(&self, subject: &Subject, id: &BatchId) -> Result<Batch, Problem> {
        let found = self.read_local(|snapshot| snapshot.batch(subject, id))?;
        found.ok_or_else(|| no_batch(id))
    }
}

/// Rejects duplicate inputs of a run, and duplicate runs.
fn check_groups(params: &CreateBatch) -> Result<(), Problem> {
    let Some(size) = params.group_size else { return check_inputs(&params.inputs) };
    if size < 2 || params.together || params.inputs.is_empty() || !params.inputs.len().is_multiple_of(size) {
        let detail = "'group_size' must be at least 2, divide the number of 'inputs', and not be used with 'together'";
        return Err(Problem::new(Code::BadRun, detail));
    }
    let mut seen = BTreeSet::new();
    params.inputs.chunks(size).try_for_each(|group| {
        if seen.insert(group) {
            check_inputs(group)
        } else {
            Err(Problem::new(Code::BadRun, format!("the group that starts with {} is listed twice", group[0])))
        }
    })
}

fn no_batch(id: &BatchId) -> Problem {
    Problem::new(Code::NotFound, format!("there is no batch {id}"))
}
