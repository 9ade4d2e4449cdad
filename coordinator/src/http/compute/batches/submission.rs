//! Takes a request for a batch to its first runs.

use crate::{
    control::unreadable,
    core::{
        compute::{
            batches::selection::BatchSelection,
            selection::{Among, Selected},
        },
        data::{
            commands::{
                command::Command,
                outcome::Outcome,
                pipelines::{NewBatch, PipelineCommand},
            },
            records::{actor::Actor, batches::NewBacklog},
        },
    },
    http::{
        App, compute::runs::destination::check_names_differ, laboratory::annotations::run_regions::ClassRegion,
        openapi::handler_types::Created, validate,
    },
};
use axum::http::{HeaderMap, StatusCode, header};
use microtome_incoming_http::auth::Caller;
use microtome_proto::{
    Code, Problem,
    batch::{Batch, CreateBatch},
    search::MaterialKind,
};

pub(super) enum Attempt {
    First,
    /// With the files of the earlier batch, unless the request lists them all.
    Retry(Option<NewBacklog>),
}

pub(super) async fn submit(
    app: &App,
    caller: &Caller,
    by: Option<Actor>,
    headers: &HeaderMap,
    params: CreateBatch,
    attempt: Attempt,
) -> Result<Created<Batch>, Problem> {
    let subject = app.subject(caller)?;
    let params = app.normalise_batch(caller, params)?;
    let request = validate::idempotency_key(headers)?;
    let class =
        ClassRegion::find(&app.resolve_pipeline(&subject, &params.pipeline)?.parameter_schema(), &params.parameters);
    let (pipeline, mut options) = match &class {
        Some(class) => app.check_batch(&subject, &class.example_batch(&params)?),
        None => app.check_batch(&subject, &params),
    }?;
    options.parent = Box::new(app.parent(caller)?);
    let separate_outputs = if params.together { None } else { params.to.clone() };
    let inputs_per_run = params.group_size.unwrap_or(1).max(1);
    let first_inputs: Vec<_> = params.inputs.iter().step_by(inputs_per_run).cloned().collect();
    let has_own_memory = params.memory_mb.is_some();
    let mut selection = BatchSelection::new(subject.clone(), params, options, &pipeline);
    selection.backlog.class_parameter = class.as_ref().map(|class| class.parameter.clone());
    let is_retry = matches!(attempt, Attempt::Retry(_));
    let mut notes = Vec::new();
    let batch = if app.is_retry(request.as_ref())? {
        selection.into_unchecked_batch(caller.owner())
    } else if let Attempt::Retry(backlog @ Some(_)) = attempt {
        NewBatch { inputs: Vec::new(), backlog, ..selection.into_unchecked_batch(caller.owner()) }
    } else {
        let mut selected = Selected::default();
        if let Some(wanted) = selection.selection() {
            selected = app.select(caller, wanted, Among::Current).await?;
            notes = std::mem::take(&mut selected.notes);
        }
        if let Some(to) = &separate_outputs {
            let takes_all = !selection.backlog.takes_only_slides;
            check_names_differ(
                to,
                selected
                    .files
                    .iter()
                    .filter(|file| file.kind == MaterialKind::Slide || (takes_all && file.kind == MaterialKind::Other)),
            )?;
        }
        let checked = app.checked_batch(caller, selection, selected, class.as_ref()).await?;
        // After the check of rights, because a refusal tells something about the names.
        if !is_retry && let Some(to) = &separate_outputs {
            app.check_listed_differ(to, &first_inputs)?;
        }
        checked
    };
    let retry_failed = is_retry || has_own_memory;
    let command = PipelineCommand::Batch { request, batch: Box::new(NewBatch { retry_failed, ..batch }) };
    let Outcome::Batch { batch } = app.group.propose_by(by, Command::Pipeline(command)).await?.into_result()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    app.take_first_step(&batch).await;
    let mut body = app.local_batch(&subject, &batch)?;
    body.notes = notes;
    Ok((StatusCode::CREATED, [(header::LOCATION, format!("/v1/batches/{batch}"))], axum::Json(body)))
}

impl App {
    async fn checked_batch(
        &self,
        caller: &Caller,
        selection: BatchSelection,
        selected: Selected,
        class: Option<&ClassRegion>,
    ) -> Result<NewBatch, Problem> {
        let selection = self.control.collect(selection, selected).await.map_err(|error| unreadable(&error))?;
        self.read_state(|view| selection.decide(view))??;
        let mut batch = selection.batch(caller.owner()).map_err(|reason| Problem::new(Code::BadRun, reason))?;
        if let Some(class) = class {
            self.resolve_batch_regions(&self.subject(caller)?, class, &mut batch).await?;
        }
        self.check_queue_capacity(if batch.together { 1 } else { batch.inputs.len().max(1) })?;
        Ok(batch)
    }
}
