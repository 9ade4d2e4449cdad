//! Finds what else the cluster has of the patients of an erasure.

use super::scope::Scope;
use crate::{
    data::{
        encoding::stored_records::{StateError, Table as _, decode_record},
        records::{attributes::EarlierValues, deletions::KeptCases, intake::Announcements, materials::Materials},
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::search::patients::{id_of_series, mark_of},
};
use memchr::memmem::Finder;
use microtome_proto::{CaseId, MaterialId};
use std::collections::{BTreeMap, BTreeSet};

/// A shorter id is also the value of ordinary attributes, such as an age.
const ID_LEN_MIN: usize = 4;

pub(super) struct Patients {
    /// The patient's id of each announced case, also in the trash.
    announced: BTreeMap<CaseId, String>,
    erased: BTreeSet<String>,
}

impl Patients {
    pub(super) fn of(view: &dyn StateReader, scope: &Scope) -> Result<Self, StateError> {
        let mut announced = BTreeMap::new();
        for entry in view.scan_records::<Announcements>(&[], None) {
            let (case, announcement) = entry?;
            announced.extend(announcement.patient_id.map(|id| (case, id)));
        }
        for entry in view.scan_records::<KeptCases>(&[], None) {
            let (case, kept) = entry?;
            announced.extend(kept.announcement.and_then(|announcement| announcement.patient_id).map(|id| (case, id)));
        }
        let mut erased: BTreeSet<_> = scope.cases.keys().filter_map(|case| announced.get(case).cloned()).collect();
        erased.extend(scope.records().filter_map(|(_, file)| id_of_series(file.dicom.as_ref()?).map(str::to_owned)));
        Ok(Self { announced, erased })
    }

    pub(super) fn other_cases(&self, scope: &Scope) -> BTreeSet<CaseId> {
        let marks: BTreeSet<_> = self.erased.iter().filter_map(|id| mark_of(id)).collect();
        let theirs = self.announced.iter().filter(|(_, id)| mark_of(id).is_some_and(|mark| marks.contains(&mark)));
        theirs.map(|(case, _)| case.clone()).filter(|case| !scope.cases.contains_key(case)).collect()
    }

    /// A row that was given to the wrong slide stays there for the undo of its correction.
    pub(super) fn files_that_had_their_id(
        &self,
        view: &dyn StateReader,
        scope: &Scope,
    ) -> Result<BTreeSet<MaterialId>, StateError> {
        let mut found = BTreeSet::new();
        if self.erased.is_empty() {
            return Ok(found);
        }
        for entry in view.scan_records::<EarlierValues>(&[], None) {
            let (id, earlier) = entry?;
            let mut values = earlier.entries.values().flat_map(BTreeMap::values);
            if !scope.has(&id) && values.any(|value| value.len() >= ID_LEN_MIN && self.erased.contains(value)) {
                found.insert(id);
            }
        }
        Ok(found)
    }

    pub(super) fn files_with_their_id(
        &self,
        view: &dyn StateReader,
        scope: &Scope,
    ) -> Result<BTreeSet<MaterialId>, StateError> {
        let ids: BTreeSet<_> = self.erased.iter().filter(|id| id.len() >= ID_LEN_MIN).collect();
        let mut found = BTreeSet::new();
        if ids.is_empty() {
            return Ok(found);
        }
        // Looking at the stored text first is much faster than decoding each record.
        let finders: Vec<_> = ids.iter().map(|id| Finder::new(id.as_bytes())).collect();
        for stored in view.scan(&[Materials::TAG], None) {
            let (key, bytes) = stored?;
            if finders.iter().all(|finder| finder.find(&bytes).is_none()) {
                continue;
            }
            let file = decode_record::<Materials>(&key, &bytes)?;
            if !file.is_deleted_for_good() && file.spec.terms.metadata.values().any(|value| ids.contains(value)) {
                found.extend(Materials::decode(&key[1..]).filter(|id| !scope.has(id)));
            }
        }
        Ok(found)
    }
}
