//! Records that a material is needed now.

use super::material::store_material;
use crate::{
    data::{
        commands::apply_error::ApplyError,
        records::materials::{ArchiveRecord, ArchiveStage, MaterialRecord, Materials},
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{MaterialId, Timestamp};

/// Records that a material is needed now, which restores it or cancels archiving.
pub(crate) fn keep_on_nodes(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), ApplyError> {
    // Version 0.6.0 applies the submission of a run without this change.
    if meta(txn)?.protocol() < since::ARCHIVES {
        return Ok(());
    }
    let Some(before) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let archive = before.archive.clone().map(|copy| ArchiveRecord { stage: ArchiveStage::OnNodes, ..copy });
    store_material(txn, at, id, Some(&before), MaterialRecord { archive, accessed_at: Some(at), ..before.clone() })
}
