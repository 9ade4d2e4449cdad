//! Presents a run as a task.

use crate::core::{
    access::{Action, Resource, Subject},
    materials::records::Materials,
    runs::{records::RunRecord, views::state_only},
    state::reader::{StateError, StateReader, TableReader as _},
};
use microtome_proto::{
    RunId,
    run::{EXIT_CODE_REASON, RunState},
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
        _ => run.reason.as_ref()?.strip_prefix(EXIT_CODE_REASON)?.parse().ok(),
    }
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
    // The executors run as one program, so they have one log.
    let executor_log = exit_code(run).map(|code| {
        let [stdout, stderr] = [&run.logs.stdout, &run.logs.stderr].map(|tail| is_full.then_some(tail));
        json!({ "start_time": run.started_at, "end_time": run.ended_at, "exit_code": code, "stdout": stdout, "stderr": stderr })
    });
    let mut task = accepted.task.clone();
    task.inputs.iter_mut().filter(|_| !is_full).for_each(|input| input.content = None);
    let mut task = json!(task);
    task["id"] = json!(id);
    task["state"] = json!(state(run));
    task["creation_time"] = json!(run.created_at);
    task["logs"] = json!([{
        "logs": Vec::from_iter(executor_log),
        "start_time": run.started_at,
        "end_time": run.ended_at,
        "outputs": outputs,
        "system_logs": is_full.then(|| Vec::from_iter(&run.reason)),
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
