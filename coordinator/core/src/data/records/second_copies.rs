//! Indexes of the uploads that lack their second copy.

use crate::materials::records::Materials;
use crate::{
    materials::records::MaterialRecord,
    replicas::records::ReplicaRecord,
    state::{index_updates::IndexEntries, key_encoding, reader::StateError, tables::table},
};
use microtome_proto::{MaterialId, material::ReplicaState};

table!(
    /// Index: the uploads for which the planner may have to act. Those that have arrived come first, because a sender waits.
    AwaitedCopies, 0xc0, (bool, MaterialId) => (),
    |key| [vec![u8::from(!key.0)], key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (mark, rest) = bytes.split_first()?;
        Some((*mark == 0, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
table!(
    /// Index: the files that were acknowledged with one copy, and still have no other.
    SingleCopies, 0xc1, MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);

impl MaterialRecord {
    /// Returns the replica that is taking the second copy of an upload.
    pub fn second_copy(&self) -> Option<&ReplicaRecord> {
        if !self.awaits_second_copy {
            return None;
        }
        self.replicas.iter().find(|replica| replica.state == ReplicaState::Copying)
    }
}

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
