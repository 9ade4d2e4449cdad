//! Adds an upload that lacks its second copy to its index.

use crate::data::{
    encoding::stored_records::StateError,
    records::{
        materials::MaterialRecord,
        second_copies::{AwaitedCopies, SingleCopies},
    },
    state::index_updates::IndexEntries,
};
use microtome_proto::MaterialId;

pub(crate) fn add_to_index(index: &mut IndexEntries, id: &MaterialId, file: &MaterialRecord) -> Result<(), StateError> {
    if file.is_deleted() {
        return Ok(());
    }
    let has_arrived = file.arrived_blake3().is_some();
    // A node can begin only when the size is known.
    let lacks_node = file.second_copy().is_none() && !file.lacks_size();
    if file.awaits_second_copy && (has_arrived || lacks_node) {
        index.add::<AwaitedCopies>(&(has_arrived, id.clone()), &())?;
    }
    if file.accepted_with_one_copy {
        index.add::<SingleCopies>(id, &())?;
    }
    Ok(())
}
