//! Before protocol 8, results did not follow their inputs. A move took along the outputs that lay beside the input.

use crate::data::{
    commands::apply_error::ApplyError,
    encoding::key_encoding,
    records::{
        listing::{InScope, ListScope},
        materials::{MaterialRecord, Materials},
        runs::{RunRecord, Runs},
    },
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{MaterialId, material::StorageOptions};
use std::collections::BTreeMap;

pub(crate) fn outputs_beside(
    txn: &StateTransaction<'_>,
    input: &MaterialId,
    location: &StorageOptions,
) -> Result<BTreeMap<MaterialId, MaterialRecord>, ApplyError> {
    let is_beside = |output: &MaterialRecord| {
        !output.is_deleted() && (&output.spec.terms.case, &output.spec.terms.space) == (&location.case, &location.space)
    };
    let mut outputs = BTreeMap::new();
    for entry in txn.scan_records::<InScope>(&key_encoding::text(&ListScope::RunsOn(input).text()), None) {
        let Ok(run) = entry?.1.parse() else { continue };
        // The outputs of a run on several files also reveal the others.
        let is_on_input_alone =
            |run: &RunRecord| run.inputs.len() == 1 && run.options.input_folder.is_none() && run.options.to.is_none();
        for output in txn.get_record::<Runs>(&run)?.filter(is_on_input_alone).into_iter().flat_map(|run| run.outputs) {
            if let Some(record) = txn.get_record::<Materials>(&output.material)?.filter(is_beside) {
                outputs.insert(output.material, record);
            }
        }
    }
    Ok(outputs)
}
