//! Invariants of the listing index.

use crate::{
    apply::apply,
    data::{
        commands::command::{Command, Proposal},
        encoding::{
            key_encoding,
            stored_records::{Table as _, stored_key, stored_record},
        },
        records::{
            cases::Cases,
            cluster::{Meta, MetaRecord},
            listing::{InScope, ListScope, ScopesBuilt},
            materials::Materials,
        },
        state::{
            reader::{MemoryState, TableReader as _},
            since,
        },
    },
};
use microtome_proto::Timestamp;
use std::collections::BTreeMap;

/// Once complete, the index lists each material under its team or else its owner, and under its metadata, and has no
/// other material entries.
pub(super) fn check(view: &MemoryState) {
    let meta = view.get_record::<Meta>(&()).unwrap().unwrap_or_default();
    if meta.scopes_built != ScopesBuilt::Everything {
        return;
    }
    let mut expected = BTreeMap::new();
    for entry in view.scan_records::<Materials>(&[], None) {
        let (id, record) = entry.unwrap();
        if !record.is_partial() && !record.is_deleted() {
            for (key, value) in &record.spec.terms.metadata {
                let scope = ListScope::MaterialsWith(key, value).text();
                let entry = (scope, key_encoding::newest_first(record.sequence));
                if meta.protocol() < since::SELECTIONS || view.get_record::<InScope>(&entry).unwrap().is_some() {
                    expected.insert(entry, id.to_string());
                }
            }
        }
        let scope = match (&record.spec.terms.case, &record.spec.owner) {
            _ if record.is_partial() || record.was_removed() => continue,
            (Some(_), _) if record.is_deleted() => continue,
            (Some(case), _) => {
                ListScope::MaterialsOfTeam(&view.get_record::<Cases>(case).unwrap().unwrap().team).text()
            }
            (None, Some(owner)) => ListScope::MaterialsOf(owner).text(),
            (None, None) => continue,
        };
        expected.insert((scope, key_encoding::newest_first(record.sequence)), id.to_string());
    }
    let mut kept = entries(view);
    kept.retain(|(scope, _), _| scope.starts_with("materials "));
    assert_eq!(kept, expected);
    assert_eq!(entries(view), entries(&with_rebuilt_index(view, meta)), "a rebuilt index differs");
}

fn entries(view: &MemoryState) -> BTreeMap<(String, Vec<u8>), String> {
    view.scan_records::<InScope>(&[], None).map(Result::unwrap).collect()
}

/// Returns the state with its index rebuilt from scratch.
fn with_rebuilt_index(view: &MemoryState, meta: MetaRecord) -> MemoryState {
    let mut rebuilt = view.clone();
    rebuilt.retain(|key, _| key[0] != InScope::TAG);
    let key = stored_key::<Meta>(&());
    let record = stored_record::<Meta>(&key, &MetaRecord { scopes_built: ScopesBuilt::default(), ..meta }).unwrap();
    rebuilt.insert(key, record);
    while rebuilt.get_record::<Meta>(&()).unwrap().unwrap().scopes_built != ScopesBuilt::Everything {
        let command = Command::IndexScopes { records: 1_000 };
        let proposal = Proposal { at: Timestamp::from_millis(0), by: None, command };
        let changes = apply(&rebuilt, &proposal).unwrap().0;
        rebuilt.extend(changes.into_iter().map(|(key, record)| (key, record.unwrap())));
    }
    rebuilt
}
