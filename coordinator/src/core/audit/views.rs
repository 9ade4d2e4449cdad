//! Lists and filters the audit log.

use super::log::{Audit, AuditRecord};
use crate::core::{
    accounts::owners::subject_name,
    listing::pagination::{PresentError, filtered_page_scanning},
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    account::AuditEntry,
    audit::AuditFilter,
    page::{Page, PageQuery},
};

/// Maximum number of entries examined for one page. The log has no index, and writes wait during the scan.
const SCANNED_MAX: usize = 10_000;

impl ClusterSnapshot<'_> {
    /// Lists the matching entries, newest first.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn audit(&self, filter: &AuditFilter, query: &PageQuery) -> Result<Page<AuditEntry>, PresentError> {
        let users = filter
            .user
            .as_deref()
            .map(|text| self.users_by_name_or_email(text.trim()))
            .transpose()?
            .unwrap_or_default();
        let equals = |wanted: &Option<String>, text: &str| {
            wanted.as_ref().is_none_or(|wanted| wanted.trim().eq_ignore_ascii_case(text))
        };
        let is_match = |_: &u64, entry: &AuditRecord| {
            Ok((equals(&filter.user, &entry.by) || users.iter().any(|(id, _)| id.as_str() == entry.by))
                && equals(&filter.object, &entry.object)
                && equals(&filter.action, &entry.act)
                && filter.from.is_none_or(|from| from <= entry.at)
                && filter.before.is_none_or(|before| entry.at < before))
        };
        let (entries, next_cursor) = filtered_page_scanning::<Audit>(self.view, &[], query, SCANNED_MAX, is_match)?;
        let mut items = Vec::with_capacity(entries.len());
        for (sequence, AuditRecord { at, by, address, act, object, detail }) in entries {
            let by_name = Some(subject_name(self.view, &by)?).filter(|name| *name != by).unwrap_or_default();
            items.push(AuditEntry { sequence, at, by, by_name, address, act, object, detail });
        }
        Ok(Page { items, next_cursor })
    }
}
