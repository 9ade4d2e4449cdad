//! Says whether a node is computing on a replica, which must then stay.

use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::runs::{Runs, RunsOnNode},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, NodeId, RunId};

/// Returns a run on the node that has the material as its input.
pub(crate) fn reading_run(
    view: &dyn StateReader,
    material: &MaterialId,
    node: &NodeId,
) -> Result<Option<RunId>, StateError> {
    for entry in view.scan_keys::<RunsOnNode>(&key_encoding::node(node), None) {
        let (_, id) = entry?;
        if view.get_record::<Runs>(&id)?.is_some_and(|run| run.inputs.contains(material)) {
            return Ok(Some(id));
        }
    }
    Ok(None)
}
