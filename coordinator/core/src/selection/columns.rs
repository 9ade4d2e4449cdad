//! The columns of a selection: those that every file has, and the attributes.

use super::rows::SelectedFile;
use crate::attributes::entries::shown_name;
use microtome_proto::{attributes::comparable, case_number::fold, intake::Verdict, search::MaterialKind};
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
}

pub const FIELDS: [(&str, Field); 9] = [
    ("path", Field::Path),
    ("name", Field::Name),
    ("space", Field::Space),
    ("case", Field::Case),
    ("stain", Field::Stain),
    ("kind", Field::Kind),
    ("verdict", Field::Verdict),
    ("barcode", Field::Barcode),
    ("created", Field::Created),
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
            Self::Stain => &file.stain,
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
        })
    }
}

/// A field, an attribute, or for the stain both.
#[derive(Debug, Clone, Default)]
pub(super) struct Column {
    pub(super) field: Option<Field>,
    /// The attribute's stored names.
    pub(super) spellings: Vec<String>,
}

impl Column {
    pub(super) fn of<'a>(&self, file: &'a SelectedFile) -> Cow<'a, str> {
        match (file.attribute(&self.spellings), self.field) {
            (Some(value), _) => Cow::Borrowed(value.trim()),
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
}

/// The columns that a caller may know of.
#[derive(Debug, Default)]
pub struct KnownColumns {
    stored_names: BTreeSet<String>,
    /// Those that are not empty for all files.
    fields: Vec<&'static str>,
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
        known
    }

    pub(super) fn names(&self) -> Vec<String> {
        let mut attributes: Vec<_> = self.stored_names.iter().map(|name| column_name(shown_name(name))).collect();
        attributes.sort_by_cached_key(|name| (comparable(name), name.clone()));
        attributes.dedup();
        attributes.retain(|name| !self.fields.contains(&name.as_str()));
        self.fields.iter().map(|name| (*name).to_owned()).chain(attributes).collect()
    }

    /// Returns one spelling of each attribute.
    pub fn attributes(&self) -> Vec<String> {
        let by_form: BTreeMap<_, _> =
            self.stored_names.iter().map(|name| (comparable(name), shown_name(name))).collect();
        by_form.into_values().map(str::to_owned).collect()
    }

    pub(super) fn spellings(&self, attribute: &str) -> Vec<String> {
        let wanted = comparable(attribute);
        self.stored_names.iter().filter(|name| comparable(name) == wanted).cloned().collect()
    }

    /// A sheet's `Case` means its attribute, and `case` the field.
    pub(super) fn find(&self, name: &str) -> Result<Column, String> {
        let spellings = self.spellings(name.strip_prefix(ATTRIBUTE_PREFIX).unwrap_or(name));
        let field = Field::named(comparable(name).trim_start_matches(FIELD_PREFIX));
        if field == Some(Field::Stain) {
            Ok(Column { field, spellings })
        } else if Field::named(name).is_none() && !spellings.is_empty() {
            Ok(Column { field: None, spellings })
        } else if field.is_some() {
            Ok(Column { field, spellings: Vec::new() })
        } else {
            Err(self.unknown(name))
        }
    }

    fn unknown(&self, name: &str) -> String {
        let mut names: Vec<_> = FIELDS.iter().map(|(own, _)| (*own).to_owned()).collect();
        names.extend(self.names().into_iter().filter(|own| Field::named(own).is_none()));
        let name = format!("{name:.100}");
        let likeness = |other: &&String| strsim::jaro_winkler(&fold(&name), &fold(other));
        let nearest = names.iter().max_by(|one, other| likeness(one).total_cmp(&likeness(other)));
        let nearest = nearest.cloned().unwrap_or_default();
        if names.len() > LISTED_MAX {
            names.splice(LISTED_MAX.., ["…".to_owned()]);
        }
        let hint = if name.contains('.') { " Results cannot be filtered." } else { "" };
        format!("there is no column '{name}': the nearest is '{nearest}'.{hint} The columns are {}", names.join(", "))
    }
}
