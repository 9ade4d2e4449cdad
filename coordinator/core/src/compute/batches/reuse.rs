//! Finds the earlier run that has done the same work.

use crate::{
    compute::results::outdated::{Outdated, despite_same_request},
    data::{
        encoding::stored_records::StateError,
        records::{
            batches::RunsByDedupKey,
            materials::Materials,
            runs::{RunOptions, Runs},
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
        },
    },
};
use microtome_proto::{MaterialId, RunId, run::RunState};

/// Returns a hash that identifies a computation: pipeline, parameters, databases, inputs and destination.
pub fn dedup_key(
    pipeline: &str,
    parameters: &serde_json::Value,
    options: &RunOptions,
    inputs: &[MaterialId],
) -> String {
    let inputs = match inputs {
        [input] => serde_json::json!(input),
        inputs => serde_json::json!(inputs),
    };
    let mut hashed = vec![
        serde_json::json!(pipeline),
        parameters.clone(),
        serde_json::json!(options.package),
        serde_json::json!(options.databases),
        inputs,
    ];
    hashed.extend(options.to.iter().map(|to| serde_json::json!(to)));
    hashed.extend(options.input_folder.iter().map(|folder| serde_json::json!(folder)));
    blake3::hash(serde_json::Value::from(hashed).to_string().as_bytes()).to_hex().to_string()
}

/// Returns the latest run with this deduplication key, and its state. A run that failed because of its input counts,
/// since it would fail again. A run that was stopped, whose outputs were deleted, or that had another pixel size does not.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn find_previous_run<V: StateReader + ?Sized>(
    view: &V,
    dedup_key: &str,
) -> Result<Option<(RunId, RunState)>, StateError> {
    let Some(id) = view.get_record::<RunsByDedupKey>(&dedup_key.to_owned())? else { return Ok(None) };
    let Some(run) = view.get_record::<Runs>(&id)? else { return Ok(None) };
    // Schedules ask only here, so an upgrade does not set off the analysis of a whole archive.
    let is_outdated = despite_same_request(view, &run)?.iter().any(|reason| *reason != Outdated::Detectors);
    if is_outdated || (run.was_stopped() && since::has_grants(view)?) {
        return Ok(None);
    }
    for output in &run.outputs {
        if view.get_record::<Materials>(&output.material)?.is_none_or(|material| material.is_deleted()) {
            return Ok(None);
        }
    }
    Ok(Some((id, run.state)))
}

/// The earlier runs that a batch takes in the place of new ones.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Reuse {
    Nothing,
    Successes,
    AllThatEnded,
}

impl Reuse {
    pub(crate) const fn of(force: bool, retry_failed: bool) -> Self {
        if force {
            Self::Nothing
        } else if retry_failed {
            Self::Successes
        } else {
            Self::AllThatEnded
        }
    }

    pub(crate) fn takes(self, state: RunState) -> bool {
        match self {
            Self::Nothing => false,
            Self::Successes => state == RunState::Done,
            Self::AllThatEnded => state.is_final(),
        }
    }
}
