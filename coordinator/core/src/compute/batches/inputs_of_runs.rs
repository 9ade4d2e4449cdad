//! The files on which a batch has started runs.

use super::records::RunsByBatch;
use crate::{
    runs::records::Runs,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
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
