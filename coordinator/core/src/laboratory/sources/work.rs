//! What people have added to a file of a source.

use super::audience::{has_further_writers, has_other_readers};
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            annotations::AnnotationTotals,
            listing::{InScope, ListScope},
            materials::{MaterialRecord, Materials, source_file::SourceFile},
            shares::Shares,
            sources::Sources,
            spaces::CaseOrSpace,
            worklist::{Notes, Topic},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::listing::runs_on::{runs_on, runs_on_folder_of},
};
use microtome_proto::{MaterialId, hold::Hold, limits::NAME_LEN_MAX, share::ShareTarget, source::SourceFileState};

pub(crate) fn name_in(key: &str) -> &str {
    let name = key.rsplit('/').next().unwrap_or(key);
    &name[..name.floor_char_boundary(NAME_LEN_MAX)]
}

/// Whether a person has taken it out of the space of its source.
pub(crate) fn is_filed(record: &MaterialRecord) -> bool {
    record.source.as_ref().is_some_and(|file| record.spec.terms.space.as_ref() != Some(&file.space))
}

pub(crate) fn has_given_name(record: &MaterialRecord) -> bool {
    record.spec.terms.key.as_ref().is_some_and(|key| name_in(key) != record.spec.name)
}

pub(crate) fn is_held(record: &MaterialRecord) -> bool {
    record.whole_hold() != Hold::default()
}

pub(crate) fn is_annotated(view: &dyn StateReader, id: &MaterialId) -> Result<bool, StateError> {
    Ok(view.get_record::<AnnotationTotals>(id)?.is_some())
}

pub(super) fn has_notes(view: &dyn StateReader, id: &MaterialId) -> bool {
    view.scan_keys::<Notes>(&Topic::Material(id.clone()).prefix(), None).next().is_some()
}

pub(crate) fn has_links(view: &dyn StateReader, target: &ShareTarget) -> Result<bool, StateError> {
    for entry in view.scan_records::<Shares>(&[], None) {
        if entry?.1.target == *target {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether it has work that no analysis can make again.
pub(crate) fn has_handwork(
    view: &dyn StateReader,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    Ok(is_filed(record) || !record.spec.terms.metadata.is_empty() || is_annotated(view, id)? || has_notes(view, id))
}

/// Leaves out links, because finding them takes long.
pub(crate) fn has_work(view: &dyn StateReader, id: &MaterialId, record: &MaterialRecord) -> Result<bool, StateError> {
    Ok(has_handwork(view, id, record)?
        || has_given_name(record)
        || record.is_trashed()
        || is_held(record)
        || !runs_on(view, id)?.is_empty()
        || !runs_on_folder_of(view, record)?.is_empty())
}

pub(crate) fn has_work_or_links(
    view: &dyn StateReader,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    Ok(has_work(view, id, record)? || has_links(view, &ShareTarget::Material(id.clone()))?)
}

/// Whether nothing at all has changed since it was listed. Entries of protocol 9 depend on this very rule.
pub(crate) fn is_untouched(
    view: &dyn StateReader,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    // Its name, place, population and holds are parts of its description.
    Ok(record.part_versions.is_empty()
        && record.spec.lineage.claims.is_empty()
        && record.spec.terms.metadata.is_empty()
        && !is_annotated(view, id)?
        && !has_notes(view, id)
        && view.scan_keys::<InScope>(&key_encoding::text(&ListScope::RunsOn(id).text()), None).next().is_none())
}

/// A material with its file in a source.
#[derive(Debug, Clone)]
pub(crate) struct Served {
    pub(crate) id: MaterialId,
    pub(crate) record: MaterialRecord,
    pub(crate) file: SourceFile,
    /// Whether its file is missing, has changed, or is in a detached source.
    pub(crate) is_gone: bool,
}

impl Served {
    /// Leaves out what is deleted or in the trash.
    pub(crate) fn load(view: &dyn StateReader, id: &MaterialId) -> Result<Option<Self>, StateError> {
        let Some(record) = view.get_record::<Materials>(id)? else { return Ok(None) };
        let Some(file) = record.source.as_deref().cloned() else { return Ok(None) };
        if record.is_deleted() || record.is_trashed() {
            return Ok(None);
        }
        let is_detached = view.get_record::<Sources>(&file.space)?.is_none_or(|source| source.is_detached);
        let is_gone = is_detached || file.state != SourceFileState::Present;
        Ok(Some(Self { id: id.clone(), record, file, is_gone }))
    }

    pub(crate) fn place(&self) -> Option<CaseOrSpace> {
        CaseOrSpace::of(&self.record.spec.terms)
    }

    pub(crate) fn gets_other_readers_in(
        &self,
        view: &dyn StateReader,
        place: Option<&CaseOrSpace>,
    ) -> Result<bool, StateError> {
        let own = self.place();
        if has_notes(view, &self.id) && has_further_writers(view, own.as_ref(), place)? {
            return Ok(true);
        }
        has_other_readers(view, own.as_ref(), place)
    }
}
