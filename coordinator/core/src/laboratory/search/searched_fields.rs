//! Reads the searched fields from a stored material. That takes a fraction of the time for the whole record.

use super::{material_group::IndexedMaterial, patients::mark_of_series};
use crate::{
    data::{
        encoding::stored_records::{StateError, decode_part},
        records::{
            materials::{ConcatRole, Materials, intake::IntakeRecord, spec::StoredPlace, stored_state::StoredRemoval},
            place::Place,
        },
    },
    laboratory::cases::spelling::search_form,
    storage::materials::kind::kind_of,
};
use microtome_proto::{Timestamp, deletion::DeletionKind, internal::DicomSeries, material::Owner};
use serde::{Deserialize, de::IgnoredAny};
use std::borrow::Cow;

#[derive(Deserialize)]
struct StoredMaterial<'a> {
    sequence: u64,
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow)]
    media_type: Cow<'a, str>,
    owner: Option<Owner>,
    #[serde(default)]
    terms: StoredPlace,
    #[serde(default)]
    lineage: StoredLineage,
    origin: Option<IgnoredAny>,
    concat: Option<ConcatRole>,
    package_of: Option<IgnoredAny>,
    accessed_at: Option<Timestamp>,
    #[serde(borrow)]
    content: Option<StoredContent<'a>>,
    intake: Option<IntakeRecord>,
    dicom: Option<DicomSeries>,
    trashed_until: Option<IgnoredAny>,
    kept: Option<StoredRemoval>,
    created_at: Timestamp,
    deleted_at: Option<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct StoredLineage {
    is_repeat: bool,
    completed_by: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct StoredContent<'a> {
    kind: &'a str,
    barcode: Option<String>,
}

pub struct SearchedFields {
    pub(super) material: IndexedMaterial,
    pub(super) place: Place,
    /// Folded name, barcodes and key.
    pub(super) text: String,
    /// The [mark](crate::laboratory::search::patients::mark_of) of the patient whom it names.
    pub(super) patient: Option<String>,
    pub(super) is_listed: bool,
}

impl SearchedFields {
    pub fn decode(key: &[u8], bytes: &[u8]) -> Result<Self, StateError> {
        let stored = decode_part::<Materials, StoredMaterial<'_>>(key, bytes)?;
        let is_slide = stored.content.as_ref().map(|content| content.kind != "other");
        let kind = kind_of(stored.origin.is_some(), is_slide, &stored.media_type, &stored.name);
        let scan = stored.intake.and_then(|intake| intake.scan).unwrap_or_default();
        let is_partial = matches!(stored.concat, Some(ConcatRole::Partial { .. })) || stored.lineage.is_repeat;
        let is_replaced = stored.lineage.completed_by.is_some() && stored.trashed_until.is_some();
        let mut place = Place { case: stored.terms.case, space: stored.terms.space, owner: stored.owner };
        if stored.kept.is_some_and(|kept| kept.kind == DeletionKind::Case) {
            // The index has no such case any more.
            place = Place { case: None, space: None, owner: None };
        }
        Ok(Self {
            material: IndexedMaterial {
                sequence: stored.sequence,
                created_at: stored.created_at,
                last_use: stored.accessed_at.unwrap_or(stored.created_at),
                kind,
                is_trashed: stored.trashed_until.is_some(),
                has_key: stored.terms.key.is_some(),
                verdict: scan.verdict,
                text_end: 0,
            },
            place,
            text: stored
                .content
                .and_then(|content| content.barcode)
                .into_iter()
                .chain(scan.codes.into_iter().map(|(_, code)| code))
                .chain(stored.terms.key.filter(|key| *key != stored.name))
                .fold(search_form(&stored.name), |text, code| text + "\n" + &search_form(&code)),
            patient: stored.dicom.as_ref().and_then(mark_of_series),
            is_listed: stored.deleted_at.is_none() && !is_partial && !is_replaced && stored.package_of.is_none(),
        })
    }
}
