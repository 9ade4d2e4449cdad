//! `/v1/batches`: one pipeline over many materials.

use super::submission::{Attempt, submit};
use crate::{
    core::{
        compute::{batches::retry::same_request, pipelines::resolve::ResolvedPipeline},
        data::{
            commands::{command::Command, pipelines::PipelineCommand},
            records::{batches::Batches, runs::RunOptions},
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::RequestActor,
        compute::runs::{
            destination::varies_per_run,
            handlers::{check_inputs, check_object, check_priority},
        },
        laboratory::annotations::run_regions::ClassRegion,
        openapi::handler_types::Created,
        safekeeping::audit::clinical_data::Reader,
        validate,
    },
};
use axum::{Extension, extract::State, http::HeaderMap};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    BatchId, Code, Problem,
    batch::{Batch, CreateBatch, RetryQuery},
    limits::FILE_KEY_LEN_MAX,
    page::{Page, PageQuery},
    run::Run,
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
    reader: Reader,
    Extension(subject): Extension<Subject>,
    Path(id): Path<BatchId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Run>>, Problem> {
    let page = app.read_local(|snapshot| snapshot.runs_of(&subject, &id, &query))?;
    reader.got_runs(&page.items);
    Ok(axum::Json(page))
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(mut params): Json<CreateBatch>,
) -> Result<Created<Batch>, Problem> {
    app.use_original_ids(&mut params.inputs)?;
    submit(&app, &caller, by, &headers, params, Attempt::First).await
}

pub(crate) async fn retry(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(id): Path<BatchId>,
    Query(query): Query<RetryQuery>,
    headers: HeaderMap,
) -> Result<Created<Batch>, Problem> {
    let found = app
        .read_state(|view| view.get_record::<Batches>(&id)?.map(|batch| same_request(view, &id, batch)).transpose())?;
    let (mut params, backlog) =
        found.ok_or_else(|| no_batch(&id))?.map_err(|reason| Problem::new(Code::Conflict, reason))?;
    params.memory_mb = query.memory_mb.or(params.memory_mb);
    submit(&app, &caller, by, &headers, params, Attempt::Retry(backlog)).await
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
        if params.prefix.len() > FILE_KEY_LEN_MAX {
            return Err(validate::bad_request(format!("a prefix is limited to {FILE_KEY_LEN_MAX} bytes")));
        }
        let has_filter = params.filter.is_some();
        if has_filter && !params.inputs.is_empty() {
            return Err(validate::bad_request("'inputs' and 'filter' are mutually exclusive"));
        }
        match &params.space {
            Some(_) if !params.inputs.is_empty() => {
                return Err(validate::bad_request("'inputs' and 'space' are mutually exclusive"));
            }
            Some(space) => self.require_in(caller, Action::Analyse, space)?,
            None if params.inputs.is_empty() && !params.together && !has_filter => {
                return Err(Problem::new(Code::BadRun, "either 'inputs' or 'space' is required, or a 'filter'"));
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
            (true, None) if params.space.is_some() || has_filter => {
                iter::repeat_n(any(), pipeline.inputs().min as usize).flatten().collect()
            }
            (true, _) => params.inputs.clone(),
            (false, _) if params.group_size.is_some() => {
                params.inputs.iter().take(params.group_size.unwrap_or(1)).cloned().collect()
            }
            (false, one) => one.cloned().or_else(any).into_iter().collect(),
        };
        let options = self.options_of(&pipeline, &inputs, &params.parameters, None)?;
        if has_filter && options.input_folder.is_some() {
            return Err(Problem::new(
                Code::BadRun,
                format!("'{}' takes a whole folder: use a prefix instead of a filter", params.pipeline),
            ));
        }
        let memory_mb = params.memory_mb;
        self.read_state(|view| pipeline.check_memory(view, memory_mb))?
            .map_err(|reason| Problem::new(Code::BadRun, reason))?;
        let options = RunOptions { priority: params.priority, to: params.to.clone(), memory_mb, ..options };
        self.require_fit(&pipeline.title(), &options)?;
        self.require(caller, Action::Analyse, Resource::Work(&params.inputs, &options))?;
        Ok((pipeline, options))
    }

    pub(super) fn local_batch(&self, subject: &Subject, id: &BatchId) -> Result<Batch, Problem> {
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
