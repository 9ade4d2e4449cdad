//! What a space or team has, kept up to date by asking only for changes.

use crate::{
    ClientError,
    transfer::{context::Context, space_file_listing::list_space},
};
use microtome_proto::{
    CaseId, Code, MaterialId,
    copies::{ChangesQuery, ListedCase, ListedFile, ListedWork, ScopeChanges, veiled},
    site::{REPLICATED_FROM, SiteScope},
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Listing {
    pub(super) cases: BTreeMap<CaseId, ListedCase>,
    pub(super) files: BTreeMap<MaterialId, ListedFile>,
    /// The files that have come, changed or gone since they were last found equal to their counterparts.
    pub(super) changed: BTreeSet<MaterialId>,
    /// The cases that have changed since they were last found equal to their counterparts.
    pub(super) open_cases: BTreeSet<CaseId>,
    /// Whether anything in it has come from another site.
    pub(super) has_copies: bool,
    /// `None` without a token, for which a cluster does not tell its changes. Then it has given no notes, ties or assignments either.
    pub(super) position: Option<String>,
    ids_by_hash: BTreeMap<String, String>,
}

impl Listing {
    /// Returns whether anything may have changed.
    pub(super) async fn refresh(&mut self, context: &Context, scope: &SiteScope) -> Result<bool, ClientError> {
        let mut query = ChangesQuery::default();
        match scope.clone() {
            SiteScope::Space(name) => query.space = Some(name),
            SiteScope::Team(id) => query.team = Some(id),
        }
        let mut has_changed = false;
        loop {
            query.position.clone_from(&self.position);
            let page = match (context.client.scope_changes(&query).await, scope) {
                // The caller has no token, or is not shown the space.
                (Err(error), SiteScope::Space(name))
                    if matches!(error.code(), Some(Code::NotFound | Code::Unauthorized)) =>
                {
                    list_all(context, name).await?
                }
                (page, _) => page?,
            };
            let has_more = page.more;
            has_changed |= self.take(page);
            if !has_more {
                return Ok(has_changed);
            }
        }
    }

    fn take(&mut self, page: ScopeChanges) -> bool {
        let mut has_changed = page.begins_anew || !page.cases.is_empty() || !page.files.is_empty();
        if page.begins_anew {
            self.changed.extend(std::mem::take(&mut self.files).into_keys());
            self.cases.clear();
            self.ids_by_hash.clear();
        }
        for id in page.gone.iter().filter_map(|hash| self.ids_by_hash.remove(hash)) {
            has_changed = true;
            if let Ok(id) = id.parse() {
                self.files.remove(&id);
                self.changed.insert(id);
            } else if let Ok(id) = id.parse() {
                self.cases.remove(&id);
            }
        }
        for listed in page.cases {
            self.has_copies |= !listed.work.ties.is_empty() || listed.case.description.contains(REPLICATED_FROM);
            self.ids_by_hash.insert(veiled(listed.id.as_str()), listed.id.to_string());
            self.open_cases.insert(listed.id.clone());
            self.cases.insert(listed.id.clone(), listed);
        }
        for listed in page.files {
            let id = listed.file.id.clone();
            self.has_copies |= !listed.work.ties.is_empty() || listed.file.terms.metadata.contains_key(REPLICATED_FROM);
            self.ids_by_hash.insert(veiled(id.as_str()), id.to_string());
            self.changed.insert(id.clone());
            self.files.insert(id, listed);
        }
        self.position = if page.position.is_empty() { None } else { Some(page.position) };
        has_changed
    }
}

/// Lists by the routes that need no token.
async fn list_all(context: &Context, space: &str) -> Result<ScopeChanges, ClientError> {
    let mut page = ScopeChanges { begins_anew: true, ..ScopeChanges::default() };
    let listed =
        |file, is_overwritten| ListedFile { file, is_overwritten, annotations: None, work: ListedWork::default() };
    let contents = list_space(context, space).await?.unwrap_or_default();
    page.files.extend(contents.files.into_iter().chain(contents.uploads).map(|file| listed(file, false)));
    page.files.extend(contents.overwritten.into_iter().map(|file| listed(file, true)));
    Ok(page)
}
