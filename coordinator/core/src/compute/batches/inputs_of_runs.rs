//! The files on which a batch has started runs.

use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{batches::RunsByBatch, runs::Runs},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{BatchId, MaterialId};
use std::collections::BTreeSet;

pub fn inputs_of_runs(view: &dyn StateReader, batch: &BatchId) -> Result<BTreeSet<MaterialId>, StateError> {
    let mut inputs = BTreeSet::new();
    for key in view.scan_keys::<RunsByBatch>(&key_encoding::numbered(batch.as_str()), None) {
        if let Some(run) = view.get_record::<Runs>(&key?.1)? {
            inputs.extend(run.inputs);
        }
    }
    Ok(inputs)
}
