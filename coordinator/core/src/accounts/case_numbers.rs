//! Keeps the numbers of a team's cases apart. Equal ones from before protocol 8 stay.

use super::records::{CaseRecord, Cases};
use crate::{
    apply_error::{ApplyError, reject},
    cluster::records::has_grants,
    search::word_matching::case_key,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{CaseId, Code, TeamId};

table!(
    /// Index: cases by [`number_in_team`], deleted ones left out.
    CasesByNumber, b'@', (String, CaseId) => (),
    |key| key_encoding::texts(&key.0, key.1.as_str()),
    |bytes| key_encoding::take_texts(bytes).and_then(|(number, id)| Some((number, id.parse().ok()?))),
    index_of: Cases,
);

pub(crate) fn number_in_team(case: &CaseRecord) -> String {
    format!("{} {}", case.team, case_key(&case.name))
}

/// Several only if they are from before protocol 8.
pub(crate) fn cases_with_number(
    view: &dyn StateReader,
    team: &TeamId,
    number: &str,
) -> Result<Vec<CaseId>, StateError> {
    view.scan_keys::<CasesByNumber>(&key_encoding::text(&format!("{team} {}", case_key(number))), None)
        .map(|key| Ok(key?.1))
        .collect()
}

pub fn case_with_number(view: &dyn StateReader, team: &TeamId, number: &str) -> Result<Option<CaseId>, StateError> {
    Ok(cases_with_number(view, team, number)?.pop())
}

/// Call this before the case is written. `None` deletes it.
pub(super) fn claim(txn: &mut StateTransaction<'_>, id: &CaseId, case: Option<&CaseRecord>) -> Result<(), ApplyError> {
    let (old, new) = (txn.get_record::<Cases>(id)?.as_ref().map(number_in_team), case.map(number_in_team));
    if old == new || !has_grants(txn)? {
        return Ok(());
    }
    if let Some(old) = old {
        txn.remove::<CasesByNumber>(&(old, id.clone()));
    }
    let Some(new) = new else { return Ok(()) };
    if let Some((_, other)) = txn.scan_keys::<CasesByNumber>(&key_encoding::text(&new), None).next().transpose()? {
        let name = txn.get_record::<Cases>(&other)?.map(|case| case.name).unwrap_or_default();
        return reject(Code::Conflict, format!("the team has a case {name} already: use that one, or another number"));
    }
    Ok(txn.put::<CasesByNumber>(&(new, id.clone()), &())?)
}

pub(crate) fn index_all(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    let cases = txn
        .scan_records::<Cases>(&[], None)
        .map(|entry| entry.map(|(id, case)| case.deleted_at.is_none().then(|| (number_in_team(&case), id))));
    cases.collect::<Result<Vec<_>, _>>()?.iter().flatten().try_for_each(|key| txn.put::<CasesByNumber>(key, &()))
}
