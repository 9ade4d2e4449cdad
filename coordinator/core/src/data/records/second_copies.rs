//! Indexes of the uploads that lack their second copy.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::materials::Materials,
};
use microtome_proto::MaterialId;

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
