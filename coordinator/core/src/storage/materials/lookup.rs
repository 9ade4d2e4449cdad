//! Loads the material that a command names, or rejects the command.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    encoding::stored_records::StateError,
    records::{
        materials::{MaterialRecord, Materials},
        space_files::FilesByKey,
    },
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, MaterialId};

impl MaterialRecord {
    pub(crate) fn is_under_its_key(&self, view: &dyn StateReader, id: &MaterialId) -> Result<bool, StateError> {
        let Some(location) = self.spec.terms.space.clone().zip(self.spec.terms.key.clone()) else { return Ok(false) };
        Ok(view.get_record::<FilesByKey>(&location)?.as_ref() == Some(id))
    }
}

/// Loads a material, or rejects the command if it is missing or deleted.
pub(crate) fn require_material(
    txn: &StateTransaction<'_>,
    material: &MaterialId,
) -> Result<MaterialRecord, ApplyError> {
    match txn.get_record::<Materials>(material)? {
        Some(record) if record.is_deleted() => reject(Code::Gone, format!("material {material} was deleted")),
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no material {material}")),
    }
}

/// Like [`require_material`], but also one that the trash keeps, whose copies are looked after like any others.
pub(crate) fn require_stored(txn: &StateTransaction<'_>, material: &MaterialId) -> Result<MaterialRecord, ApplyError> {
    match txn.get_record::<Materials>(material)? {
        Some(record) if !record.is_deleted_for_good() => Ok(record),
        _ => require_material(txn, material),
    }
}
