//! Moves materials between cases.
//!
//! That releases the idempotency key, because the file is no longer what that request has asked for.

use crate::{
    changes::{
        departures::{Mover, depart},
        old_data::moved_outputs::outputs_beside,
        writing::material::store_material,
    },
    compute::finished_files::require_complete,
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        records::materials::MaterialRecord,
        state::{since, transaction::StateTransaction},
    },
    laboratory::cases::apply::check_case_exists,
    storage::spaces::keys::release_key,
};
use microtome_proto::{CaseId, MaterialId, Timestamp, material::StorageOptions};
use std::collections::BTreeMap;

/// Moves a material out of its case or space. Its results move too, so that deleting the former case does not delete
/// them. Moving a result publishes it.
pub(crate) fn move_to_case(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    case: Option<&CaseId>,
    mover: Mover,
) -> ApplyResult {
    let record = require_complete(txn, id)?;
    check_case_exists(txn, case)?;
    if record.spec.terms.case.as_ref() == case {
        return Ok(Outcome::Done);
    }
    let (outputs, detached) = if since::has_grants(txn)? {
        (BTreeMap::new(), record.origin.is_some())
    } else {
        (outputs_beside(txn, id, &record.spec.terms)?, false)
    };
    for (id, before) in outputs.into_iter().chain([(id.clone(), record)]) {
        release_key(txn, &id, &before)?;
        let terms = StorageOptions {
            case: case.cloned(),
            space: None,
            key: None,
            condition: None,
            ..before.spec.terms.clone()
        };
        let mut after = MaterialRecord { detached, request: None, ..before.clone() };
        depart(txn, &id, &mut after, mover)?;
        after.spec.terms = terms;
        store_material(txn, at, &id, Some(&before), after)?;
    }
    Ok(Outcome::Done)
}
