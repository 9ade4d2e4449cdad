//! Creates and updates cases.

use super::numbers;
use crate::{
    data::{
        commands::{
            accounts::{CaseChanges, NewCase},
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cases::{CaseReaders, CaseRecord, Cases, CasesOfTeam, DeletedCases, MaterialsByCase},
            requests::{RequestRecord, Requests},
            spaces::CaseOrSpace,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::periods,
    people::accounts::preconditions::{self, check_text},
    storage::{
        cluster::id_allocation::next_counter,
        idempotency::{key_reused, previous_request},
    },
};
use microtome_proto::{
    CaseId, Code, Timestamp,
    account::{CaseState, PatchCaseStatus},
    limits::{DESCRIPTION_LEN_MAX, LIFE_S_MAX},
    worklist::CasePriority,
};

pub(crate) fn create(txn: &mut StateTransaction<'_>, at: Timestamp, params: &NewCase) -> ApplyResult {
    if let Some(earlier) = previous_request(txn, params.request.as_deref())? {
        let RequestRecord::Case(case) = earlier else { return key_reused() };
        let record = require_case(txn, &case)?;
        let is_same =
            (&record.team, &record.name, &record.created_by) == (&params.team, &params.name, &params.created_by);
        return if is_same { Ok(Outcome::Case { case }) } else { key_reused() };
    }
    preconditions::require_team(txn, &params.team)?;
    check_text("name", &params.name)?;
    check_description(&params.description)?;
    check_lifetime(params.expires_in_s)?;
    check_lifetime(params.idle_expires_in_s)?;
    let case = CaseId::from_counter(next_counter(txn, |meta| &mut meta.case_last)?);
    let record = CaseRecord {
        version: Default::default(),
        identity: params.identity.clone(),
        team: params.team.clone(),
        name: params.name.clone(),
        description: params.description.clone(),
        created_by: params.created_by.clone(),
        created_at: at,
        expires_in_s: params.expires_in_s,
        idle_expires_in_s: params.idle_expires_in_s,
        periods_set_at: Default::default(),
        request: params.request.clone(),
        deleted_at: None,
        state: CaseState::Open,
        assignee: None,
        expected_slides: None,
        is_complete: false,
        priority: CasePriority::Routine,
    };
    numbers::claim(txn, &case, Some(&record))?;
    txn.put::<Cases>(&case, &record)?;
    txn.put::<CasesOfTeam>(&(record.team, case.clone()), &())?;
    if let Some(request) = &params.request {
        txn.put::<Requests>(request, &RequestRecord::Case(case.clone()))?;
    }
    Ok(Outcome::Case { case })
}

/// Updates a case. A duration of 0 clears the setting.
pub(crate) fn update(txn: &mut StateTransaction<'_>, at: Timestamp, changes: &CaseChanges) -> ApplyResult {
    let CaseChanges { case, name, description, .. } = changes;
    let mut record = require_case(txn, case)?;
    if let Some(name) = name {
        check_text("name", name)?;
        name.clone_into(&mut record.name);
        numbers::claim(txn, case, Some(&record))?;
    }
    if let Some(description) = description {
        check_description(description)?;
        description.clone_into(&mut record.description);
    }
    let fields =
        [(changes.expires_in_s, &mut record.expires_in_s), (changes.idle_expires_in_s, &mut record.idle_expires_in_s)];
    for (seconds, field) in fields.into_iter().filter(|(seconds, _)| seconds.is_some()) {
        *field = seconds.filter(|seconds| *seconds > 0);
        check_lifetime(*field)?;
    }
    let place = CaseOrSpace::Case(case.clone());
    record.periods_set_at = periods::set_at(txn, at, &place, record.expires_in_s, record.idle_expires_in_s)?;
    txn.put::<Cases>(case, &record)?;
    Ok(Outcome::Case { case: case.clone() })
}

pub(crate) fn set_status(
    txn: &mut StateTransaction<'_>,
    case: &CaseId,
    reader: &str,
    patch: &PatchCaseStatus,
) -> ApplyResult {
    let record = require_case(txn, case)?;
    if let Some(state) = patch.state {
        txn.put::<Cases>(case, &CaseRecord { state, ..record })?;
    }
    let key = (case.clone(), reader.to_owned());
    match patch.read {
        Some(true) => txn.put::<CaseReaders>(&key, &())?,
        Some(false) => txn.remove::<CaseReaders>(&key),
        None => {}
    }
    Ok(Outcome::Done)
}

pub(crate) fn reopen(txn: &mut StateTransaction<'_>, case: &CaseId) -> Result<(), StateError> {
    if let Some(record) = txn.get_record::<Cases>(case)?.filter(|record| record.state == CaseState::Closed)
        && since::has_grants(txn)?
    {
        txn.put::<Cases>(case, &CaseRecord { state: CaseState::Open, ..record })?;
        mark_unread(txn, case)?;
    }
    Ok(())
}

/// Makes a case unread for everybody.
pub(crate) fn mark_unread(txn: &mut StateTransaction<'_>, case: &CaseId) -> Result<(), StateError> {
    let prefix = key_encoding::numbered(case.as_str());
    for key in txn.scan_keys::<CaseReaders>(&prefix, None).collect::<Result<Vec<_>, _>>()? {
        txn.remove::<CaseReaders>(&key);
    }
    Ok(())
}

/// Removes the record of a deleted case once it has no materials.
pub(crate) fn remove_case_if_empty(txn: &mut StateTransaction<'_>, case: &CaseId) -> Result<(), StateError> {
    if txn.get_record::<DeletedCases>(case)?.is_some()
        && txn.scan_keys::<MaterialsByCase>(&key_encoding::numbered(case.as_str()), None).next().transpose()?.is_none()
    {
        txn.remove::<Cases>(case);
        txn.remove::<DeletedCases>(case);
    }
    Ok(())
}

/// Rejects the command if it names a missing or deleted case.
pub(crate) fn check_case_exists(txn: &StateTransaction<'_>, case: Option<&CaseId>) -> Result<(), ApplyError> {
    case.map_or(Ok(()), |case| require_case(txn, case).map(|_| ()))
}

pub(crate) fn require_case(txn: &StateTransaction<'_>, case: &CaseId) -> Result<CaseRecord, ApplyError> {
    match txn.get_record::<Cases>(case)? {
        Some(record) if record.deleted_at.is_some() => reject(Code::Gone, format!("case {case} was deleted")),
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no case {case}")),
    }
}

fn check_description(text: &str) -> Result<(), ApplyError> {
    if text.len() > DESCRIPTION_LEN_MAX {
        reject(Code::BadRequest, format!("a description must not exceed {DESCRIPTION_LEN_MAX} bytes"))
    } else {
        Ok(())
    }
}

fn check_lifetime(seconds: Option<u64>) -> Result<(), ApplyError> {
    match seconds {
        Some(seconds) if !(1..=LIFE_S_MAX).contains(&seconds) => reject(
            Code::BadRequest,
            format!("a lifetime of {seconds} s is out of range: it must be 1 to {LIFE_S_MAX} seconds"),
        ),
        _ => Ok(()),
    }
}
