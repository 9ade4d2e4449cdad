//! The table of replications.

use crate::{
    accounts::records::Cases,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
    },
    worklist::records::Topic,
};
use microtome_proto::{
    copies::Tie,
    material::StorageOptions,
    site::{Site, SiteScope},
};

table!(
    /// Replications by [`scope_key`] and id.
    Sites, b'7', (String, String) => Site,
    |key| key_encoding::texts(&key.0, &key.1),
    |bytes| key_encoding::take_texts(bytes),
    deleted_with: Nothing("it is removed on request"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

pub fn scope_key(scope: &SiteScope) -> String {
    match scope {
        SiteScope::Space(name) => format!("space:{name}"),
        SiteScope::Team(id) => format!("team:{id}"),
    }
}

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

table!(
    /// The counterparts of a case or file at the sites that a space or team is replicated to or from.
    Ties, 0x91, Topic => Vec<Tie>,
    |topic| topic.prefix(), |bytes| Topic::parse(&key_encoding::exact(key_encoding::take_text(bytes))?),
    deleted_with: MaterialOrCase, events: NOT_SHOWN, search: NOT_SEARCHED,
    recovery: No("the next round finds counterparts by their identities"), second_site: Yes, erasure: Yes,
);
