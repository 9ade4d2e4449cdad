//! `/v1/runs`.

use crate::{
    control::notifications,
    core::{
        compute::{
            batches::input_folder_summary::folder_required,
            pipelines::resolve::{ResolvedPipeline, name_with_space, resolve_pipeline},
            runs::{large_regions::without_large_regions, provenance::provenance_of},
        },
        data::{
            commands::{command::Command, outcome::Outcome, pipelines::PipelineCommand, runs::NewRun},
            records::{
                actor::Actor,
                requests::Requests,
                runs::{RunOptions, Runs, WaitingRuns},
            },
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared, access::RequestActor, laboratory::annotations::handlers::annotated_material,
        openapi::handler_types::Created, safekeeping::audit::clinical_data::Reader, validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Code, MaterialId, Problem, RunId,
    limits::{
        PRIORITY_MAX, RUN_PARAMETERS_DEPTH_MAX, RUN_PARAMETERS_LEN_MAX, RUN_PARTS_MAX, RUN_REGIONS_LEN_MAX,
        RUNS_WAITING_MAX,
    },
    page::{Page, PageQuery},
    pipeline::Inputs,
    provenance::Provenance,
    run::{CreateRun, Output, Run, SlideResult},
};
use std::collections::BTreeSet;

pub(crate) async fn list(
    State(app): Shared,
    reader: Reader,
    Extension(subject): Extension<Subject>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Run>>, Problem> {
    let page = app.read(|snapshot| snapshot.runs(&subject, &query)).await?;
    reader.got_runs(&page.items);
    Ok(axum::Json(page))
}

pub(crate) async fn show(
    State(app): Shared,
    reader: Reader,
    Extension(subject): Extension<Subject>,
    Path(id): Path<RunId>,
) -> Result<axum::Json<Run>, Problem> {
    let run = app.local_run(&subject, &id)?;
    reader.got_runs([&run]);
    Ok(axum::Json(run))
}

pub(crate) async fn results(
    State(app): Shared,
    reader: Reader,
    Extension(subject): Extension<Subject>,
    Path(id): Path<MaterialId>,
) -> Result<axum::Json<Page<SlideResult>>, Problem> {
    annotated_material(&app, &id)?;
    let items = app.read(|snapshot| snapshot.results_of(&subject, &id)).await?;
    reader.got_runs(items.iter().map(|result| &result.run));
    Ok(axum::Json(Page { items, next_cursor: None }))
}

pub(crate) async fn provenance(State(app): Shared, Path(id): Path<RunId>) -> Result<axum::Json<Provenance>, Problem> {
    let found =
        app.read_state(|view| view.get_record::<Runs>(&id)?.map(|run| provenance_of(view, &id, &run)).transpose())?;
    found.map(axum::Json).ok_or_else(|| no_run(&id))
}

pub(crate) async fn outputs(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(id): Path<RunId>,
) -> Result<axum::Json<Page<Output>>, Problem> {
    Ok(axum::Json(Page { items: app.local_run(&subject, &id)?.outputs, next_cursor: None }))
}

pub(crate) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(mut params): Json<CreateRun>,
) -> Result<Created<Run>, Problem> {
    check_run(&params)?;
    app.use_original_ids(&mut params.inputs)?;
    app.resolve_regions(&subject, &mut params).await?;
    app.check_notify(&params.notify)?;
    let to = params.to.as_ref().map(|to| app.destination(&caller, to)).transpose()?;
    let request = validate::idempotency_key(&headers)?;
    if !app.is_retry(request.as_ref())? {
        app.check_queue_capacity(1)?;
    }
    let (pipeline, options) =
        app.pipeline(&subject, &params.pipeline, &params.inputs, &params.parameters, params.parts)?;
    if options.input_folder.is_some() {
        return Err(Problem::new(Code::BadRun, folder_required(&pipeline)));
    }
    let options = RunOptions {
        priority: params.priority,
        notify: params.notify,
        to,
        parent: Box::new(app.parent(&caller)?),
        ..options
    };
    app.require(&subject, Action::Analyse, Resource::Work(&params.inputs, &options))?;
    let command = Command::CreateRun(NewRun {
        request,
        name: params.name.unwrap_or_else(|| pipeline.clone()),
        pipeline,
        inputs: params.inputs,
        parameters: params.parameters,
        owner: caller.owner(),
        options,
    });
    let Outcome::Run { run } = app.group.propose_by(by, command).await?.into_result()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    app.control.wake();
    let run = app.local_run(&subject, &run)?;
    Ok((StatusCode::CREATED, [(header::LOCATION, format!("/v1/runs/{}", run.id))], axum::Json(run)))
}

pub(crate) async fn pause(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<RunId>,
) -> Result<axum::Json<Run>, Problem> {
    app.change_run(&subject, by, &id, Command::Pipeline(PipelineCommand::Pause { run: id.clone() })).await
}

pub(crate) async fn resume(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<RunId>,
) -> Result<axum::Json<Run>, Problem> {
    app.change_run(&subject, by, &id, Command::Pipeline(PipelineCommand::Resume { run: id.clone() })).await
}

pub(crate) async fn cancel(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<RunId>,
) -> Result<axum::Json<Run>, Problem> {
    app.change_run(&subject, by, &id, Command::CancelRun { run: id.clone() }).await
}

impl App {
    /// Pauses, resumes or cancels a run and notifies its nodes.
    pub(in crate::http) async fn change_run(
        &self,
        subject: &Subject,
        by: Option<Actor>,
        id: &RunId,
        command: Command,
    ) -> Result<axum::Json<Run>, Problem> {
        self.group.propose_by(by, command).await?.into_result()?;
        self.notify_run_nodes(id)?;
        self.local_run(subject, id).map(axum::Json)
    }

    /// Resolves a pipeline name and validates the inputs and parameters. Returns the pipeline's title and the run
    /// options.
    pub(crate) fn pipeline(
        &self,
        caller: &Subject,
        reference: &str,
        inputs: &[MaterialId],
        parameters: &serde_json::Value,
        parts: Option<u32>,
    ) -> Result<(String, RunOptions), Problem> {
        let pipeline = self.resolve_pipeline(caller, reference)?;
        let options = self.options_of(&pipeline, inputs, parameters, parts)?;
        self.require_fit(&pipeline.title(), &options)?;
        Ok((pipeline.title(), options))
    }

    /// Validates the inputs and parameters, and returns the options of such a run.
    pub(crate) fn options_of(
        &self,
        pipeline: &ResolvedPipeline,
        inputs: &[MaterialId],
        parameters: &serde_json::Value,
        parts: Option<u32>,
    ) -> Result<RunOptions, Problem> {
        let bad_run = |detail: String| Problem::new(Code::BadRun, detail);
        let (Inputs { min, max }, count) = (pipeline.inputs(), inputs.len());
        if count < min as usize || count > max as usize {
            let expected = if min == max { min.to_string() } else { format!("{min} to {max}") };
            return Err(bad_run(format!("{count} inputs: a run of '{}' takes {expected}", pipeline.title())));
        }
        self.read_state(|view| pipeline.validate_parameters(view, inputs, parameters))?.map_err(bad_run)?;
        self.read_state(|view| pipeline.options(view, parameters, parts))?.map_err(bad_run)
    }

    /// Refuses a run that is too large for every node.
    pub(crate) fn require_fit(&self, pipeline: &str, options: &RunOptions) -> Result<(), Problem> {
        match self.read_local(|snapshot| snapshot.too_large_reason(options))? {
            Some(reason) => Err(Problem::new(Code::BadRun, format!("'{pipeline}' fits on no node: {reason}"))),
            None => Ok(()),
        }
    }

    pub(crate) fn resolve_pipeline(&self, caller: &Subject, reference: &str) -> Result<ResolvedPipeline, Problem> {
        if let Some(found) = self.read_state(|view| resolve_pipeline(view, caller, reference))? {
            return Ok(found);
        }
        let label: String = reference.chars().filter(|char| !char.is_control()).take(60).collect();
        let hint = match self.read_state(|view| name_with_space(view, caller, reference))? {
            Some(name) => format!(": one in a space is named like '{name}'"),
            None => String::new(),
        };
        Err(Problem::new(Code::BadRun, format!("there is no pipeline '{label}'{hint}")))
    }

    /// Checks that all notification recipients are allowed.
    pub(crate) fn check_notify(&self, notify: &[String]) -> Result<(), Problem> {
        notifications::check(notify, &self.config.messages).map_err(validate::bad_request)
    }

    /// Notifies the nodes of a run and of its shards.
    fn notify_run_nodes(&self, run: &RunId) -> Result<(), Problem> {
        let nodes = self.read_state(|view| {
            let Some(record) = view.get_record::<Runs>(run)? else { return Ok(Vec::new()) };
            let mut nodes: Vec<_> = record.node.iter().cloned().collect();
            for part in record.shards() {
                nodes.extend(view.get_record::<Runs>(part)?.and_then(|part| part.node));
            }
            Ok(nodes)
        })?;
        self.control.notify_nodes(&nodes);
        self.control.wake();
        Ok(())
    }

    /// Whether the idempotency key has been used before.
    pub(crate) fn is_retry(&self, request: Option<&String>) -> Result<bool, Problem> {
        let Some(request) = request else { return Ok(false) };
        self.read_state(|view| Ok(view.get_record::<Requests>(request)?.is_some()))
    }

    /// Checks that the queue can take `more` runs.
    pub(crate) fn check_queue_capacity(&self, more: usize) -> Result<(), Problem> {
        let is_full = self
            .read_state(|view| Ok(view.scan_keys::<WaitingRuns>(&[], None).nth(RUNS_WAITING_MAX - more).is_some()))?;
        if !is_full {
            return Ok(());
        }
        let detail =
            format!("{more} more would exceed the limit of {RUNS_WAITING_MAX} queued runs: cancel some, or wait");
        Err(Problem::new(Code::TooManyRequests, detail))
    }

    /// Returns a run from the local state. See [`App::local_material`].
    fn local_run(&self, subject: &Subject, id: &RunId) -> Result<Run, Problem> {
        let found = self.read_local(|snapshot| snapshot.run(subject, id))?;
        found.ok_or_else(|| no_run(id))
    }
}

pub(crate) fn no_run(id: &RunId) -> Problem {
    Problem::new(Code::NotFound, format!("there is no run {id}"))
}

fn check_run(params: &CreateRun) -> Result<(), Problem> {
    params.name.as_deref().map_or(Ok(()), |name| validate::name("name", name))?;
    check_priority(params.priority)?;
    if params.parts.is_some_and(|parts| !(1..=RUN_PARTS_MAX).contains(&parts)) {
        return Err(validate::bad_request(format!("parts must be 1 to {RUN_PARTS_MAX}")));
    }
    check_inputs(&params.inputs)?;
    check_object("parameters", &params.parameters)
}

pub(crate) fn check_priority(priority: i8) -> Result<(), Problem> {
    if (-PRIORITY_MAX..=PRIORITY_MAX).contains(&priority) {
        Ok(())
    } else {
        Err(validate::bad_request(format!("priority is {priority}: it must be -{PRIORITY_MAX} to {PRIORITY_MAX}")))
    }
}

/// Rejects duplicate inputs.
pub(crate) fn check_inputs(inputs: &[MaterialId]) -> Result<(), Problem> {
    let mut seen = BTreeSet::new();
    match inputs.iter().find(|input| !seen.insert(*input)) {
        Some(twice) => Err(Problem::new(Code::BadRun, format!("{twice} is listed twice as an input"))),
        None => Ok(()),
    }
}

/// Validates a client's JSON object before it is stored in the cluster state.
pub(crate) fn check_object(what: &str, value: &serde_json::Value) -> Result<(), Problem> {
    check_sized(what, value, RUN_REGIONS_LEN_MAX)?;
    check_sized(what, &without_large_regions(value.clone()), RUN_PARAMETERS_LEN_MAX)
}

/// Like [`check_object`], with a custom size limit in bytes.
pub(crate) fn check_sized(what: &str, value: &serde_json::Value, len_max: usize) -> Result<(), Problem> {
    let len = serde_json::to_vec(value).map_or(usize::MAX, |text| text.len());
    if !value.is_object() {
        return Err(Problem::new(Code::BadRun, format!("{what} must be a JSON object")));
    }
    if len > len_max {
        return Err(Problem::new(Code::TooLarge, format!("{what} has {len} bytes: at most {len_max}")));
    }
    // serde_json writes any depth but reads only 128 levels, including those of the log entry. A deeper value would
    // make the log unreadable.
    if validate::depth(value) > RUN_PARAMETERS_DEPTH_MAX {
        let detail = format!("{what} is nested deeper than {RUN_PARAMETERS_DEPTH_MAX} levels");
        return Err(Problem::new(Code::BadRun, detail));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn invalid_runs_are_rejected_with_a_reason() {
        let input: MaterialId = "m-0000000001".parse().unwrap();
        let valid = CreateRun::of("tissue", vec![input.clone()]);
        assert!(check_run(&valid).is_ok());
        let error_detail = |run: CreateRun| check_run(&run).unwrap_err().detail;
        assert!(error_detail(CreateRun { inputs: vec![input.clone(), input], ..valid.clone() }).contains("twice"));
        assert!(error_detail(CreateRun { parameters: json!([]), ..valid.clone() }).contains("object"));
        assert!(error_detail(CreateRun { priority: 101, ..valid.clone() }).contains("priority"));
        assert!(error_detail(CreateRun { parts: Some(0), ..valid.clone() }).contains("parts"));
        let large = json!({ "x": "y".repeat(RUN_PARAMETERS_LEN_MAX) });
        assert!(error_detail(CreateRun { parameters: large, ..valid.clone() }).contains("at most"));
        let nested = |levels| (0..levels).fold(json!(1), |inner, _| json!({ "x": inner }));
        assert!(check_run(&CreateRun { parameters: nested(RUN_PARAMETERS_DEPTH_MAX), ..valid.clone() }).is_ok());
        let deeper = CreateRun { parameters: nested(RUN_PARAMETERS_DEPTH_MAX + 1), ..valid };
        assert!(error_detail(deeper).contains("deeper than"));
    }
}
