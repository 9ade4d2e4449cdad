//! Filters a list of materials. It asks once for all that are alike, because a run can have a thousand inputs and as
//! many outputs.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{materials::Materials, place::Place},
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Resource, Subject},
};
use microtome_proto::{Generation, MaterialId, RunId};
use std::collections::{BTreeMap, btree_map::Entry};

pub struct MaterialFilter<'a> {
    caller: &'a Subject,
    answers: BTreeMap<DecidingFields, bool>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DecidingFields {
    place: Place,
    attempt: Option<(RunId, Generation)>,
    is_trashed: bool,
    is_deleted: bool,
    is_kept: bool,
}

impl<'a> MaterialFilter<'a> {
    pub const fn new(caller: &'a Subject) -> Self {
        Self { caller, answers: BTreeMap::new() }
    }

    pub fn is_visible(&mut self, view: &dyn StateReader, id: &MaterialId) -> Result<bool, StateError> {
        if self.caller.sees_everything() {
            return Ok(true);
        }
        let Some(record) = view.get_record::<Materials>(id)? else { return Ok(false) };
        // Only a search of the trash asks about a kept file.
        let action = if record.was_removed() { Action::Delete } else { Action::See };
        let fields = DecidingFields {
            place: Place::of(&record),
            attempt: record
                .origin
                .clone()
                .filter(|_| !record.is_published())
                .map(|origin| (origin.run, origin.attempt)),
            is_trashed: record.is_trashed(),
            is_deleted: record.is_deleted(),
            is_kept: record.was_removed(),
        };
        Ok(match self.answers.entry(fields) {
            Entry::Occupied(answer) => *answer.get(),
            Entry::Vacant(answer) => *answer.insert(self.caller.may(view, action, Resource::Material(id, &record))?),
        })
    }
}
