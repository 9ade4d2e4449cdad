//! The one way to say which files are meant. Lists, searches, batches, schedules, tables and sheets all begin here.
//!
//! A selection visits the groups of the search index that its caller may read. Their [rows] are loaded when a selection first
//! needs them, so a cluster pays only for the places that are used as tables.

pub mod columns;
mod comparison;
pub mod filter;
pub mod page;
mod parser;
pub mod rows;
mod tokens;
pub(crate) mod values;

use self::{
    columns::KnownColumns,
    filter::Filter,
    rows::{SelectedFile, Standing},
};
use crate::{
    listing::pagination::{PresentError, bad_query},
    search::{material_group::IndexedMaterial, visible::VisibleIndex},
    state::reader::SharedState,
};
use microtome_proto::{search::MaterialKind, selection::Selection};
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
    to_change: bool,
    pub filter: Filter,
    pub among: Among,
    /// For a schedule, whose space may lack a column for a while.
    pub allows_unknown_columns: bool,
}

#[derive(Default)]
pub struct Selected {
    pub files: Vec<SelectedFile>,
    pub columns: KnownColumns,
    /// Files in the place that cannot be judged yet.
    pub uploading: u32,
    pub notes: Vec<String>,
}

impl Selector {
    pub fn new(selection: &Selection) -> Result<Self, PresentError> {
        let to_change = selection.to_change == Some(true);
        let filter =
            selection.filter.as_deref().map(|text| parser::parse(text, to_change)).transpose().map_err(bad_filter)?;
        Ok(Self {
            space: selection.space.clone(),
            prefix: selection.prefix.as_deref().unwrap_or_default().nfc().collect(),
            to_change,
            filter: filter.unwrap_or_default(),
            among: Among::Current,
            allows_unknown_columns: false,
        })
    }

    pub fn select(&self, index: &VisibleIndex<'_>, state: &impl SharedState) -> Result<Selected, PresentError> {
        let takes_results = self.among != Among::Current || self.filter.names_outputs();
        let is_wanted = |material: &IndexedMaterial| {
            material.is_trashed == (self.among == Among::Trash)
                && (takes_results || material.has_key || material.kind != MaterialKind::Output)
        };
        let mut selected = Selected::default();
        selected.files = index.files(self.space.as_deref(), &is_wanted, state)?;
        selected.columns = KnownColumns::of(&selected.files);
        let mut filter = self.filter.bind(&selected.columns, self.allows_unknown_columns).map_err(bad_filter)?;
        let mistaken_column = self.filter.mistaken_column(&selected.columns, &selected.files);
        if self.to_change
            && let Some(reason) = mistaken_column
        {
            return Err(bad_filter(reason));
        }
        selected.files.retain(|file| {
            let key: &str = if file.has_key { &file.path } else { "" };
            if !key.starts_with(&self.prefix) {
                return false;
            }
            if self.among == Among::Current && file.standing != Standing::Current {
                selected.uploading += u32::from(file.standing == Standing::Uploading);
                return false;
            }
            filter.matches(file)
        });
        selected.notes = filter.notes();
        selected.notes.extend(mistaken_column);
        if selected.uploading > 0 {
            selected
                .notes
                .push(format!("files that are left out, because their upload has not ended: {}", selected.uploading));
        }
        Ok(selected)
    }

    /// Tries the filter on a file that may lie anywhere.
    pub(crate) fn matches(&self, file: &SelectedFile) -> bool {
        let columns = KnownColumns::of(std::slice::from_ref(file));
        self.filter.bind(&columns, true).is_ok_and(|mut filter| filter.matches(file))
    }
}

impl Selected {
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
