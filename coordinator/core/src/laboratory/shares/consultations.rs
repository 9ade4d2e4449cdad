//! What a consultation's guest and the case's team see of each other. A guest's words are notes, written by the share.

use super::{annotations::hide_texts_of_others, validity::ValidShare};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            accounts::Users,
            cases::Cases,
            shares::{ConsultationTerms, Shares},
            worklist::{NoteContent, Notes, Notices, Topic},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::intake::{
        case_files::{files_of, slide_intakes, stain_for_guest},
        progress,
    },
    people::owners::subject_name,
};
use microtome_proto::{
    CaseId, Timestamp,
    annotation::AnnotationVersion,
    consultation::{Consultation, ConsultedSlide, SentConsultation},
    redaction::Redaction,
    share::ShareTarget,
};

/// A consultation whose link works.
pub struct OpenConsultation {
    pub share: ValidShare,
    pub case: CaseId,
    pub terms: ConsultationTerms,
}

impl OpenConsultation {
    pub fn of(share: ValidShare) -> Option<Self> {
        let ShareTarget::Case(case) = share.record.target.clone() else { return None };
        Some(Self { case, terms: share.record.consultation.clone()?, share })
    }

    pub fn guest(&self) -> &str {
        self.share.record.label.as_deref().unwrap_or("Consultant")
    }

    /// Signs the guest's annotations.
    pub fn author(&self) -> String {
        format!("{} (guest {})", self.guest(), self.share.id)
    }

    /// Leaves only the outlines and classes of what others have drawn, if their texts could identify the patient.
    pub fn hide_texts(&self, annotations: &mut [AnnotationVersion]) {
        if self.share.hide != Redaction::Identifiers || self.terms.comments {
            return;
        }
        let guest = self.author();
        for annotation in annotations {
            hide_texts_of_others(annotation, &guest);
        }
    }

    pub fn show(&self, view: &dyn StateReader) -> Result<Consultation, StateError> {
        let mut name = "Consultation".to_owned();
        if self.share.hide != Redaction::Identifiers
            && let Some(case) = view.get_record::<Cases>(&self.case)?
        {
            name = case.name;
        }
        // A file in a source can wait for hours until it is known as a slide.
        let unread = files_of(view, &self.case, |file| {
            file.source.is_some() && file.is_current_upload() && file.content.is_none()
        })?;
        Ok(Consultation {
            name,
            slides: self.slides(view)?,
            downloads: self.terms.downloads,
            annotates: self.terms.annotates,
            expires_at: self.share.record.expires_at,
            question: self.terms.question.clone(),
            opinions: self.opinions(view)?,
            missing: progress::count_missing(view, &self.case)?.max(unread.len() as u64),
            left_out: self.share.count_left_out(view)?,
        })
    }

    fn slides(&self, view: &dyn StateReader) -> Result<Vec<ConsultedSlide>, StateError> {
        let mut found: Vec<_> =
            self.share.by_name(view)?.into_iter().filter(|(_, (_, record))| record.is_scan()).collect();
        found.sort_by_cached_key(|(_, (_, record))| record.spec.name.to_lowercase());
        let mut intakes = slide_intakes(view, found.iter().map(|(_, (id, _))| id))?;
        let rescanned = progress::rescanned(found.iter().map(|(_, slide)| slide));
        let mut slides = Vec::new();
        for (name, slide) in found {
            let intake = intakes.remove(slide.0.as_str()).unwrap_or_default();
            slides.push(ConsultedSlide {
                id: self.share.show(view, &slide)?.shown_id(),
                name,
                block: intake.block,
                stain: stain_for_guest(view, &slide.1, intake.stain)?,
                rescanned: rescanned.contains(&slide.0),
            });
        }
        Ok(slides)
    }

    pub fn opinions(&self, view: &dyn StateReader) -> Result<Vec<String>, StateError> {
        Ok(self.notes_on(view, &Topic::Case(self.case.clone()))?.into_iter().map(|(_, note)| note.text).collect())
    }

    /// Whether the sender still has to deal with an earlier note of the guest.
    pub fn has_waiting_note(&self, view: &dyn StateReader, topic: &Topic) -> Result<bool, StateError> {
        let Some((number, note)) = self.notes_on(view, topic)?.pop() else { return Ok(false) };
        let Some(to) = note.to else { return Ok(true) };
        Ok(view.get_record::<Notices>(&(to, number))?.is_some())
    }

    fn notes_on(&self, view: &dyn StateReader, topic: &Topic) -> Result<Vec<(u64, NoteContent)>, StateError> {
        let mut own = Vec::new();
        for entry in view.scan_records::<Notes>(&topic.prefix(), None) {
            let ((_, number), note) = entry?;
            if note.content.by == self.share.id.as_str() {
                own.push((number, note.content));
            }
        }
        Ok(own)
    }

    /// It goes to the sender. A program reads no notices, so the assignee stands in for one.
    pub fn note(
        &self,
        view: &dyn StateReader,
        text: String,
        annotation: Option<String>,
    ) -> Result<NoteContent, StateError> {
        let to = match &self.share.record.account {
            Some(sender) if view.get_record::<Users>(sender)?.is_some_and(|user| !user.service) => Some(sender.clone()),
            _ => view.get_record::<Cases>(&self.case)?.and_then(|case| case.assignee),
        };
        Ok(NoteContent {
            text,
            by: self.share.id.to_string(),
            signature: format!("{} (guest)", self.guest()),
            annotation,
            to,
        })
    }
}

pub fn of_case(view: &dyn StateReader, case: &CaseId, at: Timestamp) -> Result<Vec<SentConsultation>, StateError> {
    let target = ShareTarget::Case(case.clone());
    let mut all = Vec::new();
    for entry in view.scan_records::<Shares>(&[], None) {
        let (id, record) = entry?;
        if record.target == target
            && at < record.expires_at
            && let Ok(share) = ValidShare::check(view, &id, record, at)?
            && let Some(open) = OpenConsultation::of(share)
        {
            let mut sent = SentConsultation::default();
            open.guest().clone_into(&mut sent.guest);
            sent.sender = subject_name(view, &open.share.record.created_by)?;
            sent.answered = !open.opinions(view)?.is_empty();
            sent.expires_at = open.share.record.expires_at;
            sent.question = open.terms.question;
            all.push(sent);
        }
    }
    Ok(all)
}
