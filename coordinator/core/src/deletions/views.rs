//! Lists deletions, and the part of one that a caller may undo.

use super::records::{DeletionRecord, Deletions, KeptCases, KeptFiles, KeptInPlace, KeptTotals};
use crate::{
    access::{Action, Place, Resource, Subject},
    accounts::{owners::subject_name, records::Cases},
    listing::pagination::{PresentError, filtered_page, page_within},
    materials::records::{MaterialRecord, Materials},
    search::patients::{mark_of, mark_of_announced},
    spaces::records::CaseOrSpace,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
};
use microtome_proto::{
    CaseId, Code, DeletionId, MaterialId, Problem,
    deletion::{Deletion, DeletionKind},
    page::{Page, PageQuery},
};

/// Number of places and of files that a deletion names.
const NAMED_MAX: usize = 3;
/// Number of files among which those are looked for.
const NAMES_SCANNED_MAX: usize = 30;
/// Number of files in one step.
const STEP: u32 = 500;

/// What the next step of undoing or purging a deletion takes.
#[derive(Debug, Default)]
pub struct Portion {
    pub case: Option<CaseId>,
    pub materials: Vec<MaterialId>,
    pub next_cursor: Option<String>,
}

/// Lists the deletions of which the caller may undo something. `name` is the subject of the caller's token.
pub fn list(
    view: &dyn StateReader,
    caller: &Subject,
    name: &str,
    query: &PageQuery,
) -> Result<Page<Deletion>, PresentError> {
    let mut items = Vec::new();
    let (_, next_cursor) = filtered_page::<Deletions>(view, &[], query, |id, record| {
        let Some(mut deletion) = present(view, caller, id, record)? else { return Ok(false) };
        // An upload has only its owner, and an administrator's token has none.
        deletion.is_own = record.by == name || record.by == caller.owner().map(|owner| owner.name).unwrap_or_default();
        items.push(deletion);
        Ok(true)
    })?;
    Ok(Page { items, next_cursor })
}

/// Leaves only the deleted cases that were announced for a patient.
pub fn of_patient(
    view: &dyn StateReader,
    deletions: Vec<Deletion>,
    patient: &str,
) -> Result<Vec<Deletion>, StateError> {
    let mut found = Vec::new();
    for deletion in deletions {
        if let Some(case) = &deletion.case
            && let Some(announced) = view.get_record::<KeptCases>(case)?.and_then(|kept| kept.announcement)
            && mark_of_announced(&announced).is_some_and(|mark| mark_of(patient) == Some(mark))
        {
            found.push(deletion);
        }
    }
    Ok(found)
}

fn present(
    view: &dyn StateReader,
    caller: &Subject,
    id: &DeletionId,
    record: &DeletionRecord,
) -> Result<Option<Deletion>, StateError> {
    let mut deletion = Deletion::new(id.clone(), record.kind, record.at, record.until);
    let case = own_case(view, caller, record)?;
    let has_case = case.is_some();
    if let Some((case, name)) = case {
        deletion.case = Some(case);
        deletion.places.push(name);
    }
    let prefix = key_encoding::numbered(id.as_str());
    for entry in view.scan_records::<KeptTotals>(&prefix, None) {
        let ((_, place), totals) = entry?;
        if !has_case && !may_undo_in(view, caller, record.kind, &place)? {
            continue;
        }
        deletion.files += totals.replicas;
        deletion.bytes += totals.bytes;
        if deletion.places.len() < NAMED_MAX
            && let Some(name) = name_of(view, place)?
            && !deletion.places.contains(&name)
        {
            deletion.places.push(name);
        }
    }
    if deletion.files == 0 && !has_case {
        return Ok(None);
    }
    for entry in view.scan_records::<KeptFiles>(&prefix, None).take(NAMES_SCANNED_MAX) {
        let (_, id) = entry?;
        let Some(file) = view.get_record::<Materials>(&id)? else { continue };
        if !has_case && !may_undo(view, caller, &id, &file)? {
            continue;
        }
        // The oldest files come first, and expire first.
        if let Some(end) = file.expiry() {
            deletion.until = deletion.until.min(end);
        }
        if deletion.names.len() < NAMED_MAX {
            deletion.names.push(file.spec.terms.key.unwrap_or(file.spec.name));
        }
    }
    deletion.by = subject_name(view, &record.by)?;
    Ok(Some(deletion))
}

fn name_of(view: &dyn StateReader, place: Place) -> Result<Option<String>, StateError> {
    match &place.case {
        Some(case) => Ok(view.get_record::<Cases>(case)?.map(|case| case.name)),
        None => Ok(place.space),
    }
}

/// Returns a deletion's case with its name, if the caller could have deleted it.
fn own_case(
    view: &dyn StateReader,
    caller: &Subject,
    record: &DeletionRecord,
) -> Result<Option<(CaseId, String)>, StateError> {
    let Some(id) = &record.case else { return Ok(None) };
    let Some(kept) = view.get_record::<KeptCases>(id)? else { return Ok(None) };
    if caller.sees_everything() || caller.may(view, Action::Manage, Resource::Team(&kept.case.team))? {
        return Ok(Some((id.clone(), kept.case.name)));
    }
    Ok(None)
}

/// Whoever could have deleted or overwritten a file may undo that.
fn may_undo_in(
    view: &dyn StateReader,
    caller: &Subject,
    kind: DeletionKind,
    place: &Place,
) -> Result<bool, StateError> {
    if kind == DeletionKind::Overwritten
        && let Some(space) = &place.space
        && caller.may(view, Action::Overwrite, Resource::Space(space))?
    {
        return Ok(true);
    }
    caller.may(view, Action::Delete, Resource::FilesIn(place))
}

fn may_undo(
    view: &dyn StateReader,
    caller: &Subject,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<bool, StateError> {
    if file.kept().is_some_and(|kept| kept.kind == DeletionKind::Overwritten) {
        return may_undo_in(view, caller, DeletionKind::Overwritten, &Place::of(file));
    }
    caller.may(view, Action::Delete, Resource::Material(id, file))
}

/// Returns the next files of a deletion that the caller may bring back, or with `for_good`, delete.
pub fn portion(
    view: &dyn StateReader,
    caller: &Subject,
    id: &DeletionId,
    cursor: Option<String>,
    for_good: bool,
) -> Result<Portion, PresentError> {
    let missing = || {
        let detail = format!("the trash has nothing of {id} that you may restore or delete");
        PresentError::Query(Box::new(Problem::new(Code::NotFound, detail)))
    };
    let is_first = cursor.is_none();
    let query = PageQuery { limit: Some(STEP), cursor };
    let (entries, next_cursor) = page_within::<KeptFiles>(view, &key_encoding::numbered(id.as_str()), &query)?;
    let Some(record) = view.get_record::<Deletions>(id)? else {
        return if is_first { Err(missing()) } else { Ok(Portion::default()) };
    };
    if is_first && present(view, caller, id, &record)?.is_none() {
        return Err(missing());
    }
    let case = own_case(view, caller, &record)?.map(|(case, _)| case);
    let mut materials = Vec::new();
    for (_, id) in entries {
        let Some(file) = view.get_record::<Materials>(&id)? else { continue };
        let is_allowed = match (&case, for_good) {
            (Some(_), _) => true,
            (None, true) => caller.may(view, Action::Delete, Resource::Material(&id, &file))?,
            (None, false) => may_undo(view, caller, &id, &file)?,
        };
        if is_allowed {
            materials.push(id);
        }
    }
    // A case returns before its files, and goes for good after them, because it gives the right to them.
    let is_turn_of_case = !for_good || next_cursor.is_none();
    Ok(Portion { case: case.filter(|_| is_turn_of_case), materials, next_cursor })
}

pub fn keeps_files_of(view: &dyn StateReader, place: &CaseOrSpace) -> Result<bool, StateError> {
    Ok(view.scan_keys::<KeptInPlace>(&place.encode(), None).next().transpose()?.is_some())
}
