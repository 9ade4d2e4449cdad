//! Indexes and totals of the files in spaces.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::materials::{Materials, replicas::TotalsRecord},
};
use microtome_proto::MaterialId;

table!(
    /// Totals by space, configured or not, excluding deleted materials.
    SpaceTotals, b'p', String => TotalsRecord,
    |name| name.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    index_of: Materials,
);

table!(
    /// Totals by space and owner.
    OwnerTotals, b'W', (String, String) => TotalsRecord,
    |key| key_encoding::texts(&key.0, &key.1), |bytes| key_encoding::take_texts(bytes),
    index_of: Materials,
);

table!(
    /// Index: the materials in a space, the newest first.
    MaterialsBySpace, b'I', (String, u64) => MaterialId,
    |key| [key_encoding::text(&key.0), key_encoding::newest_first(key.1)].concat(),
    |bytes| {
        let (space, rest) = key_encoding::take_text(bytes)?;
        Some((space, key_encoding::decode_newest_first(rest)?))
    },
    index_of: Materials,
);

table!(
    /// The current material for each space and key.
    FilesByKey, b'K', (String, String) => MaterialId, |key| key_encoding::texts(&key.0, &key.1), |bytes| key_encoding::take_texts(bytes),
    index_of: Materials,
);

table!(
    /// Index for deduplication: verified materials by space (empty for none) and hash.
    MaterialsByHash, b'H', (String, String, MaterialId) => (),
    |key| [key_encoding::texts(&key.0, &key.1), key_encoding::material(&key.2)].concat(),
    |bytes| {
        let (space, rest) = key_encoding::take_text(bytes)?;
        let (hash, rest) = key_encoding::take_text(rest)?;
        Some((space, hash, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
