//! Counts what is left to do in a case.

use super::{case_check::CaseCheck, case_files::scans_of, completeness::count_arrived, sources::SlideReader};
use crate::data::{
    encoding::stored_records::StateError,
    records::{
        annotations::{Annotations, AnnotationsById},
        cases::{CaseRecord, Cases},
        materials::{Found, MaterialRecord},
        worklist::{NoteContent, Notes, Notices, SlideReaders, Topic},
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{CaseId, MaterialId, ShareId, material::Content, worklist::CaseProgress};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn of_case(
    view: &dyn StateReader,
    id: &CaseId,
    case: &CaseRecord,
    slides: &[Found],
    reader: &str,
) -> Result<CaseProgress, StateError> {
    let rule = SlideReader::for_case(view, &case.team, &case.name)?;
    let mut progress = CaseProgress::default();
    progress.arrived = count_arrived(view, id, slides)?.into();
    progress.waiting = CaseCheck::new(view, &rule, Some(id.clone()), &case.name).count_waiting()?;
    progress.open_questions = count_open_questions(view, &Topic::Case(id.clone()))?;
    progress.rescanned = rescanned(slides);
    for (slide, record) in slides {
        progress.open_questions += count_open_questions(view, &Topic::Material(slide.clone()))?;
        progress.foreign += u64::from(record.relation().is_some_and(|relation| relation.is_foreign));
        if progress.rescanned.contains(slide) {
            continue;
        }
        if view.get_record::<SlideReaders>(&(slide.clone(), reader.to_owned()))?.is_some() {
            progress.seen += 1;
        } else {
            progress.unseen += 1;
        }
    }
    Ok(progress)
}

pub fn count_missing(view: &dyn StateReader, case: &CaseId) -> Result<u64, StateError> {
    let Some(expected) = view.get_record::<Cases>(case)?.and_then(|case| case.expected_slides) else { return Ok(0) };
    Ok(expected.saturating_sub(count_arrived(view, case, &scans_of(view, case)?)?).into())
}

/// A damaged scan, or one that is in doubt, replaces none.
fn is_sound_scan(record: &MaterialRecord) -> bool {
    !record.relation().is_some_and(|it| it.is_foreign) && matches!(record.content, Some(Content::Slide { .. }))
}

/// Returns the first scan of its glass, if it replaces that.
pub(crate) fn replaced_scan(record: &MaterialRecord) -> Option<&MaterialId> {
    if !is_sound_scan(record) {
        return None;
    }
    record.relation()?.rescan_of.as_ref()
}

/// Returns the scans of which there is a later one.
pub fn rescanned<'a>(slides: impl IntoIterator<Item = &'a Found>) -> Vec<MaterialId> {
    let mut by_glass = BTreeMap::<_, BTreeSet<_>>::new();
    for (id, record) in slides {
        if !is_sound_scan(record) {
            continue;
        }
        let first = record.relation().and_then(|it| it.rescan_of.as_ref());
        by_glass.entry(first.unwrap_or(id)).or_default().insert((record.sequence, id));
    }
    by_glass.into_values().flat_map(|scans| scans.into_iter().rev().skip(1)).map(|(_, id)| id.clone()).collect()
}

/// A note to somebody, or on an annotation, is a question unless it answers one.
fn count_open_questions(view: &dyn StateReader, topic: &Topic) -> Result<u64, StateError> {
    let mut unanswered = Vec::new();
    for entry in view.scan_records::<Notes>(&topic.prefix(), None) {
        let ((_, number), record) = entry?;
        let note = record.content;
        let is_from_intake_or_guest = note.by.is_empty() || note.by.parse::<ShareId>().is_ok();
        if is_from_intake_or_guest {
            continue;
        }
        let before = unanswered.len();
        unanswered.retain(|(_, question)| !answers(&note, question));
        if unanswered.len() == before && (note.to.is_some() || note.annotation.is_some()) {
            unanswered.push((number, note));
        }
    }
    let mut count = 0;
    for (number, question) in unanswered {
        count += u64::from(is_still_asked(view, topic, number, question)?);
    }
    Ok(count)
}

fn answers(note: &NoteContent, question: &NoteContent) -> bool {
    if note.annotation != question.annotation || note.by == question.by {
        return false;
    }
    note.annotation.is_some() || question.to.as_ref().is_some_and(|to| to.as_str() == note.by)
}

/// Its addressee may have dismissed it, or its annotation may be deleted.
fn is_still_asked(
    view: &dyn StateReader,
    topic: &Topic,
    number: u64,
    question: NoteContent,
) -> Result<bool, StateError> {
    if let Some(to) = question.to {
        return Ok(view.get_record::<Notices>(&(to, number))?.is_some());
    }
    if let Topic::Material(slide) = topic
        && let Some(annotation) = question.annotation
        && let Some(version) = view.get_record::<AnnotationsById>(&(slide.clone(), annotation))?
    {
        return Ok(view.get_record::<Annotations>(&(slide.clone(), version))?.is_some_and(|it| it.feature.is_some()));
    }
    Ok(false)
}
