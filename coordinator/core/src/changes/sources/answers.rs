//! Carries out what a person says about a finding.

use super::{deleted::list_again, files::FileWriter, merging::Pair};
use crate::{
    changes::writing::material::{discard, store_material},
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::stored_records::StateError,
        records::{
            materials::source_file::Question,
            sources::{ScanNotes, SourceFiles, SourceQuestions},
        },
        state::reader::StateReader,
    },
    laboratory::sources::{detaching::deleted_files, findings::Subject, work::Served},
};
use microtome_proto::{
    Code, MaterialId,
    internal::sources::{KnownFile, NewFile, ScanNote},
    source_findings::{FindingAnswer, FindingKind},
};

/// Returns why a finding does not take an answer, if it does not.
pub fn refusal(
    view: &dyn StateReader,
    space: &str,
    id: &str,
    answer: FindingAnswer,
) -> Result<Option<String>, StateError> {
    let Some(subject) = Subject::load(view, space, id)? else {
        return Ok(Some("there is no question about it, or none any more".to_owned()));
    };
    if !subject.finding(view)?.answers.contains(&answer) {
        return Ok(Some(why_not(&subject, answer).to_owned()));
    }
    let (Subject::Listed(_, question) | Subject::Unlisted(_, Some(question))) = &subject else { return Ok(None) };
    let Some(original) = Served::load(view, &question.earlier)? else { return Ok(None) };
    if answer != FindingAnswer::Same {
        return Ok(None);
    }
    if !original.is_gone {
        return Ok(Some("the earlier slide has its own file again".to_owned()));
    }
    let picture = match &subject {
        Subject::Listed(copy, _) => question.picture.or(copy.file.picture),
        _ => question.picture,
    };
    if let (Some([width, height]), Some([new_width, new_height])) = (original.file.picture, picture)
        && [width, height] != [new_width, new_height]
    {
        return Ok(Some(format!(
            "it has {new_width} × {new_height} pixels, and the earlier slide had {width} × {height}, so annotations would miss \
             their tissue: answer 'new'"
        )));
    }
    match subject {
        Subject::Listed(copy, _) => Pair { original, copy: *copy }.conflict(view),
        _ => Ok(None),
    }
}

const fn why_not(subject: &Subject, answer: FindingAnswer) -> &'static str {
    match (subject, answer) {
        (Subject::Listed(..), _) => "somebody has worked on it: answer 'same' or 'new', or delete it",
        (_, FindingAnswer::Same) => "there is no earlier slide that it could be",
        (_, FindingAnswer::Ignore) => "it is left out already",
        _ => "it cannot be listed as long as its reason holds",
    }
}

impl FileWriter<'_, '_> {
    /// A file that gets listed gets `new_id`.
    pub(super) fn answer(&mut self, id: &str, answer: FindingAnswer, new_id: &MaterialId) -> Result<(), ApplyError> {
        if let Some(reason) = refusal(self.txn, self.space, id, answer)? {
            return reject(Code::Conflict, reason);
        }
        let Some(subject) = Subject::load(self.txn, self.space, id)? else { return Ok(()) };
        if answer == FindingAnswer::Ignore {
            let note = ScanNote::new(FindingKind::Ignored, "ignored by an answer");
            self.txn.put::<ScanNotes>(&(self.space.clone(), subject.path().to_owned()), &note)?;
        }
        match subject {
            Subject::Listed(copy, question) => self.answer_on_listed(*copy, &question, answer),
            Subject::Unlisted(file, question) => self.answer_on_unlisted(file, question, answer, new_id),
            Subject::Path(path, _) if answer == FindingAnswer::New => self.stop_ignoring(&path),
            Subject::Path(..) => Ok(()),
        }
    }

    fn answer_on_listed(&mut self, copy: Served, question: &Question, answer: FindingAnswer) -> Result<(), ApplyError> {
        self.txn.remove::<SourceQuestions>(&(self.space.clone(), copy.id.clone()));
        if answer == FindingAnswer::Ignore {
            discard(self.txn, self.at, &copy.id)?;
        } else if answer == FindingAnswer::New {
            self.keep_apart(&copy, &question.earlier)?;
        } else if let Some(original) = Served::load(self.txn, &question.earlier)? {
            Pair { original, copy }.merge(self.txn, self.at)?;
        }
        Ok(())
    }

    fn keep_apart(&mut self, served: &Served, earlier: &MaterialId) -> Result<(), ApplyError> {
        let mut after = served.record.clone();
        if let Some(file) = &mut after.source {
            file.differs_from = Some(earlier.clone());
        }
        store_material(self.txn, self.at, &served.id, Some(&served.record), after)
    }

    fn answer_on_unlisted(
        &mut self,
        file: KnownFile,
        question: Option<Question>,
        answer: FindingAnswer,
        new_id: &MaterialId,
    ) -> Result<(), ApplyError> {
        let key = (self.space.clone(), file.material.clone());
        self.txn.remove::<SourceQuestions>(&key);
        if answer == FindingAnswer::New {
            list_again(self.txn, self.at, self.space, vec![file])?;
        } else if answer == FindingAnswer::Same
            && let Some(Question { earlier, withheld: Some(new), .. }) = question
            // The same as a deleted slide stays deleted.
            && let Some(original) = Served::load(self.txn, &earlier)?
        {
            self.txn.remove::<SourceFiles>(&key);
            self.add(new_id, &NewFile { item: file.item, earlier: None, ..new })?;
            if let Some(copy) = Served::load(self.txn, new_id)? {
                Pair { original, copy }.merge(self.txn, self.at)?;
            }
        }
        Ok(())
    }

    fn stop_ignoring(&mut self, path: &str) -> Result<(), ApplyError> {
        self.txn.remove::<ScanNotes>(&(self.space.clone(), path.to_owned()));
        let mut deleted = deleted_files(self.txn, self.space)?;
        deleted.retain(|file| file.item.path == path);
        list_again(self.txn, self.at, self.space, deleted)
    }
}
