//! Reads the registered replications.

use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{
        cases::Cases,
        second_sites::{Sites, scope_key},
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{
    material::StorageOptions,
    site::{Site, SiteScope},
};

pub fn all_sites<V: StateReader + ?Sized>(view: &V) -> Result<Vec<Site>, StateError> {
    view.scan_records::<Sites>(&[], None).map(|entry| Ok(entry?.1)).collect()
}

/// Returns for how many seconds a place keeps deleted and overwritten files, if it is the target of a replication.
pub(crate) fn keep_s<V: StateReader + ?Sized>(view: &V, place: &StorageOptions) -> Result<Option<u64>, StateError> {
    let scope = match &place.case {
        Some(case) => view.get_record::<Cases>(case)?.map(|case| SiteScope::Team(case.team)),
        None => place.space.clone().map(SiteScope::Space),
    };
    let Some(scope) = scope else { return Ok(None) };
    view.scan_records::<Sites>(&key_encoding::text(&scope_key(&scope)), None).try_fold(None, |longest, entry| {
        let settings = entry?.1.settings;
        Ok(longest.max(settings.link.is_target.then_some(settings.keep_s)))
    })
}
