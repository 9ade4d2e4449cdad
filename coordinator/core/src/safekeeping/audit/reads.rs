//! Entries for what a coordinator has given out, and for refused logins.
//!
//! An entry for a list or table has the places that it covers as its object, such as `case-1, space:lab`.

use super::{events::AuditEvent, log::append};
use crate::data::{
    commands::audit::Read,
    encoding::{key_encoding, stored_records::StateError},
    records::{batches::RunsByBatch, materials::Materials, runs::Runs},
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{BatchId, CaseId, MaterialId, Timestamp, material::StorageOptions};
use std::collections::BTreeSet;

pub const PLACE_SEPARATOR: &str = ", ";

pub const REFUSE_LOGIN: &str = "refuse_login";

pub(super) const SPACE_PREFIX: &str = "space:";

pub(crate) fn record(txn: &mut StateTransaction<'_>, at: Timestamp, reads: &[Read]) -> Result<(), StateError> {
    for read in reads {
        let event = AuditEvent::new(read.action.clone(), &read.object).with(&read.detail);
        append(txn, read.at.min(at), read.by.clone(), event)?;
    }
    Ok(())
}

/// Names the place of a file. One that is in no case or space stands for itself.
pub fn place(case: Option<&CaseId>, space: Option<&str>, file: &MaterialId) -> String {
    match (case, space) {
        (Some(case), _) => case.to_string(),
        (None, Some(space)) if !space.is_empty() => format!("{SPACE_PREFIX}{space}"),
        (None, _) => file.to_string(),
    }
}

pub fn place_of(file: &MaterialId, terms: &StorageOptions) -> String {
    place(terms.case.as_ref(), terms.space.as_deref(), file)
}

/// Returns the places of the files that a batch has analysed.
pub fn places_of_batch(view: &dyn StateReader, batch: &BatchId) -> Result<BTreeSet<String>, StateError> {
    let mut places = BTreeSet::new();
    for key in view.scan_keys::<RunsByBatch>(&key_encoding::numbered(batch.as_str()), None) {
        let Some(run) = view.get_record::<Runs>(&key?.1)? else { continue };
        for input in &run.inputs {
            places.extend(view.get_record::<Materials>(input)?.map(|file| place_of(input, &file.spec.terms)));
        }
    }
    Ok(places)
}
