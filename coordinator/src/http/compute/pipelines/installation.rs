//! Installs a pipeline, or checks beforehand whether that would be allowed.

use crate::{
    core::{
        compute::pipelines::admission::{check_count, check_space_limits, check_version, shared_layers},
        data::{
            commands::{command::Command, outcome::Outcome, pipelines::PipelineCommand},
            records::{materials::Materials, pipelines::InstallOptions},
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        openapi::handler_types::Created,
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use microtome_incoming_http::{auth::Caller, extract::Json};
use microtome_proto::{
    Code, MaterialId, Problem,
    pipeline::{CheckPipeline, NewPipeline, Pipeline, PipelineCheck, SOURCE_HASH_LEN_MAX},
};

pub(crate) async fn check(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Json(params): Json<CheckPipeline>,
) -> Result<axum::Json<PipelineCheck>, Problem> {
    app.group.linearize().await?;
    let (_, space) = app.require_installer(&caller, params.space.as_deref())?;
    let (space, conflict) = (space.as_deref(), |reason| Problem::new(Code::Conflict, reason));
    app.read_state(|view| check_count(view, space))?.map_err(conflict)?;
    if let Some(manifest) = &params.manifest {
        manifest.check().map_err(|reason| Problem::new(Code::BadRun, reason))?;
        app.read_state(|view| check_version(view, space, manifest))?.map_err(conflict)?;
    }
    let layers = app.read_state(|view| shared_layers(view, space))?;
    let layer = layers.into_iter().rfind(|layer| Some(&layer.source_hash) == params.source_hash.as_ref());
    Ok(axum::Json(PipelineCheck { layer }))
}

pub(crate) async fn install(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    headers: HeaderMap,
    Json(NewPipeline { package, space, layer }): Json<NewPipeline>,
) -> Result<Created<Pipeline>, Problem> {
    let request = validate::idempotency_key(&headers)?;
    app.group.linearize().await?;
    let (subject, space) = app.require_installer(&caller, space.as_deref())?;
    if layer.as_ref().is_some_and(|layer| !(1..=SOURCE_HASH_LEN_MAX).contains(&layer.source_hash.len())) {
        return Err(validate::bad_request(format!("'source_hash' must have 1 to {SOURCE_HASH_LEN_MAX} bytes")));
    }
    if let Some(space) = &space {
        let shared = app.read_state(|view| shared_layers(view, Some(space)))?;
        let new_layer = layer.as_ref().filter(|layer| !shared.contains(layer)).map(|layer| &layer.material);
        [&package].into_iter().chain(new_layer).try_for_each(|id| app.require_own_upload(&subject, space, id))?;
    }
    let command =
        Command::Pipeline(PipelineCommand::Install { request, package, options: InstallOptions { space, layer } });
    let Outcome::Pipeline { pipeline } = app.group.propose_by(by, command).await?.into_result()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    app.control.wake();
    let body = app.local_pipeline(&subject, pipeline.as_str())?;
    Ok((StatusCode::CREATED, [(header::LOCATION, format!("/v1/pipelines/{pipeline}"))], axum::Json(body)))
}

impl App {
    /// Requires the right to install for everybody or into a space. Returns the space's stored name.
    fn require_installer(&self, caller: &Caller, space: Option<&str>) -> Result<(Subject, Option<String>), Problem> {
        let Some(space) = space else {
            let subject = self.subject(caller)?;
            return if self.may(&subject, Action::Administer, Resource::Cluster)? {
                Ok((subject, None))
            } else {
                Err(forbidden("only administrators can install a pipeline for everybody: install it into a space"))
            };
        };
        let space = self.stored_space(caller, space)?;
        let subject = self.subject(caller)?;
        validate::space_name(&space)?;
        if !self.may(&subject, Action::Overwrite, Resource::Space(&space))? {
            return Err(forbidden(&format!("you may not install pipelines into the space '{space}'")));
        }
        self.read_state(|view| check_space_limits(view, Some(&space), None))?.map_err(|reason| forbidden(&reason))?;
        Ok((subject, Some(space)))
    }

    /// A pipeline reads its files and deletes them with itself, so the installer must be allowed to do both.
    fn require_own_upload(&self, subject: &Subject, space: &str, id: &MaterialId) -> Result<(), Problem> {
        let is_own = self.read_state(|view| {
            let Some(record) = view.get_record::<Materials>(id)? else { return Ok(false) };
            let is_plain = record.spec.terms.space.as_deref() == Some(space) && record.spec.terms.key.is_none();
            Ok(is_plain
                && record.origin.is_none()
                && subject.may(view, Action::Delete, Resource::Material(id, &record))?)
        })?;
        if is_own {
            Ok(())
        } else {
            Err(forbidden(&format!("{id} must be your own upload into the space '{space}', without a key")))
        }
    }
}
