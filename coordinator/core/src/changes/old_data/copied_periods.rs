//! Before protocol 11, a place's periods were copied onto each file that arrived there.

use crate::{
    changes::writing::material::store_material,
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::StateError,
        records::cluster::Meta,
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::cases::apply::require_case,
    safekeeping::retention::place_periods::fill_in,
    storage::materials::lookup::require_material,
};
use microtome_proto::{CaseId, MaterialId, Timestamp, material::StorageOptions, protocol::ONE_TRASH};

/// Copies them onto a new upload during a rolling upgrade. It would otherwise never expire.
pub fn copy_until_upgraded(
    view: &dyn StateReader,
    at: Timestamp,
    terms: &mut StorageOptions,
) -> Result<(), StateError> {
    if view.get_record::<Meta>(&())?.unwrap_or_default().protocol() < ONE_TRASH {
        fill_in(view, at, terms)?;
    }
    Ok(())
}

/// Copies them onto a slide that intake has filed.
pub(crate) fn copy_from_case(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    case: &CaseId,
) -> Result<(), ApplyError> {
    let before = require_material(txn, id)?;
    let case = require_case(txn, case)?;
    let mut after = before.clone();
    after.spec.terms.expires_at = case.expires_in_s.map(|seconds| at.plus_millis(seconds * 1_000));
    after.spec.terms.idle_s = case.idle_expires_in_s;
    store_material(txn, at, id, Some(&before), after)
}
