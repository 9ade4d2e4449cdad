//! Keeps a change within the places that were named. Each study numbers its own patients, so `pid = 17` is somebody
//! else in each.

use super::{
    Selected,
    columns::{Field, KnownColumns},
    comparison::{Comparison, Test},
    filter::Filter,
};
use crate::{
    data::{
        records::attributes::ColumnPlace,
        state::pagination::{PresentError, bad_query},
    },
    laboratory::search::rows::SelectedFile,
};
use microtome_proto::case_number::number_key;
use std::collections::{BTreeMap, BTreeSet};

/// Number of places that a refusal lists.
const LISTED_MAX: usize = 5;

impl Filter {
    /// Returns the places with a file whose space or case the filter does not name, by `=` or `in`. A case number that
    /// several teams have names none of them.
    pub(super) fn unnamed_places(&self, known: &KnownColumns, files: &[SelectedFile]) -> BTreeSet<ColumnPlace> {
        let spaces = self.lists_of(Field::Space, known);
        let cases = self.lists_of(Field::Case, known);
        let is_in = |lists: &[Comparison], name: &str| {
            !name.is_empty() && lists.iter().any(|list| list.holds(name, None) == Some(true))
        };
        let mut unnamed = BTreeSet::new();
        let mut teams_by_case = BTreeMap::<String, BTreeSet<&ColumnPlace>>::new();
        for file in files {
            if is_in(&spaces, &file.space) {
                continue;
            }
            if is_in(&cases, &file.case) {
                teams_by_case.entry(number_key(&file.case)).or_default().insert(file.place());
            } else {
                unnamed.insert(file.place());
            }
        }
        unnamed.extend(teams_by_case.into_values().filter(|teams| teams.len() > 1).flatten());
        unnamed.into_iter().cloned().collect()
    }

    fn lists_of(&self, field: Field, known: &KnownColumns) -> Vec<Comparison> {
        let mut lists = Vec::new();
        for (name, test) in &self.conditions {
            if matches!(test, Test::OneOf(_)) && known.lookup(name).is_some_and(|column| column.field == Some(field)) {
                lists.extend(Comparison::new(test, Some(field)).ok());
            }
        }
        lists
    }
}

impl Selected {
    /// Refuses to change these of its files if they lie in several places, unless the selection names all of those.
    pub fn check_places<'a>(&self, changed: impl Iterator<Item = &'a SelectedFile>) -> Result<(), PresentError> {
        if self.unnamed_places.is_empty() {
            return Ok(());
        }
        let mut places = BTreeMap::<&ColumnPlace, (&SelectedFile, u64)>::new();
        for file in changed {
            places.entry(file.place()).or_insert((file, 0)).1 += 1;
        }
        if places.len() < 2 || !places.keys().any(|place| self.unnamed_places.contains(*place)) {
            return Ok(());
        }
        let mut listed = Vec::new();
        for (file, count) in places.values().take(LISTED_MAX) {
            listed.push(format!("{count} in {}", place_in_words(file)));
        }
        if places.len() > LISTED_MAX {
            listed.push("and more".to_owned());
        }
        Err(bad_query(format!(
            "this would change files in {} places ({}), so nothing was changed. Name the place with --space, or several \
             in the filter, as in 'space in (a, b)' or 'case in (a, b)'. If all are meant, add --everywhere, or in Python \
             everywhere=True",
            places.len(),
            listed.join(", ")
        )))
    }
}

fn place_in_words(file: &SelectedFile) -> String {
    if !file.case.is_empty() {
        format!("the cases of the team that has {}", file.case)
    } else if file.space.is_empty() {
        "no case or space".to_owned()
    } else {
        format!("the space '{}'", file.space)
    }
}
