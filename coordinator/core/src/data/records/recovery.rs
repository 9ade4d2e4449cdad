//! What a restored cluster keeps for its review.

use crate::state::{key_encoding, tables::table};
use microtome_proto::MaterialId;

table!(
    /// The first materials whose copies had a newer description than the restored state, with the changes in words.
    ChangedSinceBackup, b'6', MaterialId => Vec<String>, |id| key_encoding::material(id),
    |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Nothing("it goes when the review ends"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER, erasure: Yes,
);
