//! The columns of a selection: those that every file has, the attributes, and the results that it asks about.

use super::result_columns::ResultColumn;
use crate::laboratory::{attributes::entries::shown_name, search::rows::SelectedFile};
use indexmap::IndexMap;
use microtome_proto::{
    attributes::comparable, case_number::fold, columns::ColumnDescription, intake::Verdict, search::MaterialKind,
};
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Names an attribute even if every file has a column of that name.
pub const ATTRIBUTE_PREFIX: &str = "attribute.";
/// Names one of the columns that every file has, even if there is such an attribute.
pub(super) const FIELD_PREFIX: &str = "file.";
/// Columns that an error lists.
const LISTED_MAX: usize = 40;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Field {
    Path,
    Name,
    Space,
    Case,
    Stain,
    Kind,
    Verdict,
    Barcode,
    Created,
    Modified,
    Offline,
    Rescanned,
}

pub const FIELDS: [(&str, Field); 12] = [
    ("path", Field::Path),
    ("name", Field::Name),
    ("space", Field::Space),
    ("case", Field::Case),
    ("stain", Field::Stain),
    ("kind", Field::Kind),
    ("verdict", Field::Verdict),
    ("barcode", Field::Barcode),
    ("created", Field::Created),
    // Without the prefix, they would take the names of people's attributes.
    ("file.modified", Field::Modified),
    ("file.offline", Field::Offline),
    ("file.rescanned", Field::Rescanned),
];

impl Field {
    pub fn named(name: &str) -> Option<Self> {
        FIELDS.iter().find(|(own, _)| *own == name).map(|(_, field)| *field)
    }

    fn of(self, file: &SelectedFile) -> Cow<'_, str> {
        Cow::Borrowed(match self {
            Self::Path => &file.path,
            Self::Name => &file.name,
            Self::Space => &file.space,
            Self::Case => &file.case,
            Self::Stain => file.guessed_stain(),
            Self::Kind => match file.kind {
                MaterialKind::Slide => "slide",
                MaterialKind::Output => "output",
                MaterialKind::Other => "other",
            },
            Self::Verdict => match file.verdict {
                Some(Verdict::Good) => "good",
                Some(Verdict::Look) => "look",
                _ => "",
            },
            Self::Barcode => file.barcodes.first().map_or("", String::as_str),
            Self::Created => return Cow::Owned(file.created_at.to_string()),
            Self::Modified => return file.modified_at.map(|at| at.to_string().into()).unwrap_or_default(),
            Self::Offline => file.offline,
            Self::Rescanned if file.is_rescanned => "yes",
            Self::Rescanned => "",
        })
    }
}

/// A field, an attribute, for the stain both, or a result.
#[derive(Debug, Clone, Default)]
pub(super) struct Column {
    pub(super) field: Option<Field>,
    /// The attribute's stored names.
    pub(super) spellings: Vec<String>,
    pub(super) form: String,
    pub(super) result: Option<Arc<ResultColumn>>,
}

impl Column {
    pub(super) fn description<'a>(&self, file: &'a SelectedFile) -> Option<&'a ColumnDescription> {
        if self.spellings.is_empty() { None } else { file.description(&self.form) }
    }

    /// Returns a file's value as it was typed, or an empty text if it is missing.
    pub(super) fn of<'a>(&'a self, file: &'a SelectedFile) -> Cow<'a, str> {
        if let Some(result) = &self.result {
            return Cow::Borrowed(result.of(file).text());
        }
        match (file.attribute(&self.spellings).map(str::trim), self.field) {
            (Some(value), _) if self.description(file).is_some_and(|it| it.is_missing(value)) => Cow::Borrowed(""),
            (Some(value), _) => Cow::Borrowed(value),
            (None, Some(field)) => field.of(file),
            (None, None) => Cow::Borrowed(""),
        }
    }
}

/// Returns the name by which a filter means an attribute.
fn column_name(attribute: &str) -> String {
    if attribute.eq_ignore_ascii_case("stain") {
        "stain".to_owned()
    } else if Field::named(attribute).is_some() || attribute.starts_with(ATTRIBUTE_PREFIX) {
        format!("{ATTRIBUTE_PREFIX}{attribute}")
    } else {
        attribute.to_owned()
    }
}

impl SelectedFile {
    /// Returns its values by column, without empty ones.
    pub fn cells(&self) -> BTreeMap<String, String> {
        let fields = FIELDS.iter().map(|(name, field)| ((*name).to_owned(), field.of(self).into_owned()));
        let attributes = self.attributes().into_iter().map(|(name, value)| (column_name(name), value.to_owned()));
        fields.chain(attributes).filter(|(_, value)| !value.is_empty()).collect()
    }

    /// Returns how the attribute behind one of its [cells](Self::cells) is read.
    pub(crate) fn description_of_cell(&self, column: &str) -> Option<&ColumnDescription> {
        if column != "stain" && Field::named(column).is_some() {
            return None;
        }
        self.description(&comparable(column.strip_prefix(ATTRIBUTE_PREFIX).unwrap_or(column)))
    }
}

/// The columns that a caller may know of.
#[derive(Debug, Default)]
pub struct KnownColumns {
    stored_names: BTreeSet<String>,
    /// Those that are not empty for all files.
    fields: Vec<&'static str>,
    /// By their comparable names, in their order. Of places that differ, the first counts.
    pub(crate) described: IndexMap<String, ColumnDescription>,
    /// By the names under which the selection has asked for them.
    pub(super) results: BTreeMap<String, Arc<ResultColumn>>,
}

impl KnownColumns {
    pub(super) fn of(files: &[SelectedFile]) -> Self {
        let mut known = Self::default();
        for neighbours in files.chunk_by(|one, other| Arc::ptr_eq(&one.block, &other.block)) {
            for name in &neighbours[0].block.names {
                if !known.stored_names.contains(name)
                    && neighbours.iter().any(|file| file.attribute(std::slice::from_ref(name)).is_some())
                {
                    known.stored_names.insert(name.clone());
                }
            }
        }
        for (name, field) in FIELDS {
            if files.iter().any(|file| !field.of(file).is_empty()) {
                known.fields.push(name);
            }
        }
        let forms: BTreeSet<_> = known.stored_names.iter().map(|name| comparable(name)).collect();
        let neighbours = files.chunk_by(|one, other| Arc::ptr_eq(&one.descriptions, &other.descriptions));
        let places: BTreeMap<_, _> = neighbours.map(|files| (files[0].place(), &files[0].descriptions)).collect();
        for (form, column) in places.into_values().flat_map(|place| &place.columns) {
            if forms.contains(form) && !known.described.contains_key(form) {
                known.described.insert(form.clone(), column.clone());
            }
        }
        known
    }

    pub(super) fn names(&self) -> Vec<String> {
        let mut attributes: Vec<_> = self.stored_names.iter().map(|name| column_name(shown_name(name))).collect();
        attributes.sort_by_cached_key(|name| (self.position_of(name), comparable(name), name.clone()));
        attributes.dedup();
        attributes.retain(|name| !self.fields.contains(&name.as_str()));
        self.fields.iter().map(|name| (*name).to_owned()).chain(attributes).collect()
    }

    /// Attributes without a description come last.
    pub(crate) fn position_of(&self, column: &str) -> usize {
        let form = comparable(column.strip_prefix(ATTRIBUTE_PREFIX).unwrap_or(column));
        self.described.get_index_of(&form).unwrap_or(usize::MAX)
    }

    /// Returns the spelling of an attribute that a person has named.
    pub(crate) fn attribute_named(&self, name: &str) -> Result<String, String> {
        match self.spellings(name.strip_prefix(ATTRIBUTE_PREFIX).unwrap_or(name)).first() {
            Some(stored) => Ok(shown_name(stored).to_owned()),
            None => Err(unknown(name, self.attributes())),
        }
    }

    /// Returns one spelling of each attribute.
    pub fn attributes(&self) -> Vec<String> {
        let by_form: BTreeMap<_, _> =
            self.stored_names.iter().map(|name| (comparable(name), shown_name(name))).collect();
        by_form.into_values().map(str::to_owned).collect()
    }

    pub(crate) fn spellings(&self, attribute: &str) -> Vec<String> {
        let wanted = comparable(attribute);
        self.stored_names.iter().filter(|name| comparable(name) == wanted).cloned().collect()
    }

    /// A sheet's `Case` means its attribute, and `case` the field. An attribute goes before a result of the same name.
    pub(super) fn lookup(&self, name: &str) -> Option<Column> {
        let attribute = name.strip_prefix(ATTRIBUTE_PREFIX).unwrap_or(name);
        let column = Column { spellings: self.spellings(attribute), form: comparable(attribute), ..Column::default() };
        let form = comparable(name);
        let field = Field::named(&form).or_else(|| Field::named(form.trim_start_matches(FIELD_PREFIX)));
        if field == Some(Field::Stain) {
            Some(Column { field, ..column })
        } else if Field::named(name).is_none() && !column.spellings.is_empty() {
            Some(column)
        } else if field.is_some() {
            Some(Column { field, ..Column::default() })
        } else {
            Some(Column { result: Some(Arc::clone(self.results.get(name)?)), ..Column::default() })
        }
    }

    pub(super) fn find(&self, name: &str) -> Result<Column, String> {
        self.lookup(name).ok_or_else(|| {
            let mut names: Vec<_> = FIELDS.iter().map(|(own, _)| (*own).to_owned()).collect();
            names.retain(|own| !own.starts_with(FIELD_PREFIX) || self.fields.contains(&own.as_str()));
            names.extend(self.names().into_iter().filter(|own| Field::named(own).is_none()));
            unknown(name, names)
        })
    }
}

pub(super) fn unknown(name: &str, mut names: Vec<String>) -> String {
    let name = format!("{name:.100}");
    let likeness = |other: &&String| strsim::jaro_winkler(&fold(&name), &fold(other));
    let Some(nearest) = names.iter().max_by(|one, other| likeness(one).total_cmp(&likeness(other))).cloned() else {
        return format!("there is no column '{name}'");
    };
    if names.len() > LISTED_MAX {
        names.splice(LISTED_MAX.., ["…".to_owned()]);
    }
    format!("there is no column '{name}': the nearest is '{nearest}'. The columns are {}", names.join(", "))
}
