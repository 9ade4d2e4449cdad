//! Ends an upload that cannot be resumed.

use crate::{
    changes::writing::material::discard,
    data::{
        commands::apply_error::ApplyError,
        records::materials::Materials,
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
};
use microtome_proto::{Generation, MaterialId, Timestamp};

/// Its sender is answered only after the state has the whole file, so nothing that was acknowledged is lost.
pub(crate) fn end(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    material: &MaterialId,
    generation: Generation,
) -> Result<(), ApplyError> {
    if let Some(file) = txn.get_record::<Materials>(material)?
        && file.blake3.is_none()
        && file.uploaded_to().is_some_and(|replica| replica.generation == generation)
    {
        discard(txn, at, material)?;
    }
    Ok(())
}
