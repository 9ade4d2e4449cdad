//! Deletes a case with its announcements, notes and hold.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::key_encoding,
        records::{
            cases::{Cases, CasesOfTeam, DeletedCases, MaterialsByCase},
            materials::Materials,
            requests::Requests,
            spaces::CaseOrSpace,
            worklist::Topic,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::{
        cases::{
            apply::{mark_unread, remove_case_if_empty, require_case},
            numbers,
        },
        intake::announcements,
        notes,
    },
    safekeeping::holds::places::end_with_place,
};
use microtome_proto::{CaseId, Code, Timestamp};

pub(crate) fn delete(txn: &mut StateTransaction<'_>, at: Timestamp, case: &CaseId) -> ApplyResult {
    let mut record = require_case(txn, case)?;
    end_with_place(txn, at, &CaseOrSpace::Case(case.clone()))?;
    for entry in txn.scan_records::<MaterialsByCase>(&key_encoding::numbered(case.as_str()), None) {
        if let Some(reason) = txn.get_record::<Materials>(&entry?.1)?.and_then(|material| material.hold_reason(at)) {
            return reject(Code::OnHold, format!("{case} cannot be deleted: {reason}"));
        }
    }
    record.deleted_at = Some(at);
    numbers::claim(txn, case, None)?;
    announcements::forget(txn, &record.team, case)?;
    notes::forget(txn, &Topic::Case(case.clone()))?;
    txn.remove::<CasesOfTeam>(&(record.team.clone(), case.clone()));
    if let Some(request) = record.request.take() {
        txn.remove::<Requests>(&request);
    }
    txn.put::<Cases>(case, &record)?;
    txn.put::<DeletedCases>(case, &())?;
    mark_unread(txn, case)?;
    remove_case_if_empty(txn, case)?;
    Ok(Outcome::Done)
}
