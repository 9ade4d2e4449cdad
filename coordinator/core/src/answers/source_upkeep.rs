//! Tells the keeper of a source when to scan, what is known, and what to hash.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::{MaterialRecord, Materials},
            sources::{ScanNotes, SourceChecks, SourceFiles, SourceRecord},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::sources::{
        index::{FAILED, UNJUDGED, UNVERIFIED, WANTED, known},
        work::has_work,
    },
};
use microtome_proto::{
    MaterialId, Timestamp,
    internal::sources::{CheckPosition, FileTask, KnownFile, ScanNote, ScanOrder, SourceMaterial},
};
use std::ops::RangeInclusive;

const KNOWN_PER_PAGE: usize = 1_000;
const CHECKS_PER_PAGE: usize = 64;
/// After a failure, and while files wait.
const RETRY_MS: u64 = 3_000;
/// Scans that nobody has asked for pause this many times as long as they take.
const PAUSE_FACTOR: u64 = 5;
/// The year 3000, which no id has reached.
const LAST_MS: i64 = 32_503_680_000_000;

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
            outside_changes: scans.outside_changes,
        })
    }

    /// Returns the next files for a task.
    pub fn due(
        &self,
        view: &dyn StateReader,
        space: &str,
        at: Timestamp,
        task: FileTask,
        after: Option<CheckPosition>,
    ) -> Result<Vec<DueFile>, StateError> {
        let turn = match task {
            FileTask::Sample => return unsampled(view, space, after),
            FileTask::HashWanted => WANTED,
            FileTask::Hash => UNVERIFIED,
            FileTask::Judge => UNJUDGED,
            FileTask::Retry => FAILED,
        };
        let files = in_turns(view, space, turn..=turn, after.clone())?;
        if task != FileTask::Hash || !files.is_empty() || self.settings.verify_every_s == 0 {
            return Ok(files);
        }
        let too_old = at.as_millis().unsigned_abs().saturating_sub(u64::from(self.settings.verify_every_s) * 1_000);
        in_turns(view, space, FAILED + 1..=too_old, after)
    }
}

type DueFile = (CheckPosition, SourceMaterial);

fn in_turns(
    view: &dyn StateReader,
    space: &str,
    turns: RangeInclusive<u64>,
    mut after: Option<CheckPosition>,
) -> Result<Vec<DueFile>, StateError> {
    if after.as_ref().is_none_or(|(turn, _)| turn < turns.start()) {
        let last_possible = MaterialId::from_random(Timestamp::from_millis(LAST_MS), u128::MAX);
        after = turns.start().checked_sub(1).map(|turn| (turn, last_possible));
    }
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

/// In the order of their ids, which is that of their listing. The keeper goes on after the last one that it has seen.
fn unsampled(view: &dyn StateReader, space: &str, after: Option<CheckPosition>) -> Result<Vec<DueFile>, StateError> {
    let after = after.map(|(_, id)| (space.to_owned(), id));
    let mut files = Vec::new();
    for key in view.scan_keys::<SourceFiles>(&key_encoding::text(space), after.as_ref()) {
        let (_, id) = key?;
        if let Some(record) = view.get_record::<Materials>(&id)?
            && let Some(file) = record.for_reader(&id)
            && !file.has_sample
            && !file.has_failed
        {
            files.push(((0, id), file));
        }
        if files.len() == CHECKS_PER_PAGE {
            break;
        }
    }
    Ok(files)
}

impl MaterialRecord {
    pub fn for_reader(&self, id: &MaterialId) -> Option<SourceMaterial> {
        let file = self.present_source()?;
        Some(SourceMaterial {
            material: id.clone(),
            item: file.item.clone(),
            size: self.size,
            blake3: self.blake3.clone(),
            description: self.description(),
            has_sample: file.sample.is_some(),
            has_failed: file.failure.is_some(),
        })
    }
}

pub fn scan_notes(
    view: &dyn StateReader,
    space: &str,
    after: Option<String>,
) -> Result<Vec<(String, ScanNote)>, StateError> {
    let after = after.map(|after| (space.to_owned(), after));
    let prefix = key_encoding::text(space);
    let entries = view.scan_records::<ScanNotes>(&prefix, after.as_ref()).take(KNOWN_PER_PAGE);
    entries.map(|entry| entry.map(|((_, path), note)| (path, note))).collect()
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
            files.push(KnownFile { has_work: has_work(view, &id, &record)?, ..known(&id, &record, file) });
        }
    }
    Ok(files)
}
