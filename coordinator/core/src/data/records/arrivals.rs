//! The indexes that lead from a file's past to the file.

use crate::data::{
    encoding::{key_encoding, tables::table},
    records::materials::Materials,
};
use microtome_proto::MaterialId;

table!(
    /// Index: files that have left a space or case, by that place, their sender, their key or name, and their hash.
    Departures, 0x80, Vec<u8> => MaterialId, |key| key.clone(), |bytes| Some(bytes.to_vec()),
    index_of: Materials,
);

table!(
    /// Index: files by the ids of their repeats and predecessors.
    FormerIds, 0x81, MaterialId => MaterialId,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);

table!(
    /// Index: complete uploads that have yet to be compared with the one that they continue.
    UnsettledUploads, 0x82, MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);

table!(
    /// Index: slides of several files by their space and the own path of each part, with its path in the archive.
    SlideParts, 0x83, (String, String, MaterialId) => String,
    |key| [key_encoding::texts(&key.0, &key.1), key_encoding::material(&key.2)].concat(),
    |bytes| {
        let (space, rest) = key_encoding::take_text(bytes)?;
        let (path, rest) = key_encoding::take_text(rest)?;
        Some((space, path, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);

table!(
    /// Index: materials by the sequence number of their alias in shares, if that is not their own.
    InheritedAliases, 0x84, u64 => MaterialId,
    |sequence| key_encoding::newest_first(*sequence), |bytes| key_encoding::decode_newest_first(bytes),
    index_of: Materials,
);

table!(
    /// Index: materials by their identity, if they have it from an original or a predecessor.
    InheritedIdentities, 0x86, (String, MaterialId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (identity, rest) = key_encoding::take_text(bytes)?;
        Some((identity, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
