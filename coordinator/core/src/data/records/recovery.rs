//! Tables for the descriptions that are to be written again, and for the review after a restore.

use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{CaseId, MaterialId, NodeId};

table!(
    /// The first materials whose copies had a newer description than the restored state, with the changes in words.
    ChangedSinceBackup, b'6', MaterialId => Vec<String>, |id| key_encoding::material(id),
    |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Nothing("it goes when the review ends"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER, erasure: Yes,
);

table!(
    /// Changed cases, each with the last of its files whose description has been renewed.
    CasesToDescribe, 0x8d, CaseId => Option<u64>,
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: Nothing("it goes when its work is done"), events: NOT_SHOWN, search: NOT_SEARCHED,
    recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER, erasure: NO_PATIENT_DATA,
);

table!(
    /// The replicas whose nodes have not confirmed the present description.
    OutdatedDescriptions, b'5', (NodeId, MaterialId) => (),
    |key| [key_encoding::node(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (node, rest) = key_encoding::take_node(bytes)?;
        Some((node, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    deleted_with: Material,
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
