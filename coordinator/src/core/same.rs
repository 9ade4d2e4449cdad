//! Upload deduplication: finds an existing material with the same content.

use super::{
    access::Principal,
    keys,
    tables::{ByHash, Keys, MaterialRecord, Materials},
    view::{Typed as _, View, ViewError},
};
use microtome_proto::{MaterialId, Timestamp, material::Terms};

/// Maximum number of materials with the same space and hash that are examined.
const LOOKS_MAX: usize = 64;

/// A file that is about to be uploaded.
#[derive(Debug)]
pub struct Sought<'a> {
    /// Requested location and expiry.
    pub terms: &'a Terms,
    /// Size in bytes.
    pub size: u64,
    pub blake3: &'a str,
    /// Target number of replicas.
    pub population: u32,
}

/// Finds a material with the same content and location, and at least the requested lifetime and population. The caller
/// must own it or be allowed to read it.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn same(view: &dyn View, asker: &Principal, sought: &Sought<'_>) -> Result<Option<MaterialId>, ViewError> {
    // A precondition on the key can only be evaluated through the log.
    if sought.terms.condition.is_some() {
        return Ok(None);
    }
    let place = keys::texts(sought.terms.space.as_deref().unwrap_or_default(), sought.blake3);
    for entry in view.scan_keys::<ByHash>(&place, None).take(LOOKS_MAX) {
        let (_, _, id) = entry?;
        let Some(record) = view.get_record::<Materials>(&id)? else { continue };
        if fits(view, &id, &record, sought)? && is_theirs(view, asker, &id, &record)? {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

fn fits(view: &dyn View, id: &MaterialId, record: &MaterialRecord, sought: &Sought<'_>) -> Result<bool, ViewError> {
    let (has, wants) = (&record.terms, sought.terms);
    let lives_on = |has: Option<Timestamp>, wants: Option<Timestamp>| {
        has.is_none_or(|has| wants.is_some_and(|wants| has >= wants))
    };
    let is_idle_longer = has.idle_s.is_none_or(|has| wants.idle_s.is_some_and(|wants| has >= wants));
    if record.size != sought.size
        || record.population < sought.population
        || record.verified().next().is_none()
        || (&has.key, &has.case) != (&wants.key, &wants.case)
        || !lives_on(has.expires_at, wants.expires_at)
        || !is_idle_longer
    {
        return Ok(false);
    }
    match (&has.space, &has.key) {
        // Exclude a material that has been overwritten.
        (Some(space), Some(key)) => Ok(view.get_record::<Keys>(&(space.clone(), key.clone()))?.as_ref() == Some(id)),
        _ => Ok(true),
    }
}

fn is_theirs(view: &dyn View, asker: &Principal, id: &MaterialId, record: &MaterialRecord) -> Result<bool, ViewError> {
    let is_own = record.owner.is_some() && record.owner == asker.owner();
    Ok(is_own || asker.rights_on(view, id, record)?.read)
}
