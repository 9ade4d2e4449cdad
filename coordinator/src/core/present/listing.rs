//! Lists the records that a caller may see, newest first. Merges one index range per scope, so the cost of a page does
//! not depend on other users' data.

use super::{
    PresentError, Scene,
    page::{LOOKS_MAX, after, limit, to_hex},
};
use crate::core::{
    access::Principal,
    keys,
    tables::{
        Batches, Cases, CasesOfTeam, InScope, InSpace, Materials, MaterialsByAge, Meta, Runs, Scope, ScopesBuilt,
        TeamsOfUser,
    },
    view::{Table, Typed as _, ViewError},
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
type Next<'a> = Box<dyn FnMut() -> Result<Option<(Vec<u8>, String)>, ViewError> + 'a>;

/// Merges index ranges in order and removes duplicates.
struct Merged<'a> {
    places: Vec<Next<'a>>,
    /// The next entry of each range, by sort key.
    next: BTreeMap<(Vec<u8>, usize), String>,
    last: Option<Vec<u8>>,
}

impl<'a> Merged<'a> {
    fn new(places: Vec<Next<'a>>) -> Result<Self, ViewError> {
        let count = places.len();
        let mut merged = Self { places, next: BTreeMap::new(), last: None };
        (0..count).try_for_each(|place| merged.advance(place))?;
        Ok(merged)
    }

    fn advance(&mut self, place: usize) -> Result<(), ViewError> {
        if let Some((order, id)) = self.places[place]()? {
            self.next.insert((order, place), id);
        }
        Ok(())
    }

    fn take(&mut self) -> Result<Option<(Vec<u8>, String)>, ViewError> {
        while let Some(((order, place), id)) = self.next.pop_first() {
            self.advance(place)?;
            if self.last.as_ref() != Some(&order) {
                self.last = Some(order.clone());
                return Ok(Some((order, id)));
            }
        }
        Ok(None)
    }
}

impl<'a> Scene<'a> {
    /// Returns whether the scope index is complete. Until then, lists use full scans.
    pub(super) fn has_scopes(&self) -> Result<bool, ViewError> {
        Ok(self.view.get_record::<Meta>(&())?.is_some_and(|meta| meta.scopes_built == ScopesBuilt::Everything))
    }

    /// Lists the materials that a non-administrator may read.
    pub(super) fn readable_materials(
        &self,
        asker: &Principal,
        query: &PageQuery,
    ) -> Result<Page<Material>, PresentError> {
        let after = after::<MaterialsByAge>(&[], query)?;
        let mut places = Vec::new();
        if let Some(owner) = asker.owner() {
            places.push(self.in_scope(Scope::MaterialsOf(&owner), after.map(keys::newest_first)));
        }
        for space in self.readable_spaces(asker)? {
            let (prefix, after) = (keys::text(&space), after.map(|sequence| (space, sequence)));
            let sorted =
                |(_, sequence): &(String, u64), id: &MaterialId| (keys::newest_first(*sequence), id.to_string());
            places.push(self.walk::<InSpace>(prefix, after, sorted));
        }
        for team in self.teams_of(asker)? {
            places.push(self.in_scope(Scope::MaterialsOfTeam(&team), after.map(keys::newest_first)));
        }
        let (ids, next_cursor) = page_of_merged(places, query, |id: &MaterialId| {
            let record = self.view.get_record::<Materials>(id)?;
            record.map_or(Ok(false), |record| Ok(asker.rights_on(self.view, id, &record)?.read))
        })?;
        Ok(Page { items: self.all_of(ids)?, next_cursor })
    }

    /// Lists the runs that the caller submitted or whose inputs the caller may all read.
    pub(super) fn readable_runs(&self, asker: &Principal, query: &PageQuery) -> Result<Page<Run>, PresentError> {
        let after = after::<Runs>(&[], query)?.map(|id| Runs::encode(&id));
        let mut places = Vec::new();
        if let Some(owner) = asker.owner() {
            places.push(self.in_scope(Scope::RunsOf(&owner), after.clone()));
            places.push(self.in_scope(Scope::RunsOnMaterialsOf(&owner), after.clone()));
        }
        for space in self.readable_spaces(asker)? {
            places.push(self.in_scope(Scope::RunsInSpace(&space), after.clone()));
        }
        for team in self.teams_of(asker)? {
            places.push(self.in_scope(Scope::RunsOfTeam(&team), after.clone()));
        }
        let (ids, next_cursor) = page_of_merged(places, query, |id: &RunId| {
            let record = self.view.get_record::<Runs>(id)?;
            record.map_or(Ok(false), |record| Ok(asker.rights_on_run(self.view, &record)?.read))
        })?;
        let mut items = Vec::with_capacity(ids.len());
        for id in ids {
            items.extend(self.run(&id)?);
        }
        Ok(Page { items, next_cursor })
    }

    /// Lists the caller's batches.
    pub(super) fn own_batches(
        &self,
        asker: &Principal,
        query: &PageQuery,
        present: impl Fn(BatchId) -> Result<Option<Batch>, ViewError>,
    ) -> Result<Page<Batch>, PresentError> {
        let after = after::<Batches>(&[], query)?.map(|id| Batches::encode(&id));
        let owner = asker.owner();
        let places = owner.iter().map(|owner| self.in_scope(Scope::BatchesOf(owner), after.clone())).collect();
        let (ids, next_cursor) = page_of_merged(places, query, |_: &BatchId| Ok(true))?;
        let mut items = Vec::with_capacity(ids.len());
        for id in ids {
            items.extend(present(id)?);
        }
        Ok(Page { items, next_cursor })
    }

    /// Lists the cases of the caller's teams, oldest first.
    pub(super) fn own_cases(&self, asker: &Principal, query: &PageQuery) -> Result<Page<Case>, PresentError> {
        let after = after::<Cases>(&[], query)?;
        let mut places = Vec::new();
        for team in self.teams_of(asker)? {
            let (prefix, after) = (keys::numbered(team.as_str()), after.clone().map(|case| (team, case)));
            let sorted = |(_, case): &(TeamId, CaseId), (): &()| (Cases::encode(case), case.to_string());
            places.push(self.walk::<CasesOfTeam>(prefix, after, sorted));
        }
        let (ids, next_cursor) =
            page_of_merged(places, query, |id: &CaseId| Ok(asker.role_in_case(self.view, id)?.is_some()))?;
        let mut items = Vec::with_capacity(ids.len());
        for id in ids {
            items.extend(self.case(&id)?);
        }
        Ok(Page { items, next_cursor })
    }

    fn in_scope(&self, scope: Scope<'_>, after: Option<Vec<u8>>) -> Next<'a> {
        let scope = scope.text();
        let (prefix, after) = (keys::text(&scope), after.map(|order| (scope, order)));
        self.walk::<InScope>(prefix, after, |(_, order), id| (order.clone(), id.clone()))
    }

    /// Reads a range of a table one entry at a time, without holding an iterator open.
    fn walk<T: Table>(
        &self,
        prefix: Vec<u8>,
        mut after: Option<T::Key>,
        sorted: impl Fn(&T::Key, &T::Record) -> (Vec<u8>, String) + 'a,
    ) -> Next<'a>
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

    fn readable_spaces(&self, asker: &Principal) -> Result<BTreeSet<String>, ViewError> {
        let mut spaces = BTreeSet::from([PUBLIC.to_owned()]);
        let mut members: Vec<_> = self.teams_of(asker)?.into_iter().map(Member::Team).collect();
        members.extend(asker.user().map(|user| Member::User(user.clone())));
        spaces.extend(asker.token_space().map(str::to_owned));
        let of_members = members.iter().map(|member| Scope::SpacesOf(member).text());
        for scope in of_members.chain([Scope::SpacesOfAll.text()]) {
            for entry in self.view.scan_records::<InScope>(&keys::text(&scope), None) {
                spaces.insert(entry?.1);
            }
        }
        let mut readable = BTreeSet::new();
        for space in spaces {
            if asker.rights_in(self.view, &space)?.read {
                readable.insert(space);
            }
        }
        Ok(readable)
    }

    fn teams_of(&self, asker: &Principal) -> Result<Vec<TeamId>, ViewError> {
        let Some(user) = asker.user() else { return Ok(Vec::new()) };
        let prefix = keys::numbered(user.as_str());
        let teams = self.view.scan_keys::<TeamsOfUser>(&prefix, None);
        teams.map(|entry| entry.map(|(_, team)| team)).collect()
    }
}

/// Returns a page of the visible entries. The cursor is compatible with the unfiltered list.
fn page_of_merged<I: FromStr>(
    places: Vec<Next<'_>>,
    query: &PageQuery,
    is_shown: impl Fn(&I) -> Result<bool, ViewError>,
) -> Result<(Vec<I>, Option<String>), PresentError> {
    let limit = limit(query.limit)?;
    let mut merged = Merged::new(places)?;
    let (mut ids, mut looks, mut last) = (Vec::new(), 0, None);
    while let Some((order, id)) = merged.take()? {
        if ids.len() == limit || looks == LOOKS_MAX {
            return Ok((ids, last));
        }
        (last, looks) = (Some(to_hex(&order)), looks + 1);
        if let Ok(id) = id.parse()
            && is_shown(&id)?
        {
            ids.push(id);
        }
    }
    Ok((ids, None))
}
