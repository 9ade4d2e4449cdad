//! Lists the records that a caller may see, newest first. Merges one index range per scope, so the cost of a page does
//! not depend on other users' data.

use crate::{
    data::{
        encoding::{
            key_encoding,
            stored_records::{StateError, Table},
        },
        records::{
            accounts::TeamsOfUser,
            cluster::Meta,
            listing::{InScope, ListScope, ScopesBuilt},
        },
        state::{
            pagination::{PresentError, SCANNED_MAX, limit},
            reader::TableReader as _,
        },
    },
    people::access::{
        question::{Action, Resource},
        subject::Subject,
    },
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    TeamId,
    page::PageQuery,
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

    pub(super) fn in_scope(&self, scope: ListScope<'_>, after: Option<Vec<u8>>) -> RangeCursor<'a> {
        let scope = scope.text();
        let (prefix, after) = (key_encoding::text(&scope), after.map(|order| (scope, order)));
        self.walk::<InScope>(prefix, after, |(_, order), id| (order.clone(), id.clone()))
    }

    /// Reads a range of a table one entry at a time, without holding an iterator open.
    pub(super) fn walk<T: Table>(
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

    pub(super) fn teams_of(&self, caller: &Subject) -> Result<Vec<TeamId>, StateError> {
        let Some(user) = caller.user() else { return Ok(Vec::new()) };
        let prefix = key_encoding::numbered(user.as_str());
        let teams = self.view.scan_keys::<TeamsOfUser>(&prefix, None);
        teams.map(|entry| entry.map(|(_, team)| team)).collect()
    }
}

impl<'a> ClusterSnapshot<'a> {
    pub(super) fn readable_spaces(&self, caller: &Subject) -> Result<BTreeSet<String>, StateError> {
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

/// Returns a page of the visible entries. The cursor is compatible with the unfiltered list.
pub(super) fn page_of_merged<I: FromStr>(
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
