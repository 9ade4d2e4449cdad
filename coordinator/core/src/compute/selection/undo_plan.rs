//! Finds the files of a selection whose last sheet can be undone.

use super::Selected;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::attributes::EarlierValues,
        state::reader::{SharedState, TableReader as _},
    },
    laboratory::{attributes::entries::shown_name, search::rows::SelectedFile},
};
use microtome_proto::{
    attributes::comparable,
    sheet::{OverwrittenColumn, UndoReport},
};
use std::collections::BTreeMap;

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
