//! Upload deduplication: finds an existing material with the same content.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::{MaterialRecord, Materials},
            space_files::{FilesByKey, MaterialsByHash},
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Resource, Subject},
    safekeeping::retention::lifetime::Lifetime,
};
use microtome_proto::{MaterialId, Timestamp, material::StorageOptions};

/// Maximum number of materials with the same space and hash that are examined.
const CANDIDATES_MAX: usize = 64;

/// A file that is about to be uploaded.
#[derive(Debug)]
pub struct DedupQuery<'a> {
    /// Requested location and expiry.
    pub terms: &'a StorageOptions,
    /// Size in bytes.
    pub size: u64,
    pub blake3: &'a str,
    /// Target number of replicas.
    pub population: u32,
}

/// Finds a material with the same content and location, and at least the requested lifetime. The caller must own it or be
/// allowed to read it, and be allowed to raise its population if that is too low. It may have lost its bytes.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn find_duplicate(
    view: &dyn StateReader,
    caller: &Subject,
    query: &DedupQuery<'_>,
) -> Result<Option<MaterialId>, StateError> {
    // A precondition on the key can only be evaluated through the log.
    if query.terms.condition.is_some() {
        return Ok(None);
    }
    let prefix = key_encoding::texts(query.terms.space.as_deref().unwrap_or_default(), query.blake3);
    for entry in view.scan_keys::<MaterialsByHash>(&prefix, None).take(CANDIDATES_MAX) {
        let (_, _, id) = entry?;
        let Some(record) = view.get_record::<Materials>(&id)? else { continue };
        if satisfies(view, &id, &record, query)?
            && is_accessible(view, caller, &id, &record)?
            && (record.spec.population >= query.population
                || caller.may(view, Action::Change, Resource::Material(&id, &record))?)
        {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

fn satisfies(
    view: &dyn StateReader,
    id: &MaterialId,
    record: &MaterialRecord,
    query: &DedupQuery<'_>,
) -> Result<bool, StateError> {
    let (actual, requested) = (&record.spec.terms, query.terms);
    let outlives = |actual: Option<Timestamp>, requested: Option<Timestamp>| {
        actual.is_none_or(|actual| requested.is_some_and(|requested| actual >= requested))
    };
    let lifetime = Lifetime::of(view, record)?;
    let is_idle_longer =
        lifetime.idle_s.is_none_or(|actual| requested.idle_s.is_some_and(|requested| actual >= requested));
    if record.size != query.size
        || record.is_trashed() || record.is_set_aside()
// It would be deleted with its input.
|| (record.origin.is_some() && !record.is_published())
        || record.spec.lineage.completed_by.is_some()
        || (&actual.key, &actual.case) != (&requested.key, &requested.case)
        || !outlives(lifetime.expires_at, requested.expires_at)
        || !is_idle_longer
    {
        return Ok(false);
    }
    match (&actual.space, &actual.key) {
        // Exclude a material that has been overwritten.
        (Some(space), Some(key)) => {
            Ok(view.get_record::<FilesByKey>(&(space.clone(), key.clone()))?.as_ref() == Some(id))
        }
        _ => Ok(true),
    }
}

fn is_accessible(
    view: &dyn StateReader,
    caller: &Subject,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    let material = Resource::Material(id, record);
    Ok(caller.may(view, Action::Upload, material)? || caller.may(view, Action::Read, material)?)
}
