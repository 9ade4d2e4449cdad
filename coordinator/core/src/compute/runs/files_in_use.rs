//! Finds the unfinished runs, and the files that they use.

use crate::data::{
    encoding::stored_records::StateError,
    records::runs::{Runs, RunsOnNode, SuspendedRuns, WaitingRuns},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, RunId};
use std::collections::BTreeSet;

/// Returns the materials that unfinished runs read or have created.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn used_by_runs<V: StateReader + ?Sized>(view: &V) -> Result<BTreeSet<MaterialId>, StateError> {
    let mut used = BTreeSet::new();
    for run in unfinished_runs(view) {
        let Some(record) = view.get_record::<Runs>(&run?)? else { continue };
        for part in record.shards() {
            // A shard's outputs are needed until they are merged.
            let outputs = view.get_record::<Runs>(part)?.map(|part| part.outputs).unwrap_or_default();
            used.extend(outputs.into_iter().map(|output| output.material));
        }
        let databases = record.options.databases.into_iter().map(|file| file.material);
        used.extend(record.inputs.into_iter().chain(record.created_materials).chain(databases));
    }
    Ok(used)
}

/// Returns all unfinished runs.
pub(crate) fn unfinished_runs<V: StateReader + ?Sized>(
    view: &V,
) -> impl Iterator<Item = Result<RunId, StateError>> + '_ {
    let waiting = view.scan_keys::<WaitingRuns>(&[], None).map(|key| key.map(|(_, run)| run));
    let assigned = view.scan_keys::<RunsOnNode>(&[], None).map(|key| key.map(|(_, run)| run));
    waiting.chain(assigned).chain(view.scan_keys::<SuspendedRuns>(&[], None))
}
