//! The one way to say which files are meant. Lists, searches, batches, schedules, tables and sheets all begin here.
//!
//! A selection visits the groups of the search index that its caller may read. Their
//! [rows](crate::laboratory::search::rows) are loaded when a selection first needs them, so a cluster pays only for the
//! places that are used as tables.

pub mod columns;
mod comparison;
mod corrections;
pub mod describing;
pub mod filter;
mod overview;
pub mod page;
pub mod page_cells;
mod parser;
mod places;
mod rescans;
mod result_columns;
mod slips;
mod tokens;
pub mod undo_plan;
mod words;

use crate::{
    data::{
        records::attributes::ColumnPlace,
        state::{
            pagination::{PresentError, bad_query},
            reader::SharedState,
        },
    },
    laboratory::{
        attributes::values,
        search::{
            material_group::IndexedMaterial,
            rows::{SelectedFile, Standing},
            visible::VisibleIndex,
        },
    },
};
use columns::KnownColumns;
use filter::Filter;
use microtome_proto::{limits::RESULT_COLUMNS_MAX, path_prefix, search::MaterialKind, selection::Selection};
use result_columns::ResultColumn;
use std::{collections::BTreeSet, sync::Arc};
use unicode_normalization::UnicodeNormalization as _;

/// The files among which a selection chooses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Among {
    /// Complete files that nothing has replaced. Results without a key count only if the filter asks for their kind.
    Current,
    /// All that a list has, also results and unfinished uploads.
    Listed,
    Trash,
}

#[derive(Debug)]
pub struct Selector {
    space: Option<String>,
    prefix: String,
    whole_names: bool,
    to_change: bool,
    everywhere: bool,
    with_trash: bool,
    /// For a sheet, which changes only some of the files. Its caller uses [`Selected::check_places`].
    pub defers_places: bool,
    pub filter: Filter,
    pub among: Among,
    /// A schedule's space may lack a column or a folder for a while. Its filter has no results.
    pub is_scheduled: bool,
    /// The column by which the files will be sorted.
    pub sort: Option<String>,
    /// The columns whose values will be counted or plotted.
    pub summarised: Vec<String>,
}

#[derive(Default)]
pub struct Selected {
    pub files: Vec<SelectedFile>,
    pub columns: KnownColumns,
    /// Files in the place that cannot be judged yet.
    pub uploading: u32,
    pub notes: Vec<String>,
    /// The places in which a change must be asked for by name, if it reaches several.
    unnamed_places: BTreeSet<ColumnPlace>,
}

impl Selector {
    pub fn new(selection: &Selection) -> Result<Self, PresentError> {
        let to_change = selection.to_change == Some(true);
        let filter =
            selection.filter.as_deref().map(|text| parser::parse(text, to_change)).transpose().map_err(bad_filter)?;
        Ok(Self {
            space: selection.space.clone(),
            prefix: selection.prefix.as_deref().unwrap_or_default().nfc().collect(),
            whole_names: selection.whole_names == Some(true),
            to_change,
            everywhere: selection.everywhere == Some(true),
            with_trash: selection.with_trash == Some(true),
            defers_places: false,
            filter: filter.unwrap_or_default(),
            among: Among::Current,
            is_scheduled: false,
            sort: None,
            summarised: Vec::new(),
        })
    }

    pub fn select(&self, index: &VisibleIndex<'_>, state: &impl SharedState) -> Result<Selected, PresentError> {
        let mut files = self.files_among(self.among, index, state)?;
        // They count for the checks, and are left out at the end.
        let mut other_side = BTreeSet::new();
        if self.with_trash {
            let among = if self.among == Among::Trash { Among::Current } else { Among::Trash };
            let others = self.files_among(among, index, state)?;
            other_side.extend(others.iter().map(|file| file.sequence));
            files.extend(others);
        }
        let columns = KnownColumns::of(&files);
        let mut selected = Selected { files, columns, ..Selected::default() };
        self.keep_under_prefix(&mut selected.files)?;
        self.keep_candidates(&mut selected, &other_side);
        if !self.is_scheduled {
            self.load_results(&mut selected, index, state)?;
        }
        let mut filter = self.filter.bind(&selected.columns, self.is_scheduled).map_err(bad_filter)?;
        let mistaken_column = self.filter.mistaken_column(&selected.columns, &selected.files);
        if self.to_change
            && let Some(reason) = mistaken_column
        {
            return Err(bad_filter(reason));
        }
        if mistaken_column.is_none() {
            selected.notes.extend(self.filter.absent_values(&selected.columns, &selected.files));
        }
        selected.files.retain(|file| filter.matches(file));
        selected.notes.extend(filter.notes());
        if self.to_change && !self.everywhere && self.space.is_none() {
            selected.unnamed_places = self.filter.unnamed_places(&selected.columns, &selected.files);
        }
        if !self.defers_places {
            selected.check_places(selected.files.iter().filter(|file| self.counts_by_itself(file)))?;
        }
        selected.files.retain(|file| !other_side.contains(&file.sequence));
        selected.notes.extend(mistaken_column);
        selected.notes.extend(rescans::note(&selected.files));
        if selected.uploading > 0 {
            selected
                .notes
                .push(format!("files that are left out, because their upload has not ended: {}", selected.uploading));
        }
        Ok(selected)
    }

    fn files_among(
        &self,
        among: Among,
        index: &VisibleIndex<'_>,
        state: &impl SharedState,
    ) -> Result<Vec<SelectedFile>, PresentError> {
        let takes_results = among != Among::Current || self.filter.names_outputs();
        let is_wanted = |material: &IndexedMaterial| {
            material.is_trashed == (among == Among::Trash)
                && (takes_results || material.has_key || material.kind != MaterialKind::Output)
        };
        let mut files = index.files(self.space.as_deref(), &is_wanted, state)?;
        rescans::mark(&mut files);
        Ok(files)
    }

    /// A result without a key goes with its slide.
    fn counts_by_itself(&self, file: &SelectedFile) -> bool {
        file.has_key || file.kind != MaterialKind::Output || self.filter.names_outputs()
    }

    fn keep_under_prefix(&self, files: &mut Vec<SelectedFile>) -> Result<(), PresentError> {
        if self.prefix.is_empty() {
            return Ok(());
        }
        files.retain(|file| file.has_key && file.path.starts_with(&self.prefix));
        let is_covered = |file: &SelectedFile| path_prefix::covers(&self.prefix, &file.path, self.whole_names);
        if !self.is_scheduled
            && !files.iter().any(is_covered)
            && let Some(other) = files.first()
        {
            return Err(bad_query(path_prefix::within_a_name(&self.prefix, &other.path)));
        }
        files.retain(is_covered);
        Ok(())
    }

    /// Leaves out the files that no filter can choose.
    fn keep_candidates(&self, selected: &mut Selected, other_side: &BTreeSet<u64>) {
        // An earlier version of a source's file has lost its key, but can be asked for.
        let takes_offline = self.filter.names_column("file.offline");
        selected.files.retain(|file| {
            let must_be_current = if other_side.contains(&file.sequence) {
                self.among == Among::Trash
            } else {
                self.among == Among::Current
            };
            if must_be_current && file.standing != Standing::Current && (file.offline.is_empty() || !takes_offline) {
                selected.uploading += u32::from(file.standing == Standing::Uploading);
                return false;
            }
            true
        });
    }

    fn load_results(
        &self,
        selected: &mut Selected,
        index: &VisibleIndex<'_>,
        state: &impl SharedState,
    ) -> Result<(), PresentError> {
        for (nth, file) in (0..).zip(&mut selected.files) {
            file.nth = nth;
        }
        let summarised = self.summarised.iter().map(String::as_str);
        for name in self.filter.column_names().chain(self.sort.as_deref()).chain(summarised) {
            if !name.contains('.') || selected.columns.lookup(name).is_some() {
                continue;
            }
            if selected.columns.results.len() == RESULT_COLUMNS_MAX {
                return Err(bad_filter(format!("at most {RESULT_COLUMNS_MAX} different results can be compared")));
            }
            // The filter names the nearest column.
            let Some(column) = ResultColumn::load(name, self.space.as_deref(), &selected.files, index, state)? else {
                break;
            };
            if self.to_change
                && let Some(reason) = column.note_on_regions(name, &selected.files)
            {
                return Err(bad_filter(format!("there are {reason}. Nothing was changed")));
            }
            selected.notes.extend(column.notes(name, &selected.files));
            selected.columns.results.insert(name.to_owned(), Arc::new(column));
        }
        Ok(())
    }

    /// Tries the filter on a file that may lie anywhere.
    pub(crate) fn matches(&self, file: &SelectedFile) -> bool {
        let columns = KnownColumns::of(std::slice::from_ref(file));
        self.filter.bind(&columns, true).is_ok_and(|mut filter| filter.matches(file))
    }
}

impl Selected {
    /// Returns the name of a result that its filter or its sorting has.
    pub fn compared_result(&self) -> Option<&str> {
        self.columns.results.keys().next().map(String::as_str)
    }

    /// Whether a file in its places has it.
    pub fn has_attribute(&self, name: &str) -> bool {
        !self.columns.spellings(name).is_empty()
    }

    /// Returns an attribute's value for each file. It is empty where a file lacks it.
    pub fn values_of(&self, attribute: &str) -> Vec<&str> {
        let spellings = self.columns.spellings(attribute);
        self.files.iter().map(|file| file.attribute(&spellings).unwrap_or_default()).collect()
    }

    pub fn sort_by_path(&mut self) {
        self.files.sort_unstable_by(|one, other| {
            values::natural_order(&one.path, &other.path).then(one.sequence.cmp(&other.sequence))
        });
    }
}

fn bad_filter(reason: impl std::fmt::Display) -> PresentError {
    bad_query(format!("in the filter, {reason}"))
}
