//! Stores a file again whose claims have changed.

use crate::{
    changes::writing::material::store_material_alone,
    data::{
        commands::apply_error::ApplyError,
        records::materials::Materials,
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    safekeeping::holds::claims::{inherit, update},
};
use microtome_proto::{MaterialId, Timestamp};

/// Brings a stored file's claims in step with the holds of their places, and of its own.
pub(crate) fn refresh(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), ApplyError> {
    let Some(before) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let mut after = before.clone();
    inherit(txn, &mut after, &before)?;
    update(txn, id, Some(&before), &mut after)?;
    if after == before {
        return Ok(());
    }
    store_material_alone(txn, at, id, Some(&before), after)
}
