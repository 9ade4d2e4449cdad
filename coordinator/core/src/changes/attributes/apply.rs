//! The command that sets attributes, and its preview.

use crate::{
    changes::{wanted_hashes, writing::material::store_material},
    compute::{finished_files::require_complete, runs::pixel_sizes::name_of_size, schedules::triggers::file_changed},
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            attributes::AttributeRows,
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{actor::Actor, attributes::Metadata, materials::MaterialRecord},
        state::{reader::StateReader, transaction::StateTransaction},
    },
    laboratory::attributes::{earlier_values, entries},
    people::access::{
        self,
        question::{Action, Resource},
        subject::Subject,
    },
    safekeeping::audit::{
        events::AuditEvent,
        log::{append, automatic},
    },
};
use microtome_proto::{Code, MaterialId, Timestamp, attributes::AttributeChanges, calibration::corrected_pixel_size};

/// Names in one entry of the audit log.
const AUDITED_NAMES_MAX: usize = 10;

pub(crate) fn set(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Option<&Actor>,
    table: &AttributeRows,
) -> ApplyResult {
    for (id, values) in &table.rows {
        let before = require_complete(txn, id)?;
        let mut metadata = before.spec.terms.metadata.clone();
        let names = entries::set(&mut metadata, &table.names, values).names;
        if !names.is_empty() {
            earlier_values::remember(txn, id, &before.spec.terms.metadata, &names, table.sheet)?;
            store(txn, at, by, id, &before, metadata, names)?;
            // A sheet would put a whole source ahead of the slide for which somebody waits.
            if table.sheet.is_none() && before.source.is_some() {
                wanted_hashes::want(txn, at, id)?;
            }
        }
    }
    Ok(Outcome::Done)
}

/// Gives a file other metadata, in which the entries of these names differ.
pub(super) fn store(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Option<&Actor>,
    id: &MaterialId,
    before: &MaterialRecord,
    metadata: Metadata,
    mut names: Vec<&str>,
) -> Result<(), ApplyError> {
    if let Err(reason) = entries::check_size(&metadata) {
        return reject(Code::BadRequest, format!("{id}: {reason}"));
    }
    let sizes = [&before.spec.terms.metadata, &metadata].map(corrected_pixel_size);
    let mut after = before.clone();
    after.spec.terms.metadata = metadata;
    store_material(txn, at, id, Some(before), after)?;
    file_changed(txn, at, before)?;
    let others = names.split_off(names.len().min(AUDITED_NAMES_MAX)).len();
    let mut detail = names.join(", ");
    if others > 0 {
        detail += &format!(" and {others} more");
    }
    // Unlike other values, these say nothing about a patient.
    if sizes[0] != sizes[1] {
        detail += &format!("; pixel size from {} to {}", name_of_size(sizes[0]), name_of_size(sizes[1]));
    }
    append(txn, at, by.cloned().unwrap_or_else(automatic), AuditEvent::new("set_attributes", id).with(detail))?;
    Ok(())
}

/// Counts what the values would do to a file. Returns whether there is something to write.
pub fn preview(
    view: &dyn StateReader,
    caller: &Subject,
    id: &MaterialId,
    names: &[String],
    values: &[String],
    counts: &mut AttributeChanges,
) -> Result<bool, StateError> {
    let mut record = match changeable(view, caller, id) {
        Ok(record) => record,
        Err(ApplyError::State(error)) => return Err(error),
        Err(ApplyError::Rejected(_, reason)) => {
            counts.refused.add(reason);
            return Ok(false);
        }
    };
    let changed = entries::set(&mut record.spec.terms.metadata, names, values);
    if changed.names.is_empty() {
        counts.unchanged += 1;
        return Ok(false);
    }
    if let Err(reason) = entries::check_size(&record.spec.terms.metadata) {
        counts.refused.add(format!("{} ({id}): with these values, its {reason}", record.spec.name));
        return Ok(false);
    }
    if let Err(reason) = entries::check_values(&record.spec.terms.metadata) {
        counts.refused.add(format!("{} ({id}): {reason}", record.spec.name));
        return Ok(false);
    }
    counts.changed += 1;
    counts.replaced_values += changed.replaced;
    counts.removed_values += changed.removed;
    Ok(true)
}

fn changeable(view: &dyn StateReader, caller: &Subject, id: &MaterialId) -> Result<MaterialRecord, ApplyError> {
    let record = require_complete(&StateTransaction::new(view), id)?;
    // "Unchanged" would tell a value to somebody who may not read it.
    for action in [Action::Change, Action::ReadAttributes] {
        if let Err(refusal) = access::decide(view, caller, action, Resource::Material(id, &record))? {
            return reject(refusal.code, refusal.reason);
        }
    }
    Ok(record)
}
