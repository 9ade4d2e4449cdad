//! Asks for the hash of a file in a source, on which people have begun to work.

use crate::{
    changes::writing::material::store_material,
    data::{
        commands::apply_error::ApplyError,
        records::materials::Materials,
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{MaterialId, Timestamp};

/// Has an unverified file of a source sampled and hashed next.
pub(crate) fn want(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), ApplyError> {
    let Some(before) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let mut after = before.clone();
    if let Some(file) = &mut after.source
        && file.verified_at.is_none()
        && !file.is_wanted
        && meta(txn)?.protocol() >= since::FINDINGS
    {
        file.is_wanted = true;
        store_material(txn, at, id, Some(&before), after)?;
    }
    Ok(())
}
