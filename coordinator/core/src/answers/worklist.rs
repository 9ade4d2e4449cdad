//! Reads notes, notices, colleagues and the progress on slides.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::{Teams, Users, UsersByName},
            annotations::AnnotationTotals,
            cases::Cases,
            intake::Announcements,
            materials::Materials,
            worklist::{NoteContent, NoteRecord, Notes, Notices, SlideReaders, Topic},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::intake::{case_files::intake_of, plan::BY_RULE},
    people::{
        access::{Action, Resource, Subject},
        owners::owner_of,
    },
    storage::spaces::lookup::space_or_default,
};
use microtome_proto::{
    CaseId, TeamId, UserId,
    account::FoundUser,
    note::{NOTICES_MAX, Note, NoteNotice},
    search::{FoundMaterial, SearchPage},
    space::{Member, SpaceRole},
    worklist::{Colleague, MaterialsWithProgress},
};
use std::collections::{BTreeMap, BTreeSet};

pub fn user_by_name_or_id(view: &dyn StateReader, text: &str) -> Result<Option<UserId>, StateError> {
    text.parse().map_or_else(|_| view.get_record::<UsersByName>(&text.trim().to_lowercase()), |id| Ok(Some(id)))
}

pub fn person(view: &dyn StateReader, id: Option<UserId>) -> Result<Option<FoundUser>, StateError> {
    let Some(id) = id else { return Ok(None) };
    Ok(view.get_record::<Users>(&id)?.map(|user| FoundUser { id, name: user.name, display_name: user.display_name }))
}

/// Returns the topic's name if the subject may do `action` with it.
pub fn name_if_allowed(
    view: &dyn StateReader,
    subject: &Subject,
    action: Action,
    topic: &Topic,
) -> Result<Option<String>, StateError> {
    Ok(match topic {
        Topic::Case(id) => match view.get_record::<Cases>(id)? {
            Some(case) if subject.may(view, action, Resource::Case(id))? => Some(case.name),
            _ => None,
        },
        Topic::Material(id) => match view.get_record::<Materials>(id)? {
            Some(file) if !file.is_trashed() && subject.may(view, action, Resource::Material(id, &file))? => {
                Some(file.spec.name)
            }
            _ => None,
        },
    })
}

fn present(view: &dyn StateReader, number: u64, NoteRecord { at, content }: NoteRecord) -> Result<Note, StateError> {
    let NoteContent { text, by, signature, annotation, to } = content;
    Ok(Note { number, text, by, signature, at, annotation, to: person(view, to)? })
}

pub fn notes(view: &dyn StateReader, topic: &Topic) -> Result<Vec<Note>, StateError> {
    view.scan_records::<Notes>(&topic.prefix(), None)
        .map(|entry| entry.and_then(|((_, number), note)| present(view, number, note)))
        .collect()
}

/// Leaves out what the user may no longer work on.
pub fn notices(view: &dyn StateReader, subject: &Subject, user: &UserId) -> Result<Vec<NoteNotice>, StateError> {
    let notice = |((_, number), topic): ((UserId, u64), Topic)| {
        let (on, name) = (topic.id().to_owned(), name_if_allowed(view, subject, Action::Annotate, &topic)?);
        name.zip(view.get_record::<Notes>(&(topic, number))?)
            .map(|(name, note)| Ok(NoteNotice { on, name, note: present(view, number, note)? }))
            .transpose()
    };
    view.scan_records::<Notices>(&key_encoding::numbered(user.as_str()), None)
        .filter_map(|entry| entry.and_then(notice).transpose())
        .take(NOTICES_MAX)
        .collect()
}

pub fn colleagues(view: &dyn StateReader, subject: &Subject) -> Result<Vec<Colleague>, StateError> {
    let mut teams_of = BTreeMap::<_, Vec<_>>::new();
    for entry in view.scan_records::<Teams>(&[], None) {
        let (id, team) = entry?;
        if subject.may(view, Action::Read, Resource::Team(&id))? {
            team.members.into_keys().for_each(|user| teams_of.entry(user).or_default().push(id.clone()));
        }
    }
    as_colleagues(view, teams_of)
}

/// Returns those who can be asked about the slides of a space. Only they learn of each other.
pub fn colleagues_in_space(
    view: &dyn StateReader,
    subject: &Subject,
    space: &str,
) -> Result<Vec<Colleague>, StateError> {
    let writes = |subject: &Subject| subject.may(view, Action::Overwrite, Resource::Space(space));
    if subject.user().is_none() || !writes(subject)? {
        return Ok(Vec::new());
    }
    let mut members = BTreeSet::new();
    for (member, role) in space_or_default(view, space)?.settings.members {
        match member {
            _ if role == SpaceRole::Reader => {}
            Member::User(id) => drop(members.insert(id)),
            Member::Team(id) => {
                let team = view.get_record::<Teams>(&id)?;
                members.extend(team.into_iter().flat_map(|team| team.members.into_keys()));
            }
        }
    }
    let mut writers = BTreeMap::new();
    for id in members {
        if writes(&Subject::of_owner(view, Some(&owner_of(&id)))?)? {
            writers.insert(id, Vec::new());
        }
    }
    as_colleagues(view, writers)
}

fn as_colleagues(
    view: &dyn StateReader,
    teams_of: BTreeMap<UserId, Vec<TeamId>>,
) -> Result<Vec<Colleague>, StateError> {
    let mut colleagues = Vec::new();
    for (id, teams) in teams_of {
        if let Some(user) = view.get_record::<Users>(&id)?.filter(|user| !user.service && !user.disabled) {
            colleagues
                .push(Colleague { user: FoundUser { id, name: user.name, display_name: user.display_name }, teams });
        }
    }
    Ok(colleagues)
}

pub fn with_progress(
    view: &dyn StateReader,
    subject: &Subject,
    reader: &str,
    page: SearchPage<FoundMaterial>,
) -> Result<MaterialsWithProgress, StateError> {
    let (mut seen, mut annotated) = (Vec::new(), Vec::new());
    for id in page.items.iter().map(|found| &found.material.id) {
        seen.extend(view.get_record::<SlideReaders>(&(id.clone(), reader.to_owned()))?.map(|()| id.clone()));
        if view.get_record::<AnnotationTotals>(id)?.is_some_and(|totals| totals.current_bytes > 0)
            && name_if_allowed(view, subject, Action::ReadAnnotations, &Topic::Material(id.clone()))?.is_some()
        {
            annotated.push(id.clone());
        }
    }
    Ok(MaterialsWithProgress { intake: intake_of(view, &page.items)?, page, seen, annotated, notes: None })
}

/// A case from a rule or an information system has no person as its creator, so every member may describe it.
pub fn may_describe(view: &dyn StateReader, subject: &Subject, id: &CaseId) -> Result<bool, StateError> {
    let is_from_intake = view.get_record::<Cases>(id)?.is_some_and(|case| case.created_by == BY_RULE)
        || view.get_record::<Announcements>(id)?.is_some();
    subject.may(view, if is_from_intake { Action::Annotate } else { Action::Change }, Resource::Case(id))
}
