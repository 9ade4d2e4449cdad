//! Lists the records that a caller may see, newest first. Merges one index range per scope, so the cost of a page does
//! not depend on other users' data.

use super::{
    pagination::{PresentError, SCANNED_MAX, after, limit},
    records::{InScope, ListScope, ScopesBuilt},
};
use crate::{
    access::{Action, Resource, Subject},
    accounts::records::{Cases, CasesOfTeam, TeamsOfUser},
    batches::records::Batches,
    cluster::records::Meta,
    listing::material_filter::MaterialFilter,
    materials::records::MaterialsByAge,
    runs::records::Runs,
    spaces::records::MaterialsBySpace,
    state::{
        key_encoding,
        reader::{StateError, Table, TableReader as _},
    },
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    BatchId, CaseId, MaterialId, RunId, TeamId,
    account::Case,
    batch::Batch,
    material::Material,
    page::{Page, PageQuery},
    run::Run,
    space::{Member, PUBLIC},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    str::FromStr,
};

/// Yields the next sort key and id of an index range.
type RangeCursor<'a> = Box<dyn FnMut() -> Result<Option<(Vec<u8>, String)>, StateError> + 'a>;

/// Merges index ranges in order and removes duplicates.
struct MergedRanges<'a> {
    ranges: Vec<RangeCursor<'a>>,
    /// The next entry of each range, by sort key.
    next: BTreeMap<(Vec<u8>, usize), String>,
    last: Option<Vec<u8>>,
}

impl<'a> MergedRanges<'a> {
    fn new(ranges: Vec<RangeCursor<'a>>) -> Result<Self, StateError> {
        let count = ranges.len();
        let mut merged = Self { ranges, next: BTreeMap::new(), last: None };
        (0..count).try_for_each(|range| merged.advance(range))?;
        Ok(merged)
    }

    fn advance(&mut self, range: usize) -> Result<(), StateError> {
        if let Some((order, id)) = self.ranges[range]()? {
            self.next.insert((order, range), id);
        }
        Ok(())
    }

    fn take(&mut self) -> Result<Option<(Vec<u8>, String)>, StateError> {
        while let Some(((order, range), id)) = self.next.pop_first() {
            self.advance(range)?;
            if self.last.as_ref() != Some(&order) {
                self.last = Some(order.clone());
                return Ok(Some((order, id)));
            }
        }
        Ok(None)
    }
}

impl<'a> ClusterSnapshot<'a> {
    /// Returns whether the scope index is complete. Until then, lists use full scans.
    pub fn has_scopes(&self) -> Result<bool, StateError> {
        Ok(self.view.get_record::<Meta>(&())?.is_some_and(|meta| meta.scopes_built == ScopesBuilt::Everything))
    }

    fn in_scope(&self, scope: ListScope<'_>, after: Option<Vec<u8>>) -> RangeCursor<'a> {
        let scope = scope.text();
        let (prefix, after) = (key_encoding::text(&scope), after.map(|order| (scope, order)));
        self.walk::<InScope>(prefix, after, |(_, order), id| (order.clone(), id.clone()))
    }

    /// Reads a range of a table one entry at a time, without holding an iterator open.
    fn walk<T: Table>(
        &self,
        prefix: Vec<u8>,
        mut after: Option<T::Key>,
        sorted: impl Fn(&T::Key, &T::Record) -> (Vec<u8>, String) + 'a,
    ) -> RangeCursor<'a>
    where
        T::Key: 'a,
    {
        let view = self.view;
        Box::new(move || {
            let entry = view.scan_records::<T>(&prefix, after.as_ref()).next().transpose()?;
            Ok(entry.map(|(key, record)| {
                let found = sorted(&key, &record);
                after = Some(key);
                found
            }))
        })
    }

    fn teams_of(&self, caller: &Subject) -> Result<Vec<TeamId>, StateError> {
        let Some(user) = caller.user() else { return Ok(Vec::new()) };
        let prefix = key_encoding::numbered(user.as_str());
        let teams = self.view.scan_keys::<TeamsOfUser>(&prefix, None);
        teams.map(|entry| entry.map(|(_, team)| team)).collect()
    }
}

impl<'a> ClusterSnapshot<'a> {
    fn readable_spaces(&self, caller: &Subject) -> Result<BTreeSet<String>, StateError> {
        let mut spaces = BTreeSet::from([PUBLIC.to_owned()]);
        let mut members: Vec<_> = self.teams_of(caller)?.into_iter().map(Member::Team).collect();
        members.extend(caller.user().map(|user| Member::User(user.clone())));
        spaces.extend(caller.token_space().map(str::to_owned));
        let of_members = members.iter().map(|member| ListScope::SpacesOf(member).text());
        for scope in of_members.chain([ListScope::NonPrivateSpaces.text()]) {
            for entry in self.view.scan_records::<InScope>(&key_encoding::text(&scope), None) {
                spaces.insert(entry?.1);
            }
        }
        let mut readable = BTreeSet::new();
        for space in spaces {
            if caller.may(self.view, Action::Read, Resource::Space(&space))? {
                readable.insert(space);
            }
        }
        Ok(readable)
    }
}

impl<'a> ClusterSnapshot<'a> {
    /// Lists the cases of the caller's teams, oldest first.
    pub(crate) fn own_cases(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Case>, PresentError> {
        let after = after::<Cases>(&[], query)?;
        let mut ranges = Vec::new();
        for team in self.teams_of(caller)? {
            let (prefix, after) = (key_encoding::numbered(team.as_str()), after.clone().map(|case| (team, case)));
            let sorted = |(_, case): &(TeamId, CaseId), (): &()| (Cases::encode(case), case.to_string());
            ranges.push(self.walk::<CasesOfTeam>(prefix, after, sorted));
        }
        let (ids, next_cursor) =
            page_of_merged(ranges, query, |id: &CaseId| caller.may(self.view, Action::Read, Resource::Case(id)))?;
        let mut items = Vec::with_capacity(ids.len());
        for id in ids {
            items.extend(self.case(&id)?);
        }
        Ok(Page { items, next_cursor })
    }
}

impl<'a> ClusterSnapshot<'a> {
    /// Lists the caller's batches.
    pub(crate) fn own_batches(
        &self,
        caller: &Subject,
        query: &PageQuery,
        present: impl Fn(BatchId) -> Result<Option<Batch>, StateError>,
    ) -> Result<Page<Batch>, PresentError> {
        let after = after::<Batches>(&[], query)?.map(|id| Batches::encode(&id));
        let owner = caller.owner();
        let ranges = owner.iter().map(|owner| self.in_scope(ListScope::BatchesOf(owner), after.clone())).collect();
        let (ids, next_cursor) = page_of_merged(ranges, query, |_: &BatchId| Ok(true))?;
        let mut items = Vec::with_capacity(ids.len());
        for id in ids {
            items.extend(present(id)?);
        }
        Ok(Page { items, next_cursor })
    }
}

impl<'a> ClusterSnapshot<'a> {
    /// Lists the runs that the caller submitted or whose inputs the caller may all read.
    pub(crate) fn readable_runs(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Run>, PresentError> {
        let after = after::<Runs>(&[], query)?.map(|id| Runs::encode(&id));
        let mut ranges = Vec::new();
        if let Some(owner) = caller.owner() {
            ranges.push(self.in_scope(ListScope::RunsOf(&owner), after.clone()));
            ranges.push(self.in_scope(ListScope::RunsOnMaterialsOf(&owner), after.clone()));
        }
        for space in self.readable_spaces(caller)? {
            ranges.push(self.in_scope(ListScope::RunsInSpace(&space), after.clone()));
        }
        for team in self.teams_of(caller)? {
            ranges.push(self.in_scope(ListScope::RunsOfTeam(&team), after.clone()));
        }
        let (ids, next_cursor) = page_of_merged(ranges, query, |id: &RunId| {
            let record = self.view.get_record::<Runs>(id)?;
            record.map_or(Ok(false), |record| caller.may(self.view, Action::See, Resource::Run(&record)))
        })?;
        let items = self.runs_by_id(caller, ids)?;
        Ok(Page { items, next_cursor })
    }
}

impl<'a> ClusterSnapshot<'a> {
    /// Lists the materials that a non-administrator may read.
    pub(crate) fn readable_materials(
        &self,
        caller: &Subject,
        query: &PageQuery,
    ) -> Result<Page<Material>, PresentError> {
        let after = after::<MaterialsByAge>(&[], query)?;
        let mut ranges = Vec::new();
        if let Some(owner) = caller.owner() {
            ranges.push(self.in_scope(ListScope::MaterialsOf(&owner), after.map(key_encoding::newest_first)));
        }
        for space in self.readable_spaces(caller)? {
            let (prefix, after) = (key_encoding::text(&space), after.map(|sequence| (space, sequence)));
            let sorted = |(_, sequence): &(String, u64), id: &MaterialId| {
                (key_encoding::newest_first(*sequence), id.to_string())
            };
            ranges.push(self.walk::<MaterialsBySpace>(prefix, after, sorted));
        }
        for team in self.teams_of(caller)? {
            ranges.push(self.in_scope(ListScope::MaterialsOfTeam(&team), after.map(key_encoding::newest_first)));
        }
        let mut filter = MaterialFilter::new(caller);
        let (ids, next_cursor) = page_of_merged(ranges, query, |id| filter.is_visible(self.view, id))?;
        Ok(Page { items: self.present_materials(caller, ids)?, next_cursor })
    }
}

/// Returns a page of the visible entries. The cursor is compatible with the unfiltered list.
fn page_of_merged<I: FromStr>(
    ranges: Vec<RangeCursor<'_>>,
    query: &PageQuery,
    mut is_visible: impl FnMut(&I) -> Result<bool, StateError>,
) -> Result<(Vec<I>, Option<String>), PresentError> {
    let limit = limit(query.limit)?;
    let mut merged = MergedRanges::new(ranges)?;
    let (mut ids, mut scanned, mut last) = (Vec::new(), 0, None);
    while let Some((order, id)) = merged.take()? {
        if ids.len() == limit || scanned == SCANNED_MAX {
            return Ok((ids, last));
        }
        (last, scanned) = (Some(hex::encode(order)), scanned + 1);
        if let Ok(id) = id.parse()
            && is_visible(&id)?
        {
            ids.push(id);
        }
    }
    Ok((ids, None))
}
