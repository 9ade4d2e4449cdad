//! Lists and filters the audit log: first the entries in the cluster state, then those in files.

use super::{
    name_index::{self, NameOf, fold},
    names::Names,
    records::{Audit, AuditFile, AuditFiles},
};
use crate::{
    accounts::{case_numbers::cases_with_number, records::Teams},
    listing::pagination::{self, PresentError},
    materials::records::Materials,
    state::reader::{StateError, StateReader, TableReader as _},
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    CaseId,
    audit::{AuditFilter, AuditSearch, ChainedEntry},
    case_number::{number_key, spellings},
    page::{Page, PageQuery},
};
use std::collections::BTreeSet;

/// Maximum number of entries examined for one page. The log has no index, and writes wait during the scan.
const SCANNED_MAX: usize = 10_000;

/// The name in a filter, and the ids that it stands for.
struct NameFilter {
    folded: String,
    ids: BTreeSet<String>,
    /// The key of the name as a case number. An id has none.
    number: Option<String>,
}

impl NameFilter {
    fn is_name(&self, name: &str) -> bool {
        !name.is_empty()
            && if name.is_ascii() { name.trim().eq_ignore_ascii_case(&self.folded) } else { fold(name) == self.folded }
    }

    fn is_id(&self, id: &str) -> bool {
        self.is_name(id) || self.ids.contains(id)
    }

    fn is_user_of(&self, entry: &ChainedEntry) -> bool {
        self.folded == entry.by || self.is_id(&entry.by) || self.is_name(&entry.by_name)
    }

    fn is_object_of(&self, entry: &ChainedEntry) -> bool {
        let ChainedEntry { object, object_name, material, material_name, path, detail, hash, .. } = entry;
        let key = path.split_once('/').unwrap_or_default().1;
        // All that is left of a file that was deleted before entries had names.
        let starts_detail =
            || self.is_name(detail) || detail.match_indices(", ").any(|(end, _)| self.is_name(&detail[..end]));
        self.folded == *object
            || self.is_id(object)
            || self.is_id(material)
            || [object_name, material_name, path, key].into_iter().any(|name| self.is_name(name))
            || (hash.is_empty() && entry.act.ends_with("_material") && starts_detail())
    }

    fn is_number(&self, name: &str) -> bool {
        !name.is_empty() && self.number == Some(number_key(name))
    }

    fn is_case_of(&self, entry: &ChainedEntry) -> bool {
        self.is_id(&entry.case)
            || self.is_name(&entry.case_name)
            || self.ids.contains(&entry.object)
            || self.ids.contains(&entry.material)
            || self.is_number(&entry.case_name)
    }
}

/// Collects one page, newest entry first. The caller fetches the files that it asks for.
pub struct AuditPager {
    filter: AuditFilter,
    user: Option<NameFilter>,
    object: Option<NameFilter>,
    case: Option<NameFilter>,
    limit: usize,
    /// The last entry that was examined.
    position: Option<u64>,
    /// The first entry of the last file that was asked for.
    file: Option<u64>,
    scanned: usize,
    items: Vec<ChainedEntry>,
    has_more: bool,
}

impl AuditPager {
    /// Collects the entries that are in the cluster state.
    pub fn start(
        snapshot: &ClusterSnapshot<'_>,
        search: &AuditSearch,
        query: &PageQuery,
    ) -> Result<Self, PresentError> {
        Self::start_with_limit(snapshot, search, query, pagination::limit(query.limit)?)
    }

    /// For exports, which would otherwise fetch each file for ten pages.
    pub fn start_unlimited(
        snapshot: &ClusterSnapshot<'_>,
        search: &AuditSearch,
        query: &PageQuery,
    ) -> Result<Self, PresentError> {
        Self::start_with_limit(snapshot, search, query, SCANNED_MAX)
    }

    fn start_with_limit(
        snapshot: &ClusterSnapshot<'_>,
        search: &AuditSearch,
        query: &PageQuery,
        limit: usize,
    ) -> Result<Self, PresentError> {
        let (view, filter, position) = (snapshot.view, search.filter.clone(), pagination::after::<Audit>(&[], query)?);
        let user = wanted(filter.user.as_deref(), |name| {
            Ok(snapshot.users_by_name_or_email(name.trim())?.iter().map(|(id, _)| id.to_string()).collect())
        })?;
        let object = wanted(filter.object.as_deref(), |name| name_index::ids(view, NameOf::File, name))?;
        let case = wanted(search.case.as_deref(), |name| {
            let mut ids = name_index::ids(view, NameOf::Case, name)?;
            if name.parse::<CaseId>().is_err() {
                ids.extend(ids_by_number(view, name)?);
            }
            for renamed in ids.clone().iter().filter(|id| id.parse::<CaseId>().is_ok()) {
                ids.extend(name_index::ids(view, NameOf::Case, renamed)?);
            }
            Ok(ids)
        })?;
        let mut pager = Self {
            filter,
            user,
            object,
            case,
            limit,
            position,
            file: None,
            scanned: 0,
            items: Vec::new(),
            has_more: false,
        };
        let stored = view.scan_records::<Audit>(&[], position.as_ref());
        pager.add(view, stored.map(|stored| stored.map(|(sequence, record)| record.into_entry(sequence))))?;
        Ok(pager)
    }

    /// Returns the file to [`add`](Self::add) next. Skips deleted ones, whose absence a verification reports.
    pub fn next_file(&mut self, view: &dyn StateReader) -> Result<Option<AuditFile>, StateError> {
        let (position, AuditFilter { from, before, .. }) = (self.file.or(self.position), &self.filter);
        for stored in view.scan_records::<AuditFiles>(&[], position.as_ref()) {
            let (first, file) = stored?;
            if from.is_none_or(|from| from <= file.span.latest)
                && before.is_none_or(|before| file.span.earliest < before)
                && view.get_record::<Materials>(&file.material)?.is_some_and(|material| !material.is_deleted())
            {
                (self.file, self.has_more) = (Some(first), self.is_full());
                return Ok((!self.has_more).then_some(file));
            }
        }
        Ok(None)
    }

    /// Examines further entries, newest first.
    pub fn add(
        &mut self,
        view: &dyn StateReader,
        entries: impl Iterator<Item = Result<ChainedEntry, StateError>>,
    ) -> Result<(), StateError> {
        for entry in entries {
            let mut entry = entry?;
            if self.position.is_some_and(|position| position <= entry.sequence) {
                continue;
            }
            if self.is_full() {
                self.has_more = true;
                break;
            }
            (self.position, self.scanned) = (Some(entry.sequence), self.scanned + 1);
            let AuditFilter { action, from, before, .. } = &self.filter;
            if action.as_ref().is_some_and(|action| !action.trim().eq_ignore_ascii_case(&entry.act))
                || from.is_some_and(|from| entry.at < from)
                || before.is_some_and(|before| before <= entry.at)
            {
                continue;
            }
            if entry.hash.is_empty() {
                Names::current(view).add_to(&mut entry)?;
            }
            if self.user.as_ref().is_none_or(|user| user.is_user_of(&entry))
                && self.object.as_ref().is_none_or(|object| object.is_object_of(&entry))
                && self.case.as_ref().is_none_or(|case| case.is_case_of(&entry))
            {
                self.items.push(entry);
            }
        }
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.items.len() == self.limit || self.scanned == SCANNED_MAX
    }

    pub fn finish(self) -> Page<ChainedEntry> {
        let next_cursor = self.position.filter(|_| self.has_more).map(|last| pagination::cursor_at::<Audit>(&last));
        Page { items: self.items, next_cursor }
    }

    /// Ends the page before a file that cannot be read. Returns `None` if it would be empty.
    pub fn finish_early(self) -> Option<Page<ChainedEntry>> {
        (!self.items.is_empty()).then(|| Self { has_more: true, ..self }.finish())
    }
}

/// The index of names knows only the spelling that a case had.
fn ids_by_number(view: &dyn StateReader, number: &str) -> Result<BTreeSet<String>, StateError> {
    let mut ids = BTreeSet::new();
    for spelling in spellings(number) {
        ids.extend(name_index::ids(view, NameOf::Case, &spelling)?);
    }
    for team in view.scan_keys::<Teams>(&[], None) {
        ids.extend(cases_with_number(view, &team?, number)?.iter().map(ToString::to_string));
    }
    Ok(ids)
}

fn wanted(
    name: Option<&str>,
    ids: impl FnOnce(&str) -> Result<BTreeSet<String>, StateError>,
) -> Result<Option<NameFilter>, StateError> {
    let Some(name) = name else { return Ok(None) };
    let number = if name.parse::<CaseId>().is_ok() { None } else { Some(number_key(name)) };
    Ok(Some(NameFilter { folded: fold(name), ids: ids(name)?, number }))
}
