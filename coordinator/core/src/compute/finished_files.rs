//! Loads a file that no upload, run or pipeline is still working on.

use crate::{
    data::{
        commands::apply_error::{ApplyError, reject},
        records::{materials::MaterialRecord, runs::Runs},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::materials::lookup::require_material,
};
use microtome_proto::{Code, MaterialId};

/// Loads a complete material that no pipeline, run or concatenation manages.
pub(crate) fn require_complete(txn: &StateTransaction<'_>, id: &MaterialId) -> Result<MaterialRecord, ApplyError> {
    let record = require_material(txn, id)?;
    if record.is_partial() {
        return reject(Code::NotFound, format!("there is no material {id}"));
    }
    if let Some(pipeline) = &record.package_of {
        return reject(Code::Conflict, format!("{id} is the package of pipeline {pipeline}"));
    }
    if let Some(origin) = &record.origin
        && txn.get_record::<Runs>(&origin.run)?.is_some_and(|run| run.ended_at.is_none())
    {
        return reject(Code::Conflict, format!("{id} is an output of {}: wait until that run has ended", origin.run));
    }
    if !record.is_complete() {
        return reject(Code::Conflict, format!("{id} is still being uploaded: wait, or delete the upload"));
    }
    Ok(record)
}
