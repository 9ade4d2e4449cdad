//! The one list of what scans have left out or doubt.

use super::{
    index::FAILED,
    work::{Served, has_work_or_links},
};
use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{
        materials::{Materials, source_file::Question},
        sources::{ScanNotes, SourceChecks, SourceFiles, SourceQuestions},
    },
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    MaterialId,
    internal::sources::{KnownFile, ScanNote, shown_path},
    source::{ScannedFiles, SourceFileState},
    source_findings::{
        Finding,
        FindingAnswer::{Ignore, New, Same},
        FindingKind,
    },
};

/// Begins the id of a finding that has only a path. The others have the id of a material.
pub(super) const PATH_MARK: &str = "path:";
/// `status` asks often, and a scan ends each minute.
const VISITED_MAX: usize = 1_000;

/// What a finding is about.
pub(crate) enum Subject {
    Listed(Box<Served>, Question),
    /// A file that is not listed, because it or its predecessor was deleted or filed.
    Unlisted(KnownFile, Option<Question>),
    Path(String, ScanNote),
}

impl Subject {
    pub(crate) fn load(view: &dyn StateReader, space: &str, id: &str) -> Result<Option<Self>, StateError> {
        if let Some(path) = id.strip_prefix(PATH_MARK) {
            let note = view.get_record::<ScanNotes>(&(space.to_owned(), path.to_owned()))?;
            return Ok(note.map(|note| Self::Path(path.to_owned(), note)));
        }
        match id.parse() {
            Ok(id) => Self::of_file(view, space, &id),
            Err(_) => Ok(None),
        }
    }

    /// Returns nothing if a question has settled itself, as when the earlier slide has returned.
    fn of_file(view: &dyn StateReader, space: &str, id: &MaterialId) -> Result<Option<Self>, StateError> {
        let key = (space.to_owned(), id.clone());
        let question = view.get_record::<SourceQuestions>(&key)?;
        if let Some(file) = view.get_record::<SourceFiles>(&key)?.flatten() {
            if file.state != SourceFileState::Present {
                return Ok(None);
            }
            return Ok(Some(Self::Unlisted(file, question.filter(|it| it.withheld.is_some()))));
        }
        if let Some(question) = question
            && let Some(copy) = Served::load(view, id)?
            && !copy.is_gone
            && Served::load(view, &question.earlier)?.is_some_and(|earlier| earlier.is_gone)
        {
            return Ok(Some(Self::Listed(copy.into(), question)));
        }
        Ok(None)
    }

    pub(crate) fn path(&self) -> &str {
        match self {
            Self::Listed(served, _) => &served.file.item.path,
            Self::Unlisted(file, _) => &file.item.path,
            Self::Path(path, _) => path,
        }
    }

    pub(crate) fn finding(&self, view: &dyn StateReader) -> Result<Finding, StateError> {
        let mut finding = Finding::default();
        finding.path = shown_path(self.path());
        match self {
            Self::Listed(served, question) => {
                finding.id = served.id.to_string();
                finding.material = Some(served.id.clone());
                ask(view, question, &mut finding)?;
                if has_work_or_links(view, &served.id, &served.record)? {
                    finding.answers.retain(|answer| *answer != Ignore);
                }
            }
            Self::Unlisted(file, Some(question)) => {
                finding.id = file.material.to_string();
                ask(view, question, &mut finding)?;
            }
            Self::Unlisted(file, None) => {
                finding.id = file.material.to_string();
                finding.kind = FindingKind::Deleted;
                "it was deleted here, and is still in the source".clone_into(&mut finding.reason);
                finding.answers = vec![New];
            }
            Self::Path(path, note) => {
                finding.id = format!("{PATH_MARK}{path}");
                finding.kind = note.kind;
                finding.reason.clone_from(&note.reason);
                finding.answers = match note.kind {
                    FindingKind::Unreadable | FindingKind::Waiting | FindingKind::Overlooked => vec![Ignore],
                    FindingKind::Ignored => vec![New],
                    _ => Vec::new(),
                };
            }
        }
        Ok(finding)
    }
}

fn ask(view: &dyn StateReader, question: &Question, finding: &mut Finding) -> Result<(), StateError> {
    finding.reason.clone_from(&question.reason);
    finding.answers = vec![Same, New, Ignore];
    if let Some(Served { id, file, .. }) = Served::load(view, &question.earlier)? {
        finding.reason += &format!(" ({} in '{}')", shown_path(&file.item.path), file.space);
        finding.earlier = Some(id);
    }
    Ok(())
}

fn questions(view: &dyn StateReader, space: &str, count_max: usize) -> Result<Vec<Subject>, StateError> {
    let mut open = Vec::new();
    for key in view.scan_keys::<SourceQuestions>(&key_encoding::text(space), None).take(count_max) {
        match Subject::of_file(view, space, &key?.1)? {
            None | Some(Subject::Unlisted(_, None)) => {}
            Some(subject) => open.push(subject),
        }
    }
    Ok(open)
}

fn failed_reads(view: &dyn StateReader, space: &str, count_max: usize) -> Result<Vec<Finding>, StateError> {
    let prefix = [key_encoding::text(space), FAILED.to_be_bytes().to_vec()].concat();
    let mut findings = Vec::new();
    for key in view.scan_keys::<SourceChecks>(&prefix, None).take(count_max) {
        let (_, (_, id)) = key?;
        let Some(file) = view.get_record::<Materials>(&id)?.and_then(|record| record.source) else { continue };
        let mut finding = Finding::default();
        finding.id = format!("read:{id}");
        finding.path = shown_path(&file.item.path);
        finding.kind = FindingKind::Unreadable;
        finding.reason = file.failure.unwrap_or_default();
        finding.material = Some(id);
        findings.push(finding);
    }
    Ok(findings)
}

/// Returns all findings of a source, the most urgent first.
pub fn findings(view: &dyn StateReader, space: &str) -> Result<Vec<Finding>, StateError> {
    let prefix = key_encoding::text(space);
    let mut subjects = questions(view, space, usize::MAX)?;
    for entry in view.scan_records::<SourceFiles>(&prefix, None) {
        if let ((_, id), Some(file)) = entry?
            && view.get_record::<ScanNotes>(&(space.to_owned(), file.item.path))?.is_none()
            && let Some(deleted @ Subject::Unlisted(_, None)) = Subject::of_file(view, space, &id)?
        {
            subjects.push(deleted);
        }
    }
    for entry in view.scan_records::<ScanNotes>(&prefix, None) {
        let ((_, path), note) = entry?;
        subjects.push(Subject::Path(path, note));
    }
    let mut findings = failed_reads(view, space, usize::MAX)?;
    for subject in subjects {
        findings.push(subject.finding(view)?);
    }
    findings.sort_by(|one, other| (one.kind, &one.path, &one.id).cmp(&(other.kind, &other.path, &other.id)));
    Ok(findings)
}

pub(crate) fn count_questions(view: &dyn StateReader, space: &str) -> Result<ScannedFiles, StateError> {
    let mut files = ScannedFiles::default();
    for subject in questions(view, space, VISITED_MAX)? {
        files.add(shown_path(subject.path()));
    }
    Ok(files)
}

pub(crate) fn count_failed_reads(view: &dyn StateReader, space: &str) -> Result<ScannedFiles, StateError> {
    let mut files = ScannedFiles::default();
    for finding in failed_reads(view, space, VISITED_MAX)? {
        files.add(format_args!("{}: {}", finding.path, finding.reason));
    }
    Ok(files)
}

/// Removes the questions whose files are gone for good. One whose file is only missing may be asked again.
pub(crate) fn prune_questions(txn: &mut StateTransaction<'_>, space: &str) -> Result<(), StateError> {
    let prefix = key_encoding::text(space);
    let keys = txn.scan_keys::<SourceQuestions>(&prefix, None).take(VISITED_MAX);
    for key in keys.collect::<Result<Vec<_>, _>>()? {
        let state = match txn.get_record::<SourceFiles>(&key)?.flatten() {
            Some(file) => Some(file.state),
            None => Served::load(txn, &key.1)?.map(|served| served.file.state),
        };
        let is_open =
            matches!(Subject::of_file(txn, space, &key.1)?, Some(Subject::Listed(..) | Subject::Unlisted(_, Some(_))));
        if !is_open && state != Some(SourceFileState::Missing) {
            txn.remove::<SourceQuestions>(&key);
        }
    }
    Ok(())
}
