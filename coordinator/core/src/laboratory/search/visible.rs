//! The part of the index that one caller may read. Only for some results does a search need the cluster state.

use super::{
    index::{IndexedCase, IndexedGroup, SearchIndex},
    material_group::IndexedMaterial,
    rows::{DescriptionReader, FileRights, SelectedFile},
};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{accounts::Users, cases::CaseRecord, place::Place},
        state::reader::{SharedState, StateReader, TableReader as _},
    },
    laboratory::{
        attributes::visibility::VisibleAttributes, cases::spelling::search_form,
        listing::material_filter::MaterialFilter,
    },
    people::{
        access::{Action, Resource, Subject},
        owners::{owner_name, subject_name, user_of},
    },
};
use microtome_proto::{CaseId, material::Owner, search::MaterialKind};
use std::collections::{BTreeMap, btree_map::Entry};

pub struct VisibleIndex<'a> {
    pub(crate) whole: &'a SearchIndex,
    pub(crate) sees_everything: bool,
    pub(crate) caller: &'a Subject,
    /// At their positions in the index.
    pub(crate) cases: Vec<Option<(&'a CaseId, &'a IndexedCase)>>,
    /// The newest are mostly last.
    pub(crate) groups: Vec<(&'a IndexedGroup, GroupRights)>,
    /// Folded names.
    creators: Vec<Option<String>>,
    senders: Vec<Option<String>>,
}

#[derive(Clone, Copy)]
pub(crate) struct GroupRights {
    pub(crate) sees_trash: bool,
    of_files: FileRights,
}

impl<'a> VisibleIndex<'a> {
    /// Looks up the caller's current permissions and the current names of people. It has the places whose files allow `action`.
    pub fn new(
        whole: &'a SearchIndex,
        view: &dyn StateReader,
        caller: &'a Subject,
        action: Action,
    ) -> Result<Self, StateError> {
        let (mut teams, mut creators) = (vec![None; whole.teams.len()], vec![None; whole.creators.len()]);
        let mut cases = vec![None; whole.cases.len()];
        for (visible, (id, case)) in cases.iter_mut().zip(&whole.cases) {
            if let Some(case) = case
                && *cached(&mut teams[case.team], || caller.may(view, Action::Read, Resource::Case(id)))?
            {
                cached(&mut creators[case.creator], || Ok(search_form(&subject_name(view, &case.folded.created_by)?)))?;
                *visible = Some((id, case));
            }
        }
        let (mut groups, mut answers, mut senders) =
            (Vec::with_capacity(whole.groups.len()), BTreeMap::new(), vec![None; whole.senders.len()]);
        for group in whole.groups.iter().filter(|group| !group.members.is_empty()) {
            let case = group.case.and_then(|case| cases[case]);
            if group.case.is_some() && case.is_none() {
                continue;
            }
            // The answers are the same in all cases of a team.
            let (is_allowed, rights) = match answers.entry((case.map(|(_, case)| case.team), group.sender)) {
                Entry::Occupied(answer) => *answer.get(),
                Entry::Vacant(answer) => {
                    let (space, owner) = whole.senders[group.sender].clone();
                    cached(&mut senders[group.sender], || searched_names(view, owner.as_ref()))?;
                    let place = Place { case: case.map(|(id, _)| id.clone()), space, owner };
                    let may = |action| caller.may(view, action, Resource::FilesIn(&place));
                    let attributes = VisibleAttributes::of(view, caller, Resource::FilesIn(&place))?;
                    let of_files = FileRights { attributes, may_change: may(Action::Change)? };
                    let rights = GroupRights { sees_trash: may(Action::Delete)?, of_files };
                    *answer.insert((may(action)?, rights))
                }
            };
            if is_allowed {
                groups.push((group, rights));
            }
        }
        Ok(Self { whole, caller, sees_everything: caller.sees_everything(), cases, groups, creators, senders })
    }

    /// Returns the sequence numbers of the slides in the places that `is_wanted`, newest first. It gets a case, or else a space.
    pub(crate) fn slides_in(&self, is_wanted: impl Fn(Option<&CaseRecord>, Option<&String>) -> bool) -> Vec<u64> {
        let mut found = Vec::new();
        for (group, _) in &self.groups {
            let case = group.case.and_then(|case| self.cases[case]).map(|(_, case)| &*case.folded);
            if is_wanted(case, self.whole.senders[group.sender].0.as_ref()) {
                found.extend(group.members.slides().map(|(slide, _)| slide.sequence));
            }
        }
        found.sort_unstable_by_key(|sequence| std::cmp::Reverse(*sequence));
        found
    }

    /// Returns the rows of the wanted files in one space, or everywhere.
    pub(crate) fn files(
        &self,
        space: Option<&str>,
        is_wanted: &dyn Fn(&IndexedMaterial) -> bool,
        state: &impl SharedState,
    ) -> Result<Vec<SelectedFile>, StateError> {
        let mut files = Vec::new();
        let mut places = DescriptionReader::default();
        let mut results = MaterialFilter::new(self.caller);
        for (group, rights) in &self.groups {
            if space.is_some() && space != self.whole.senders[group.sender].0.as_deref() {
                continue;
            }
            let is_taken =
                |material: &IndexedMaterial| is_wanted(material) && (rights.sees_trash || !material.is_trashed);
            for file in group.members.files(&is_taken, rights.of_files, &mut places, state)? {
                if file.kind != MaterialKind::Output || state.briefly(|view| results.is_visible(view, &file.id))? {
                    files.push(file);
                }
            }
        }
        Ok(files)
    }

    /// Changes whenever the results of any file may have.
    pub(crate) const fn results_epoch(&self) -> u64 {
        self.whole.results_epoch
    }

    pub(crate) fn creator(&self, case: &IndexedCase) -> &str {
        self.creators[case.creator].as_deref().unwrap_or_default()
    }

    pub(crate) fn sender(&self, group: &IndexedGroup) -> &str {
        self.senders[group.sender].as_deref().unwrap_or_default()
    }
}

pub(crate) fn cached<T>(slot: &mut Option<T>, load: impl FnOnce() -> Result<T, StateError>) -> Result<&T, StateError> {
    match slot {
        Some(value) => Ok(value),
        None => Ok(slot.insert(load()?)),
    }
}

/// Returns an uploader's name, and in a second line the display name.
fn searched_names(view: &dyn StateReader, owner: Option<&Owner>) -> Result<String, StateError> {
    let mut names = owner_name(view, owner)?.unwrap_or_default();
    if let Some(owner) = owner
        && let Some(id) = user_of(view, owner)?
        && let Some(user) = view.get_record::<Users>(&id)?
    {
        names.extend(user.display_name.map(|name| format!("\n{name}")));
    }
    Ok(search_form(&names))
}
