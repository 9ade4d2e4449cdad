//! Keeps the numbers of a team's cases apart. Those that an earlier version has let be equal stay.

use super::spelling::case_key;
use crate::data::{
    commands::apply_error::{ApplyError, reject},
    encoding::{key_encoding, stored_records::StateError},
    records::cases::{CaseRecord, Cases, CasesByNumber},
    state::{
        reader::{StateReader, TableReader as _},
        since,
        transaction::StateTransaction,
    },
};
use microtome_proto::{CaseId, Code, TeamId, case_number::number_key};

pub(crate) fn number_in_team(view: &dyn StateReader, team: &TeamId, number: &str) -> Result<String, StateError> {
    let key = if since::has_sure_intake(view)? { number_key(number) } else { case_key(number) };
    Ok(format!("{team} {key}"))
}

/// Several only if an earlier version has made them.
pub(crate) fn cases_with_number(
    view: &dyn StateReader,
    team: &TeamId,
    number: &str,
) -> Result<Vec<CaseId>, StateError> {
    view.scan_keys::<CasesByNumber>(&key_encoding::text(&number_in_team(view, team, number)?), None)
        .map(|key| Ok(key?.1))
        .collect()
}

/// Of several, it prefers the one that is spelt like `number`.
pub fn case_with_number(view: &dyn StateReader, team: &TeamId, number: &str) -> Result<Option<CaseId>, StateError> {
    let mut cases = cases_with_number(view, team, number)?;
    while cases.len() > 1
        && let Some(id) = cases.pop()
    {
        if view.get_record::<Cases>(&id)?.is_some_and(|case| case_key(&case.name) == case_key(number)) {
            return Ok(Some(id));
        }
    }
    Ok(cases.pop())
}

/// Call this before the case is written. `None` deletes it.
pub(crate) fn claim(txn: &mut StateTransaction<'_>, id: &CaseId, case: Option<&CaseRecord>) -> Result<(), ApplyError> {
    let key_of = |case: &CaseRecord| number_in_team(txn, &case.team, &case.name);
    let old = txn.get_record::<Cases>(id)?.as_ref().map(key_of).transpose()?;
    let new = case.map(key_of).transpose()?;
    if old == new || !since::has_grants(txn)? {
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
