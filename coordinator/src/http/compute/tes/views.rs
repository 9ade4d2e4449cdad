//! Presents a run as a task.

use crate::core::{
    compute::runs::lookup::state_only,
    data::{
        encoding::stored_records::StateError,
        records::{materials::Materials, runs::RunRecord},
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Resource, Subject},
};
use microtome_proto::{
    RunId,
    run::{EXIT_CODE_REASON, RunState},
    tes::{EARLIER_EXIT_CODES, FileType},
};
use serde::Deserialize;
use serde_json::{Value, json};

/// How much of a task is returned. `BASIC` omits logs and the contents of inputs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum View {
    #[default]
    Minimal,
    Basic,
    Full,
}

pub(super) fn state(run: &RunRecord) -> &'static str {
    match run.state {
        RunState::Waiting => "QUEUED",
        RunState::Initializing => "INITIALIZING",
        RunState::Running | RunState::Finalizing => "RUNNING",
        RunState::Paused => "PAUSED",
        RunState::Done => "COMPLETE",
        RunState::Error if exit_code(run).is_some() => "EXECUTOR_ERROR",
        RunState::Error => "SYSTEM_ERROR",
        RunState::Canceled => "CANCELED",
    }
}

fn exit_code(run: &RunRecord) -> Option<i32> {
    match run.state {
        RunState::Done => Some(0),
        _ => run.reason.as_ref()?.strip_prefix(EXIT_CODE_REASON)?.split(EARLIER_EXIT_CODES).next()?.parse().ok(),
    }
}

/// The executors run as one program, so the last one has the output of all.
fn executor_logs(run: &RunRecord, is_full: bool) -> Vec<Value> {
    let of_failure = || serde_json::from_str(run.reason.as_ref()?.rsplit_once(EARLIER_EXIT_CODES)?.1).ok();
    let of_success = run.result.as_ref().and_then(|result| result["exit_codes"].as_array().cloned());
    let mut codes = of_success.or_else(of_failure).unwrap_or_default();
    codes.extend(exit_code(run).filter(|code| *code != 0 || codes.is_empty()).map(Value::from));
    let log = |(index, code)| {
        let is_last = index + 1 == codes.len();
        let [stdout, stderr] = [&run.logs.stdout, &run.logs.stderr].map(|tail| (is_full && is_last).then_some(tail));
        let (start, end) = (run.started_at.filter(|_| index == 0), run.ended_at.filter(|_| is_last));
        json!({ "start_time": start, "end_time": end, "exit_code": code, "stdout": stdout, "stderr": stderr })
    };
    codes.iter().enumerate().map(log).collect()
}

pub(super) fn present(
    cluster: &dyn StateReader,
    caller: &Subject,
    id: &RunId,
    run: RunRecord,
    view: View,
) -> Result<Value, StateError> {
    let run = &if caller.may(cluster, Action::Read, Resource::Run(&run))? { run } else { state_only(run) };
    let Some(accepted) = run.options.task.as_ref().filter(|_| view != View::Minimal) else {
        return Ok(json!({ "id": id, "state": state(run) }));
    };
    let mut outputs = Vec::new();
    for output in &run.outputs {
        let size = cluster.get_record::<Materials>(&output.material)?.map_or(0, |material| material.size);
        let url = accepted.destination_of(&output.name).map(|to| format!("s3://{}/{}", to.space, to.key));
        outputs.push(json!({ "url": url, "path": accepted.path_of(&output.name), "size_bytes": size.to_string() }));
    }
    let is_full = view == View::Full;
    let mut task = accepted.task.clone();

    let file_type = |is_file| if is_file { FileType::File } else { FileType::Directory };
    for input in &mut task.inputs {
        let is_file = input.has_content() || accepted.files.iter().any(|(path, _)| path == input.trimmed_path());
        input.file_type.get_or_insert(file_type(is_file));
    }
    for (index, output) in task.outputs.iter_mut().enumerate() {
        let folder = format!("{index}/");
        let is_file = output.has_wildcards() || !run.outputs.iter().any(|written| written.name.starts_with(&folder));
        output.file_type.get_or_insert(file_type(is_file));
    }
    task.inputs.iter_mut().filter(|_| !is_full).for_each(|input| input.content = None);
    let (mut task, mut system_logs) = (json!(task), Vec::from_iter(run.reason.clone()));
    for (pointer, value) in &run.options.unused_task_fields {
        let (parent, name) = pointer.rsplit_once('/').unwrap_or_default();
        if name == "backend_parameters" {
            let keys = value.as_object().into_iter().flat_map(|parameters| parameters.keys());
            system_logs.extend(keys.map(|key| format!("the backend parameter '{key}' is not supported")));
        } else if let Some(parent) = task.pointer_mut(parent) {
            parent[name] = value.clone();
        }
    }
    task["id"] = json!(id);
    task["state"] = json!(state(run));
    task["creation_time"] = json!(run.created_at);
    task["logs"] = json!([{
        "logs": executor_logs(run, is_full),
        "start_time": run.started_at,
        "end_time": run.ended_at,
        "outputs": outputs,
        "system_logs": is_full.then_some(system_logs),
    }]);
    Ok(without_nulls(task))
}

pub(super) fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .into_iter()
            .filter(|(_, field)| !field.is_null())
            .map(|(name, field)| (name, without_nulls(field)))
            .collect(),
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        other => other,
    }
}
