//! Loads a run, for a command or for a list.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    records::runs::{RunRecord, Runs},
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{Code, RunId, run::Tails};

pub(crate) fn require_run(txn: &StateTransaction<'_>, run: &RunId) -> Result<RunRecord, ApplyError> {
    match txn.get_record::<Runs>(run)? {
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no run {run}")),
    }
}

/// Removes all that may come from a run's inputs. A run of a batch is named after its input.
pub fn state_only(run: RunRecord) -> RunRecord {
    let withheld = || "its results are withheld, because you may no longer read all its inputs".to_owned();
    RunRecord {
        name: run.pipeline.clone(),
        parameters: serde_json::json!({}),
        outputs: Vec::new(),
        result: None,
        logs: Tails::default(),
        reason: if run.was_stopped() { run.reason.clone() } else { run.state.is_final().then(withheld) },
        ..run
    }
}
