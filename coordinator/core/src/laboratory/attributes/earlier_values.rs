//! Keeps what a sheet has replaced, and brings it back.

use super::{
    apply::store,
    entries::{Metadata, is_attached, shown_name},
    records::{EarlierRecord, EarlierValues},
};
use crate::{
    apply_error::ApplyResult,
    command::Actor,
    materials::write_record::require_complete,
    outcome::Outcome,
    selection::{Selected, rows::SelectedFile},
    state::{
        reader::{SharedState, StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    MaterialId, Timestamp,
    attributes::comparable,
    sheet::{OverwrittenColumn, UndoReport},
};
use std::collections::BTreeMap;

/// Notes that these attributes have changed: by a sheet, or else by hand, which no undo may reverse.
pub(super) fn remember(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: &Metadata,
    names: &[&str],
    sheet: Option<Timestamp>,
) -> Result<(), StateError> {
    let forms = names.iter().map(|name| comparable(name));
    let Some(sheet) = sheet else {
        let Some(mut record) = txn.get_record::<EarlierValues>(id)? else { return Ok(()) };
        for form in forms {
            record.set_since += u64::from(record.entries.remove(&form).is_some());
        }
        return txn.put::<EarlierValues>(id, &record);
    };
    let mut entries: BTreeMap<_, _> = forms.map(|form| (form, Metadata::new())).collect();
    for (name, value) in before {
        if let Some(earlier) = entries.get_mut(&comparable(name)) {
            earlier.insert(name.clone(), value.clone());
        }
    }
    txn.put::<EarlierValues>(id, &EarlierRecord { sheet, entries, set_since: 0 })
}

pub(crate) fn forget(txn: &mut StateTransaction<'_>, id: &MaterialId) -> Result<(), StateError> {
    if txn.get_record::<EarlierValues>(id)?.is_some() {
        txn.remove::<EarlierValues>(id);
    }
    Ok(())
}

/// Skips the files that another sheet has changed since.
pub(crate) fn apply(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Option<&Actor>,
    sheet: Timestamp,
    materials: &[MaterialId],
) -> ApplyResult {
    for id in materials {
        let Some(earlier) = txn.get_record::<EarlierValues>(id)?.filter(|it| it.sheet == sheet) else { continue };
        txn.remove::<EarlierValues>(id);
        let before = require_complete(txn, id)?;
        let mut metadata = before.spec.terms.metadata.clone();
        metadata.retain(|name, _| !is_attached(name) || !earlier.entries.contains_key(&comparable(name)));
        for (name, value) in earlier.entries.values().flatten() {
            // What its sender has stated since is newer.
            metadata.entry(name.clone()).or_insert_with(|| value.clone());
        }
        if metadata != before.spec.terms.metadata {
            store(txn, at, by, id, &before, metadata, earlier.entries.keys().map(String::as_str).collect())?;
        }
    }
    Ok(Outcome::Done)
}

/// What undoing a sheet would do.
pub struct UndoPlan {
    pub report: UndoReport,
    pub files: Vec<SelectedFile>,
}

impl UndoPlan {
    /// Finds the last sheet in the places of the `chosen` files. `all` and `trashed` have all that the caller reads there.
    pub fn of(
        chosen: &Selected,
        all: &Selected,
        trashed: &Selected,
        state: &impl SharedState,
    ) -> Result<Option<Self>, StateError> {
        let Some(sheet) = chosen.files.iter().filter_map(SelectedFile::last_sheet).max() else { return Ok(None) };
        let mut plan = Self { report: UndoReport::default(), files: Vec::new() };
        let mut columns = BTreeMap::<String, OverwrittenColumn>::new();
        let mut set_since = 0;
        let files = all.files.iter().chain(&trashed.files);
        for file in files.filter(|file| file.rights.sees_all_attributes() && file.last_sheet() == Some(sheet)) {
            let earlier = state.briefly(|view| view.get_record::<EarlierValues>(&file.id))?;
            let Some(earlier) = earlier.filter(|it| it.sheet == sheet) else { continue };
            set_since += earlier.set_since;
            plan.files.push(file.clone());
            let present: BTreeMap<_, _> =
                file.attributes().into_iter().map(|cell| (comparable(cell.0), cell)).collect();
            for (form, entries) in &earlier.entries {
                let returning = entries.iter().next().map(|(name, value)| (shown_name(name), value.as_str()));
                let leaving = present.get(form).copied();
                let Some((name, _)) = leaving.or(returning) else { continue };
                let column = columns.entry(form.clone()).or_default();
                name.clone_into(&mut column.name);
                column.add(&file.path, leaving.unwrap_or_default().1, returning.unwrap_or_default().1);
            }
        }
        if plan.files.is_empty() {
            return Ok(None);
        }
        plan.report.attached_at = sheet;
        plan.report.files = plan.files.len() as u64;
        plan.report.overwritten = columns.into_values().collect();
        if set_since > 0 {
            plan.report.notes.push(format!("values that were set after the sheet, and stay: {set_since}"));
        }
        Ok(Some(plan))
    }
}
