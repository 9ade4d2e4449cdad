//! Turns a task into a run: finds its pipeline and its input files, and checks the submitter's rights.

use super::{JsonResult, views};
use crate::{
    core::{
        compute::pipelines::{
            admission::check_space_limits,
            resolve::{ResolvedPipeline, resolve_image},
        },
        data::{
            commands::{command::Command, outcome::Outcome, runs::NewRun},
            encoding::key_encoding,
            records::{runs::RunOptions, space_files::FilesByKey},
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::RequestActor,
        validate::{self, bad_request},
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{auth::Caller, extract::Json};
use microtome_proto::{
    Code, MaterialId, Problem,
    limits::RUN_INPUTS_MAX,
    run::{Destination, empty_object},
    tes::{AcceptedTask, Task, TaskFile, check_mount_point},
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) async fn create(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(body): Json<Value>,
) -> JsonResult {
    // Generated clients send null for fields that are not set.
    let body = views::without_nulls(body);
    let unused_task_fields = unused_fields(&body);
    let task = serde_json::from_value::<Task>(body);
    let task = task.map_err(|error| bad_request(format!("this is not a task: {error}")))?;
    task.check().map_err(bad_request)?;
    app.group.linearize().await?;
    app.check_queue_capacity(1)?;
    let (pipeline, options) = app.task_pipeline(&subject, &task)?;
    let mut files = Vec::new();
    for input in task.inputs.iter().filter(|input| !input.has_content()) {
        files.extend(app.task_input(&caller, input)?);
        if files.len() > RUN_INPUTS_MAX {
            return Err(bad_request(format!("the task has more than {RUN_INPUTS_MAX} input files")));
        }
    }
    let inputs = Vec::from_iter(files.iter().map(|(_, id)| id.clone()).collect::<BTreeSet<_>>());
    let destinations = task.outputs.iter().map(|output| app.task_output(&caller, output)).collect::<Result<_, _>>()?;
    let name = if validate::name("name", &task.name).is_ok() { task.name.clone() } else { "TES task".to_owned() };
    let accepted = AcceptedTask { task, files, destinations };
    accepted.check_nesting().map_err(bad_request)?;
    let options = RunOptions {
        task: Some(Box::new(accepted)),
        unused_task_fields,
        parent: Box::new(app.parent(&caller)?),
        ..options
    };
    app.require(&subject, Action::Analyse, Resource::Work(&inputs, &options))?;
    app.require_fit(&pipeline, &options)?;
    let new =
        NewRun { request: None, pipeline, name, inputs, parameters: empty_object(), owner: caller.owner(), options };
    let Outcome::Run { run } = app.group.propose_by(by, Command::CreateRun(new)).await?.into_result()? else {
        return Err(Problem::new(Code::Internal, "a command returned an unexpected outcome"));
    };
    app.control.wake();
    Ok(axum::Json(json!({ "id": run })))
}

fn unused_fields(task: &Value) -> Vec<(String, Value)> {
    let mut pointers = ["backend_parameters", "preemptible", "zones"].map(|name| format!("/resources/{name}")).to_vec();
    for (list, name) in [("inputs", "description"), ("inputs", "streamable"), ("outputs", "description")] {
        pointers.extend((0..task[list].as_array().map_or(0, Vec::len)).map(|index| format!("/{list}/{index}/{name}")));
    }
    pointers.into_iter().filter_map(|pointer| task.pointer(&pointer).map(|value| (pointer, value.clone()))).collect()
}

impl App {
    /// Returns the title and the run options of the pipeline that provides the task's image.
    fn task_pipeline(&self, caller: &Subject, task: &Task) -> Result<(String, RunOptions), Problem> {
        let images: BTreeSet<_> = task.executors.iter().map(|executor| &executor.image).collect();
        let mut found = None;
        for image in images {
            let pipeline = self.read_state(|view| resolve_image(view, caller, image))?.ok_or_else(|| {
                let image = image.escape_debug().to_string();
                bad_request(format!("no pipeline provides the image '{image:.200}': list it under 'tes_images' of one"))
            })?;
            if *found.get_or_insert(pipeline.clone()) != pipeline {
                return Err(bad_request("the images of a task must all be provided by the same pipeline"));
            }
        }
        let Some(pipeline @ ResolvedPipeline::Installed(_, installed, space)) = &found else {
            return Err(bad_request("the task has no image"));
        };
        let (title, requested) = (pipeline.title(), task.applied_to(installed.manifest.clone()));
        let (memory_mb, limit) = (requested.resources.memory_mb, installed.manifest.resources.memory_mb);
        if memory_mb > limit {
            return Err(bad_request(format!("'ram_gb' asks for {memory_mb} MiB, but '{title}' allows {limit} MiB")));
        }
        self.read_state(|view| check_space_limits(view, space.as_deref(), Some(&requested)))?.map_err(bad_request)?;
        let options = self.read_state(|view| pipeline.options(view, &Value::Null, Some(1)))?.map_err(bad_request)?;
        Ok((title, RunOptions { input_folder: None, ..options }))
    }

    /// Returns the path in the sandbox and the material of the file at an input's URL, or of each file below it.
    fn task_input(&self, caller: &Caller, input: &TaskFile) -> Result<Vec<(String, MaterialId)>, Problem> {
        let Destination { space, key } = self.task_location(caller, input)?;
        self.require_in(&self.subject(caller)?, Action::Analyse, &space)?;
        let (path, location) = (input.trimmed_path(), (space.clone(), self.stored_key(&space, &key)?));
        if let Some(id) =
            self.read_state(|view| view.get_record::<FilesByKey>(&location))?.filter(|_| !input.is_folder())
        {
            return Ok(vec![(path.to_owned(), id)]);
        }
        let folder = if key.is_empty() { key } else { format!("{key}/") };
        let prefix = [key_encoding::text(&space), folder.clone().into_bytes()].concat();
        let found: Vec<_> =
            self.read_state(|view| view.scan_records::<FilesByKey>(&prefix, None).take(RUN_INPUTS_MAX + 1).collect())?;
        if found.is_empty() {
            return Err(bad_request(format!("the input '{}' does not exist", input.url.escape_debug())));
        }
        let mounted = |((_, key), id): ((String, String), MaterialId)| {
            let path = format!("{path}/{}", &key[folder.len()..]);
            check_mount_point(&path).map(|()| (path, id)).map_err(bad_request)
        };
        found.into_iter().map(mounted).collect()
    }

    fn task_output(&self, caller: &Caller, output: &TaskFile) -> Result<Destination, Problem> {
        let to = self.task_location(caller, output)?;
        if !to.key.is_empty() || !(output.is_folder() || output.has_wildcards()) {
            validate::file_key(&to.key)?;
        }
        validate::space_name(&to.space).map(|()| to)
    }

    fn task_location(&self, caller: &Caller, file: &TaskFile) -> Result<Destination, Problem> {
        let Destination { space, key } = file.location().map_err(bad_request)?;
        Ok(Destination { space: self.stored_space(caller, &space)?, key })
    }
}
