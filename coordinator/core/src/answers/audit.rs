//! Lists the audit log: first the entries in the cluster state, then those in files.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            audit::{Audit, AuditFile, AuditFiles},
            materials::Materials,
        },
        state::{
            pagination::{self, PresentError},
            reader::{StateReader, TableReader as _},
        },
    },
    safekeeping::audit::{filters::AuditFilters, names::Names},
};
use microtome_proto::{
    audit::{AuditFilter, ChainedEntry},
    page::{Page, PageQuery},
};
use std::sync::Arc;

/// Maximum number of entries examined for one page. The log has no index, and writes wait during the scan.
const SCANNED_MAX: usize = 10_000;

/// Collects one page, newest entry first. The caller fetches the files that it asks for.
pub struct AuditPager {
    filter: AuditFilter,
    names: Arc<AuditFilters>,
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
        view: &dyn StateReader,
        filter: &AuditFilter,
        names: Arc<AuditFilters>,
        query: &PageQuery,
    ) -> Result<Self, PresentError> {
        Self::start_with_limit(view, filter, names, query, pagination::limit(query.limit)?)
    }

    /// For exports, which would otherwise fetch each file for ten pages.
    pub fn start_unlimited(
        view: &dyn StateReader,
        filter: &AuditFilter,
        names: Arc<AuditFilters>,
        cursor: Option<String>,
    ) -> Result<Self, PresentError> {
        Self::start_with_limit(view, filter, names, &PageQuery { limit: None, cursor }, SCANNED_MAX)
    }

    /// Returns a cursor that leads to the newest entry.
    pub fn first_cursor() -> String {
        pagination::cursor_at::<Audit>(&u64::MAX)
    }

    fn start_with_limit(
        view: &dyn StateReader,
        filter: &AuditFilter,
        names: Arc<AuditFilters>,
        query: &PageQuery,
        limit: usize,
    ) -> Result<Self, PresentError> {
        let position = pagination::after::<Audit>(&[], query)?;
        let filter = filter.clone();
        let mut pager =
            Self { filter, names, limit, position, file: None, scanned: 0, items: Vec::new(), has_more: false };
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
            if self.names.select(&entry) {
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
