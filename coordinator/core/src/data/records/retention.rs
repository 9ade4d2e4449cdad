//! Indexes of when files end: by their own records, and by the periods of their places.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::{materials::Materials, spaces::CaseOrSpace},
};
use microtome_proto::{MaterialId, Timestamp};

table!(
    /// Index: materials by their [own expiry](crate::data::records::materials::MaterialRecord::expiry).
    MaterialsByExpiry, b'E', (Timestamp, MaterialId) => (),
    |key| [key_encoding::time(key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (at, rest) = key_encoding::take_time(bytes)?;
        Some((at, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);

table!(
    /// Index: the files that a period of their place will end, by that time.
    ExpiringWithPlace, 0xa9, (Timestamp, MaterialId) => (),
    |key| [key_encoding::time(key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (at, rest) = key_encoding::take_time(bytes)?;
        Some((at, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);

table!(
    /// Index: the time under which [`ExpiringWithPlace`] has a file. Its record alone does not tell.
    EndsWithPlace, 0xaa, MaterialId => Timestamp, |id| key_encoding::material(id),
    |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);

table!(
    /// Places whose periods have changed, each with the last of its files that has been indexed again.
    ChangedPeriods, 0xab, CaseOrSpace => Option<u64>, |place| place.encode(),
    |bytes| key_encoding::exact(CaseOrSpace::take(bytes)),
    deleted_with: Nothing("it goes when its work is done"),
    events: NOT_SHOWN,
    search: NOT_SEARCHED,
    recovery: MADE_ANEW,
    second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
