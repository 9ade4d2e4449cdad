//! The index of the ends that files have in their own records.

use crate::materials::records::Materials;
use crate::state::{key_encoding, tables::table};
use microtome_proto::{MaterialId, Timestamp};

table!(
    /// Index: materials by their [own expiry](crate::materials::records::MaterialRecord::expiry).
    MaterialsByExpiry, b'E', (Timestamp, MaterialId) => (),
    |key| [key_encoding::time(key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (at, rest) = key_encoding::take_time(bytes)?;
        Some((at, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
