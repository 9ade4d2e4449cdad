//! What a ticket's scope `results` covers besides its own material.

use super::{Action, Resource};
use crate::data::{
    encoding::stored_records::StateError,
    records::runs::{RunRecord, Runs},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::MaterialId;

/// Whether this is a read of a run whose one input is `input`, or of a file that such a run has made.
pub(super) fn includes(
    view: &dyn StateReader,
    input: &MaterialId,
    action: Action,
    resource: Resource<'_>,
) -> Result<bool, StateError> {
    if !matches!(action, Action::See | Action::Read) {
        return Ok(false);
    }
    match resource {
        Resource::Run(run) => Ok(has_only_input(run, input)),
        Resource::Material(id, record) => {
            let Some(origin) = &record.origin else { return Ok(false) };
            let Some(run) = view.get_record::<Runs>(&origin.run)? else { return Ok(false) };
            let is_made = run.created_materials.contains(id) || run.outputs.iter().any(|output| output.material == *id);
            Ok(is_made && has_only_input(&run, input))
        }
        _ => Ok(false),
    }
}

fn has_only_input(run: &RunRecord, input: &MaterialId) -> bool {
    run.inputs == std::slice::from_ref(input) && run.moved_inputs.is_empty() && run.options.input_folder.is_none()
}
