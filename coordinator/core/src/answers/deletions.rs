//! Lists deletions, and the part of one that a caller may undo.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cases::Cases,
            deletions::{DeletionRecord, Deletions, KeptCases, KeptFiles, KeptInPlace, KeptTotals},
            materials::{MaterialRecord, Materials, state::FileState},
            place::Place,
            spaces::CaseOrSpace,
        },
        state::{
            pagination::{PresentError, filtered_page, page_within},
            reader::{StateReader, TableReader as _},
        },
        wording::time_in_words::time,
    },
    laboratory::search::patients::{mark_of, mark_of_announced},
    people::{
        access::{Action, Resource, Subject},
        owners::subject_name,
    },
    storage::{nodes::snapshot::ClusterSnapshot, trash::giving_way},
};
use microtome_proto::{
    CaseId, Code, DeletionId, MaterialId, Problem, Timestamp,
    deletion::{Deletion, DeletionKind},
    material::Material,
    page::{Page, PageQuery},
    wording::period,
};
use std::{cmp::Reverse, collections::BTreeMap};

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
    /// Says in the first step what the deletion has lost for lack of room.
    pub loss: Option<String>,
}

/// Lists the deletions of which the caller may undo something. `name` is the subject of the caller's token.
pub fn list(
    view: &dyn StateReader,
    caller: &Subject,
    name: &str,
    space: Option<&str>,
    query: &PageQuery,
) -> Result<Page<Deletion>, PresentError> {
    let mut items = Vec::new();
    let (_, next_cursor) = filtered_page::<Deletions>(view, &[], query, |id, record| {
        if let Some(space) = space
            && !has_files_in(view, caller, id, record, space)?
        {
            return Ok(false);
        }
        let Some(mut deletion) = present(view, caller, id, record)? else { return Ok(false) };
        // An upload has only its owner, and an administrator's token has none.
        let is_sender = record.by == name || record.by == caller.owner().map(|owner| owner.name).unwrap_or_default();
        deletion.is_own = is_sender && !matches!(record.kind, DeletionKind::Expired | DeletionKind::FirstSite);
        items.push(deletion);
        Ok(true)
    })?;
    Ok(Page { items, next_cursor })
}

fn has_files_in(
    view: &dyn StateReader,
    caller: &Subject,
    id: &DeletionId,
    record: &DeletionRecord,
    space: &str,
) -> Result<bool, StateError> {
    for key in view.scan_keys::<KeptTotals>(&key_encoding::numbered(id.as_str()), None) {
        let (_, place) = key?;
        if place.space.as_deref() == Some(space) && may_undo_in(view, caller, record.kind, &place)? {
            return Ok(true);
        }
    }
    Ok(false)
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
    deletion.gave_way = record.gave_way;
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
            let former_key = file.former_place().and_then(|former| former.key.clone());
            deletion.names.push(former_key.or(file.spec.terms.key).unwrap_or(file.spec.name));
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
    if file.removal().is_some_and(|removal| removal.kind == DeletionKind::Overwritten) {
        return may_undo_in(view, caller, DeletionKind::Overwritten, &Place::of(file));
    }
    caller.may(view, Action::Delete, Resource::Material(id, file))
}

/// Returns the next files of a deletion that the caller may bring back, or with `for_good`, delete.
pub fn portion(
    view: &dyn StateReader,
    caller: &Subject,
    at: Timestamp,
    id: &DeletionId,
    query: PageQuery,
    for_good: bool,
) -> Result<Portion, PresentError> {
    let is_first = query.cursor.is_none();
    let query = PageQuery { limit: Some(query.limit.map_or(STEP, |limit| limit.min(STEP))), ..query };
    let (entries, next_cursor) = page_within::<KeptFiles>(view, &key_encoding::numbered(id.as_str()), &query)?;
    let Some(record) = view.get_record::<Deletions>(id)? else {
        return if is_first { Err(nothing_of(view, at, id)?) } else { Ok(Portion::default()) };
    };
    if is_first && present(view, caller, id, &record)?.is_none() {
        return Err(nothing_of(view, at, id)?);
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
    let mut portion = Portion { materials, ..Portion::default() };
    // A case returns before its files, and goes for good after them, because it gives the right to them.
    if !for_good || next_cursor.is_none() {
        portion.case = case;
    }
    if is_first && !for_good && record.gave_way > 0 {
        let count = record.gave_way;
        portion.loss =
            Some(format!("{count} of the files of {id} cannot return: the trash had to give way for lack of room"));
    }
    Ok(Portion { next_cursor, ..portion })
}

fn nothing_of(view: &dyn StateReader, at: Timestamp, id: &DeletionId) -> Result<PresentError, StateError> {
    let trash = giving_way::trash(view, at)?;
    let reach = match trash.reaches_back_to {
        Some(lost) => format!("For lack of room, it has given up files that were deleted up to {}", time(lost)),
        None => {
            format!("It keeps files for {}, and expired or overwritten ones while there is room", period(trash.keep_s))
        }
    };
    let detail = format!("the trash has nothing of {id} that you may restore or delete. {reach}");
    Ok(PresentError::Query(Box::new(Problem::new(Code::NotFound, detail))))
}

/// Some files that a caller wants back.
#[derive(Debug, Default)]
pub struct Chosen {
    /// Inputs come before their results. Of several versions, the one that had the key last comes first, and gets it.
    pub removed: Vec<MaterialId>,
    /// Those that [have no deletion yet](crate::changes::old_data::hidden), in the same order.
    pub hidden: Vec<MaterialId>,
    /// In the order of the request, those whose keys the caller may take from other files.
    pub overwriting: Vec<MaterialId>,
    /// Those that were overwritten, and that a hold keeps out of the trash.
    pub keyless: Vec<MaterialId>,
    /// For each of the others, the reason. A file that is back already needs none.
    pub refused: Vec<String>,
}

pub fn choose(view: &dyn StateReader, caller: &Subject, ids: Vec<MaterialId>) -> Result<Chosen, StateError> {
    let mut chosen = Chosen::default();
    let mut allowed = BTreeMap::new();
    for id in ids {
        match view.get_record::<Materials>(&id)? {
            Some(file) if !file.is_deleted_for_good() && may_undo(view, caller, &id, &file)? => {
                if let Some(space) = &file.spec.terms.space
                    && caller.may(view, Action::Overwrite, Resource::Space(space))?
                {
                    chosen.overwriting.push(id.clone());
                }
                if file.has_lost_its_key() {
                    chosen.keyless.push(id.clone());
                }
                let is_result = file.origin.is_some() && !file.is_published();
                let left_key_at = if is_result { None } else { file.left_key_at };
                allowed.insert((is_result, Reverse(left_key_at), file.created_at, file.sequence), (id, file.state));
            }
            _ => chosen.refused.push(format!("{id}: the trash has no such file that you may restore")),
        }
    }
    for (id, state) in allowed.into_values() {
        match state {
            FileState::Removed(_) => chosen.removed.push(id),
            FileState::Hidden(_) => chosen.hidden.push(id),
            FileState::Receiving | FileState::Arrived { .. } | FileState::Live | FileState::Gone { .. } => {}
        }
    }
    Ok(chosen)
}

impl ClusterSnapshot<'_> {
    /// Presents files that the caller may bring back.
    pub fn present_removed(&self, caller: &Subject, ids: &[MaterialId]) -> Result<Vec<Material>, StateError> {
        let mut materials = Vec::new();
        for id in ids {
            if let Some(record) = self.view.get_record::<Materials>(id)? {
                materials.push(self.present_record(caller, id, record)?);
            }
        }
        Ok(materials)
    }
}

pub fn keeps_files_of(view: &dyn StateReader, place: &CaseOrSpace) -> Result<bool, StateError> {
    Ok(view.scan_keys::<KeptInPlace>(&place.encode(), None).next().transpose()?.is_some())
}
