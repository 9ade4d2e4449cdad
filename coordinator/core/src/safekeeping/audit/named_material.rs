//! Reads only the names of a stored material. One command needs them three times, and the whole record takes far longer.

use crate::data::{
    encoding::stored_records::{StateError, decode_part, stored_key},
    records::materials::{Materials, spec::StoredPlace},
    state::reader::StateReader,
};
use microtome_proto::{MaterialId, material::Origin};
use serde::{Deserialize, de::IgnoredAny};

#[derive(Deserialize)]
pub(super) struct NamedMaterial {
    pub(super) sequence: u64,
    pub(super) name: String,
    #[serde(default)]
    pub(super) terms: StoredPlace,
    pub(super) origin: Option<Origin>,
    deleted_at: Option<IgnoredAny>,
}

impl NamedMaterial {
    pub(super) fn read(view: &dyn StateReader, id: &MaterialId) -> Result<Option<Self>, StateError> {
        let key = stored_key::<Materials>(id);
        let Some(bytes) = view.get(&key)? else { return Ok(None) };
        decode_part::<Materials, _>(&key, &bytes).map(Some)
    }

    pub(super) const fn is_deleted(&self) -> bool {
        self.deleted_at.is_some()
    }

    pub(super) fn path(&self) -> Option<String> {
        Some(format!("{}/{}", self.terms.space.as_ref()?, self.terms.key.as_ref().unwrap_or(&self.name)))
    }
}
