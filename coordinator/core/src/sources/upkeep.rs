//! Tells the keeper of a source when to scan, what is known, and what to hash.

use super::{
    index::{UNVERIFIED, WANTED, known},
    records::{SourceChecks, SourceFiles, SourceRecord},
};
use crate::{
    annotations::records::AnnotationTotals,
    listing::records::{InScope, ListScope},
    materials::records::{MaterialRecord, Materials},
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
    },
    worklist::records::{Notes, Topic},
};
use microtome_proto::{
    MaterialId, Timestamp,
    internal::sources::{CheckPosition, KnownFile, ScanOrder, SourceMaterial},
};

const KNOWN_PER_PAGE: usize = 1_000;
const CHECKS_PER_PAGE: usize = 64;
/// After a failure, and while files wait.
const RETRY_MS: u64 = 3_000;
/// Scans that nobody has asked for pause this many times as long as they take.
const PAUSE_FACTOR: u64 = 5;

impl SourceRecord {
    /// `is_first` is set by a keeper that has just started, or found the source again.
    pub fn scan_order(&self, at: Timestamp, is_first: bool) -> Option<ScanOrder> {
        let scans = &self.scans;
        if let Some(last) = &scans.last
            && scans.requested <= last.request
        {
            let pause_ms = match self.settings.scan_every_s {
                _ if last.failure.is_some() || last.waiting.count > 0 => RETRY_MS,
                0 => return None,
                seconds => u64::from(seconds) * 1_000,
            };
            if !is_first && at.millis_since(last.ended_at?) < pause_ms.max(PAUSE_FACTOR.saturating_mul(last.took_ms)) {
                return None;
            }
        }
        Some(ScanOrder {
            request: scans.requested,
            revision: scans.revision.clone(),
            accepts_missing: scans.accepts_missing(),
        })
    }

    /// Returns the next files to hash: those that somebody uses, or else the others and those whose last check is too old.
    pub fn unchecked(
        &self,
        view: &dyn StateReader,
        space: &str,
        at: Timestamp,
        are_wanted: bool,
        after: Option<CheckPosition>,
    ) -> Result<Vec<(CheckPosition, SourceMaterial)>, StateError> {
        let turns = match self.settings.verify_every_s {
            _ if are_wanted => WANTED..=WANTED,
            0 => UNVERIFIED..=UNVERIFIED,
            seconds => {
                UNVERIFIED..=at.as_millis().unsigned_abs().saturating_sub(u64::from(seconds) * 1_000).max(UNVERIFIED)
            }
        };
        let after = after.map(|after| (space.to_owned(), after));
        let mut files = Vec::new();
        for key in view.scan_keys::<SourceChecks>(&key_encoding::text(space), after.as_ref()) {
            let (_, (turn, id)) = key?;
            if turn > *turns.end() || files.len() == CHECKS_PER_PAGE {
                break;
            }
            if turns.contains(&turn)
                && let Some(record) = view.get_record::<Materials>(&id)?
            {
                files.extend(record.for_reader(&id).map(|file| ((turn, id), file)));
            }
        }
        Ok(files)
    }
}

impl MaterialRecord {
    pub fn for_reader(&self, id: &MaterialId) -> Option<SourceMaterial> {
        Some(SourceMaterial {
            material: id.clone(),
            item: self.present_source()?.item.clone(),
            size: self.size,
            blake3: self.blake3.clone(),
            description: self.description(),
        })
    }
}

pub fn known_files(
    view: &dyn StateReader,
    space: &str,
    after: Option<MaterialId>,
) -> Result<Vec<KnownFile>, StateError> {
    let after = after.map(|after| (space.to_owned(), after));
    let mut files = Vec::new();
    for entry in view.scan_records::<SourceFiles>(&key_encoding::text(space), after.as_ref()).take(KNOWN_PER_PAGE) {
        let ((_, id), deleted) = entry?;
        if let Some(file) = deleted {
            files.push(file);
        } else if let Some(record) = view.get_record::<Materials>(&id)?
            && let Some(file) = &record.source
        {
            files.push(KnownFile {
                has_work: has_work(view, &id, &record)?,
                is_annotated: is_annotated(view, &id)?,
                ..known(&id, &record, file)
            });
        }
    }
    Ok(files)
}

fn is_annotated(view: &dyn StateReader, id: &MaterialId) -> Result<bool, StateError> {
    Ok(view.get_record::<AnnotationTotals>(id)?.is_some())
}

pub(super) fn has_work(view: &dyn StateReader, id: &MaterialId, record: &MaterialRecord) -> Result<bool, StateError> {
    // Its name, place, population and holds are parts of its description.
    Ok(!record.part_versions.is_empty()
        || !record.spec.lineage.claims.is_empty()
        || !record.spec.terms.metadata.is_empty()
        || is_annotated(view, id)?
        || view.scan_keys::<Notes>(&Topic::Material(id.clone()).prefix(), None).next().is_some()
        || view.scan_keys::<InScope>(&key_encoding::text(&ListScope::RunsOn(id).text()), None).next().is_some())
}
