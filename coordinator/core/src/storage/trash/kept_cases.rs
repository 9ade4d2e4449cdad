//! Reads what the trash keeps of cases.

use crate::data::{
    encoding::stored_records::StateError,
    records::{
        deletions::{KeptCases, KeptInPlace},
        spaces::CaseOrSpace,
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{CaseId, MaterialId, TeamId};
use std::collections::BTreeSet;

pub(crate) fn kept_files(view: &dyn StateReader, id: &CaseId) -> Result<Vec<MaterialId>, StateError> {
    view.scan_keys::<KeptInPlace>(&CaseOrSpace::Case(id.clone()).encode(), None).map(|key| Ok(key?.1)).collect()
}

/// Returns the deletions that have a case of this team, each with the case's number.
pub(crate) fn kept_of_team(view: &dyn StateReader, team: &TeamId) -> Result<BTreeSet<String>, StateError> {
    let mut found = BTreeSet::new();
    for entry in view.scan_records::<KeptCases>(&[], None) {
        let (_, kept) = entry?;
        if kept.case.team == *team {
            found.insert(format!("{} ({})", kept.deletion, kept.case.name));
        }
    }
    Ok(found)
}
