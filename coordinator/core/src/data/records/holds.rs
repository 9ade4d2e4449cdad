//! Tables for the holds of cases and spaces.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::{
        materials::{
            Materials,
            holds::{HoldRecord, Reached},
        },
        spaces::CaseOrSpace,
    },
};
use microtome_proto::MaterialId;

table!(
    /// The holds of cases and spaces.
    PlaceHolds, 0xb0, CaseOrSpace => HoldRecord,
    |place| place.encode(), |bytes| key_encoding::exact(CaseOrSpace::take(bytes)),
    deleted_with: Nothing("a held place cannot be deleted"), events: READ_ON_DEMAND, search: NOT_SEARCHED,
    recovery: No("it returns with the claim of any of its files"), second_site: Yes,
    erasure: No("what is held is not erased"),
);

table!(
    /// Places whose changed hold has yet to reach all their files.
    SpreadingHolds, 0xb1, CaseOrSpace => Reached,
    |place| place.encode(), |bytes| key_encoding::exact(CaseOrSpace::take(bytes)),
    deleted_with: Nothing("it goes when all files are reached"), events: READ_ON_DEMAND, search: NOT_SEARCHED,
    recovery: No("a hold that returns spreads again"), second_site: No("a hold that arrives spreads after a take-over"),
    erasure: NO_PATIENT_DATA,
);

table!(
    /// Index: files by the places whose claims they carry.
    ClaimedFiles, 0xb2, (CaseOrSpace, MaterialId) => (),
    |key| [key.0.encode(), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (place, rest) = CaseOrSpace::take(bytes)?;
        Some((place, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
