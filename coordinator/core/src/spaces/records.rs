//! Tables for spaces and their files.

use crate::{
    nodes::records::TotalsRecord,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
    },
};
use microtome_proto::{
    MaterialId, Timestamp,
    material::Owner,
    space::{PUBLIC, SpaceSettings, Visibility},
};
use serde::{Deserialize, Serialize};

/// Encodes an owner for use in a key. Unambiguous for any token subject.
pub fn owner_text(owner: &Owner) -> String {
    // JSON escapes zero bytes, which would terminate the key.
    serde_json::Value::from(vec![owner.space.as_str(), owner.name.as_str()]).to_string()
}

/// The settings of a space. One that is only named in tokens has the [`default_space`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SpaceRecord {
    #[serde(flatten)]
    pub settings: SpaceSettings,
    /// When it was first configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_at: Option<Timestamp>,
}

table!(
    /// Spaces by name, from their [first use](super::first_use) until they are removed.
    Spaces, b'P', String => SpaceRecord,
    |name| name.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Space,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes,
);
table!(
    /// Index: spaces by the former URLs of their files.
    FormerAddresses, b'v', String => String,
    |address| address.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    index_of: Spaces,
);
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

/// Returns a space's settings, or the defaults if it was never configured.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn space_or_default(view: &dyn StateReader, name: &str) -> Result<SpaceRecord, StateError> {
    let described = view.get_record::<Spaces>(&name.to_owned())?;
    Ok(described.unwrap_or_else(|| default_space(name)))
}

/// Returns the settings of a space that was never configured.
pub fn default_space(name: &str) -> SpaceRecord {
    let visibility = if name == PUBLIC { Visibility::Public } else { Visibility::Private };
    SpaceRecord { settings: SpaceSettings { visibility, ..SpaceSettings::default() }, created_at: None }
}
