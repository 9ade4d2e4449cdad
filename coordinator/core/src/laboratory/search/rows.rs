//! What a filter can ask about a file, in a compact form.

use super::result_cache::ResultCache;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            attributes::{ColumnPlace, PlaceColumns},
            materials::{MaterialRecord, Materials, MaterialsByAge},
            runs::Runs,
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::{
        attributes::{entries::shown_name, visibility::VisibleAttributes},
        intake::{
            case_files::{self, stain_of},
            progress::replaced_scan,
        },
    },
    people::access::{Action, Resource, Subject},
};
use indexmap::{IndexMap, IndexSet};
use microtome_proto::{
    CaseId, MaterialId, Timestamp, attributes::comparable, columns::ColumnDescription, intake::Verdict,
    search::MaterialKind, selection::BriefFile,
};
use std::{collections::BTreeMap, ops::Deref, sync::Arc};
use unicode_normalization::UnicodeNormalization as _;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Current,
    Uploading,
    /// Overwritten, or completed by a later upload.
    Replaced,
}

#[derive(Debug)]
pub struct Row {
    pub id: MaterialId,
    pub sequence: u64,
    pub name: String,
    pub path: String,
    pub has_key: bool,
    pub space: String,
    pub case: String,
    pub case_id: Option<CaseId>,
    /// As the tray has it, without the attribute `stain`.
    pub stain: String,
    pub barcodes: Vec<String>,
    pub kind: MaterialKind,
    pub(crate) verdict: Option<Verdict>,
    pub(crate) created_at: Timestamp,
    /// Of a file in a source.
    pub(crate) modified_at: Option<Timestamp>,
    /// `missing` or `changed`, for a file of a source that has no other copy.
    pub(crate) offline: &'static str,
    pub(crate) standing: Standing,
    /// The first scan of its glass, if this is a later one that replaces it.
    pub(crate) rescan_of: Option<MaterialId>,
    /// For each attribute, the position of its name in the block and the end of its value.
    cells: Vec<(u32, u32)>,
    values: String,
}

/// Neighbouring rows, which share their place and the stored names of their attributes.
#[derive(Debug, Default)]
pub struct RowBlock {
    place: ColumnPlace,
    pub(crate) names: IndexSet<String>,
    pub(crate) rows: Vec<Row>,
    pub(crate) results: ResultCache,
}

/// How a place's columns are read.
#[derive(Debug, Default)]
pub(crate) struct Descriptions {
    /// By their comparable names, in their order.
    pub(crate) columns: IndexMap<String, ColumnDescription>,
    last_sheet: Option<Timestamp>,
}

/// What a caller may do with a file, besides reading it.
#[derive(Debug, Clone, Copy)]
pub struct FileRights {
    pub(crate) attributes: VisibleAttributes,
    pub may_change: bool,
}

impl FileRights {
    pub(crate) fn sees_all_attributes(self) -> bool {
        self.attributes == VisibleAttributes::All
    }
}

/// Reads each place's descriptions once.
#[derive(Default)]
pub(crate) struct DescriptionReader(BTreeMap<ColumnPlace, Arc<Descriptions>>);

impl DescriptionReader {
    pub(crate) fn of(&mut self, view: &dyn StateReader, block: &RowBlock) -> Result<Arc<Descriptions>, StateError> {
        if let Some(known) = self.0.get(&block.place) {
            return Ok(Arc::clone(known));
        }
        let record = view.get_record::<PlaceColumns>(&block.place)?.unwrap_or_default();
        let columns = record.columns.into_iter().map(|column| (comparable(&column.name), column)).collect();
        let descriptions = Arc::new(Descriptions { columns, last_sheet: record.last_sheet });
        self.0.insert(block.place.clone(), Arc::clone(&descriptions));
        Ok(descriptions)
    }
}

impl RowBlock {
    pub(crate) fn load(view: &dyn StateReader, sequences: impl Iterator<Item = u64>) -> Result<Self, StateError> {
        let mut block = Self::default();
        for sequence in sequences {
            if let Some(id) = view.get_record::<MaterialsByAge>(&sequence)?
                && let Some(record) = view.get_record::<Materials>(&id)?
            {
                block.add(view, id, record)?;
            }
        }
        block.rows.shrink_to_fit();
        Ok(block)
    }

    fn add(&mut self, view: &dyn StateReader, id: MaterialId, record: MaterialRecord) -> Result<(), StateError> {
        let case = case_files::case_of(view, &record)?;
        if self.rows.is_empty() {
            self.place = ColumnPlace::of(&record, case.as_ref());
        }
        let mut row = Row {
            standing: standing(view, &id, &record)?,
            id,
            sequence: record.sequence,
            path: path_of(view, &record)?,
            has_key: record.spec.terms.key.is_some(),
            stain: stain_of(view, &record, case.as_ref())?.unwrap_or_default(),
            case: case.map(|case| case.name).unwrap_or_default(),
            barcodes: record.barcodes().map(|(_, code)| code.to_owned()).collect(),
            kind: record.kind(),
            verdict: record.scan().and_then(|scan| scan.verdict),
            created_at: record.created_at,
            modified_at: record.source.as_ref().and_then(|file| file.modified_at()),
            offline: record.offline_state(),
            rescan_of: replaced_scan(&record).cloned(),
            name: record.spec.name,
            space: record.spec.terms.space.unwrap_or_default(),
            case_id: record.spec.terms.case,
            cells: Vec::with_capacity(record.spec.terms.metadata.len()),
            values: String::new(),
        };
        for (name, value) in record.spec.terms.metadata {
            row.values += &value;
            row.cells.push((self.names.insert_full(name).0 as u32, row.values.len() as u32));
        }
        row.values.shrink_to_fit();
        self.rows.push(row);
        Ok(())
    }
}

fn standing(view: &dyn StateReader, id: &MaterialId, record: &MaterialRecord) -> Result<Standing, StateError> {
    if !record.is_complete() {
        return Ok(Standing::Uploading);
    }
    let is_overwritten = record.spec.terms.key.is_some() && !record.is_under_its_key(view, id)?;
    Ok(if is_overwritten || record.spec.lineage.completed_by.is_some() {
        Standing::Replaced
    } else {
        Standing::Current
    })
}

/// Returns the key, or else the name in the folder that the file came from. A result lies beside its slide.
fn path_of(view: &dyn StateReader, record: &MaterialRecord) -> Result<String, StateError> {
    if let Some(key) = &record.spec.terms.key {
        return Ok(key.nfc().collect());
    }
    let mut input = None;
    if let Some(origin) = &record.origin
        && !record.is_published()
        && let Some(run) = view.get_record::<Runs>(&origin.run)?
        && let [id] = run.inputs.as_slice()
    {
        input = view.get_record::<Materials>(id)?;
    }
    let sent = input.as_ref().unwrap_or(record);
    let sent_as = sent.arrival().key.or_else(|| sent.spec.lineage.path.clone()).unwrap_or_default();
    let folder = sent_as.trim_end_matches(|letter| letter != '/');
    Ok(folder.nfc().chain(record.spec.name.nfc()).collect())
}

/// A row as one caller sees it.
#[derive(Debug, Clone)]
pub struct SelectedFile {
    pub(crate) block: Arc<RowBlock>,
    pub(crate) position: usize,
    pub(crate) descriptions: Arc<Descriptions>,
    pub rights: FileRights,
    /// Its position in the selection's columns of results.
    pub(crate) nth: u32,
    /// Whether its case has a later scan of the same glass.
    pub(crate) is_rescanned: bool,
}

impl Deref for SelectedFile {
    type Target = Row;

    fn deref(&self) -> &Row {
        &self.block.rows[self.position]
    }
}

impl SelectedFile {
    /// Reads one file without the index. Returns `None` if it is gone, or the caller may not read it.
    pub(crate) fn load(
        view: &dyn StateReader,
        caller: &Subject,
        id: &MaterialId,
        places: &mut DescriptionReader,
    ) -> Result<Option<Self>, StateError> {
        let Some(record) = view.get_record::<Materials>(id)? else { return Ok(None) };
        if record.is_deleted() || !caller.may(view, Action::Read, Resource::Material(id, &record))? {
            return Ok(None);
        }
        let file = Resource::Material(id, &record);
        let attributes = VisibleAttributes::of(view, caller, file)?;
        let rights = FileRights { attributes, may_change: caller.may(view, Action::Change, file)? };
        let mut block = RowBlock::default();
        block.add(view, id.clone(), record)?;
        let descriptions = places.of(view, &block)?;
        Ok(Some(Self { block: Arc::new(block), position: 0, descriptions, rights, nth: 0, is_rescanned: false }))
    }

    pub fn brief(&self) -> BriefFile {
        let mut brief = BriefFile::new(self.id.clone());
        if !self.space.is_empty() {
            brief.space = Some(self.space.clone());
        }
        if self.has_key {
            brief.key = Some(self.path.clone());
        }
        brief.case.clone_from(&self.case_id);
        brief.is_result = self.kind == MaterialKind::Output;
        brief
    }

    /// Whether it has attributes that the caller sees.
    pub fn has_attributes(&self) -> bool {
        self.cells.iter().any(|(number, _)| self.rights.attributes.includes(&self.block.names[*number as usize]))
    }

    pub fn place(&self) -> &ColumnPlace {
        &self.block.place
    }

    /// When the last sheet was attached in its place.
    pub(crate) fn last_sheet(&self) -> Option<Timestamp> {
        self.descriptions.last_sheet
    }

    /// Takes the comparable form of an attribute's name.
    pub fn description(&self, form: &str) -> Option<&ColumnDescription> {
        self.descriptions.columns.get(form)
    }

    /// The stain from its name or label. A sheet's own column gets no such guess.
    pub fn guessed_stain(&self) -> &str {
        if self.rights.sees_all_attributes() && self.description("stain").is_some() { "" } else { &self.stain }
    }

    /// Returns the value under the first of these stored names that the file has.
    pub(crate) fn attribute(&self, spellings: &[String]) -> Option<&str> {
        for name in spellings {
            if self.rights.attributes.includes(name)
                && let Some(number) = self.block.names.get_index_of(name)
                && let Some(cell) = self.cells.iter().position(|(own, _)| *own as usize == number)
            {
                return Some(self.value(cell));
            }
        }
        None
    }

    pub(crate) fn attributes(&self) -> BTreeMap<&str, &str> {
        let mut all = BTreeMap::new();
        for (cell, (number, _)) in self.cells.iter().enumerate() {
            let name = &self.block.names[*number as usize];
            if self.rights.attributes.includes(name) {
                all.entry(shown_name(name)).or_insert(self.value(cell));
            }
        }
        all
    }

    fn value(&self, cell: usize) -> &str {
        let start = if cell == 0 { 0 } else { self.cells[cell - 1].1 };
        &self.values[start as usize..self.cells[cell].1 as usize]
    }
}
