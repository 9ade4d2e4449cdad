//! Lists a space or a team's cases with the work on them: once in full, and from then on what the journal has.

use crate::{
    answers::worklist::{name_if_allowed, person},
    data::{
        encoding::{
            key_encoding,
            stored_records::{StateError, Table as _, decode_record},
        },
        records::{
            annotations::{AnnotationTotals, AnnotationsById},
            cases::{Cases, CasesOfTeam},
            intake::Announcements,
            listing::{InScope, ListScope},
            materials::Materials,
            mirror_pages::JournalPosition,
            second_sites::Ties,
            space_files::{FilesByKey, MaterialsBySpace},
            worklist::{NoteContent, NoteRecord, Notes, Notices, Topic},
        },
        state::{
            journal::Journal,
            reader::{StateReader, TableReader as _},
        },
    },
    people::access::{Action, Subject},
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    CaseId, MaterialId,
    copies::{ListedCase, ListedFile, ListedWork, PortableNote, ScopeChanges, veiled},
    site::SiteScope,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A page ends at this many cases and files, or after as many notes.
const PAGE_ITEMS: usize = 500;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ScopePosition {
    journal: JournalPosition,
    /// The nodes that were up. With others, files can have lost their bytes without a change of their records.
    nodes: String,
    /// The last stored key of an unfinished full listing, in hexadecimal.
    listed: Option<String>,
}

/// What the journal says about a position. It is taken before the records are read, so that no change is missed.
#[derive(Debug)]
pub struct JournalExcerpt {
    end: JournalPosition,
    /// Oldest first. `None` if the journal does not reach back that far.
    changed: Option<Vec<(JournalPosition, Topic)>>,
}

impl JournalExcerpt {
    pub fn of(journal: &Journal, position: &ScopePosition) -> Self {
        let end = journal.end();
        if !journal.covers(position.journal) {
            return Self { end, changed: None };
        }
        let mut changed = Vec::new();
        if position.listed.is_none() && position.journal != end {
            for tag in [Cases::TAG, Announcements::TAG, Materials::TAG, Notes::TAG, AnnotationsById::TAG, Ties::TAG] {
                for (key, at) in journal.changes(tag).filter(|(_, at)| at.number > position.journal.number) {
                    changed.extend(topic_of(key).map(|topic| (at, topic)));
                }
            }
        }
        changed.sort_unstable_by_key(|(at, _)| at.number);
        Self { end, changed: Some(changed) }
    }
}

fn topic_of(key: &[u8]) -> Option<Topic> {
    match key.split_first()? {
        (&Cases::TAG, rest) => Cases::decode(rest).map(Topic::Case),
        (&Announcements::TAG, rest) => Announcements::decode(rest).map(Topic::Case),
        (_, rest) => Topic::parse(&key_encoding::take_text(rest)?.0),
    }
}

struct Lister<'a> {
    snapshot: &'a ClusterSnapshot<'a>,
    caller: &'a Subject,
    scope: &'a SiteScope,
    page: ScopeChanges,
    items: usize,
}

pub fn scope_changes(
    snapshot: &ClusterSnapshot<'_>,
    caller: &Subject,
    scope: &SiteScope,
    mut position: ScopePosition,
    excerpt: JournalExcerpt,
) -> Result<ScopeChanges, StateError> {
    let mut lister = Lister { snapshot, caller, scope, page: ScopeChanges::default(), items: 0 };
    let statuses = snapshot.statuses()?;
    let nodes =
        veiled(&statuses.iter().filter(|(_, node)| node.is_up()).map(|(id, _)| id.as_str()).collect::<String>());
    if excerpt.changed.is_none() || position.nodes != nodes {
        position = ScopePosition { journal: excerpt.end, nodes, listed: Some(String::new()) };
        lister.page.begins_anew = true;
    }
    if let Some(listed) = &position.listed {
        position.listed = lister.add_next(&hex::decode(listed).unwrap_or_default())?.map(hex::encode);
        lister.page.more = true;
    } else {
        position.journal = excerpt.end;
        let mut seen = BTreeSet::new();
        for (at, topic) in excerpt.changed.unwrap_or_default() {
            if seen.insert(topic.clone()) && !lister.add(&topic)? {
                position.journal = at;
                lister.page.more = true;
                break;
            }
        }
    }
    Ok(ScopeChanges { position: serde_json::json!(position).to_string(), ..lister.page })
}

impl Lister<'_> {
    /// Returns the last key, unless the listing has ended.
    fn add_next(&mut self, after: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        let prefixes = match self.scope {
            SiteScope::Space(name) => {
                BTreeSet::from([[vec![MaterialsBySpace::TAG], key_encoding::text(name)].concat()])
            }
            SiteScope::Team(team) => BTreeSet::from([
                [vec![CasesOfTeam::TAG], key_encoding::numbered(team.as_str())].concat(),
                [vec![InScope::TAG], key_encoding::text(&ListScope::MaterialsOfTeam(team).text())].concat(),
            ]),
        };
        let view = self.snapshot.view;
        for entry in prefixes.iter().flat_map(|prefix| view.scan(prefix, Some(after))) {
            let (key, record) = entry?;
            let topic = match key[0] {
                CasesOfTeam::TAG => CasesOfTeam::decode(&key[1..]).map(|(_, case)| Topic::Case(case)),
                InScope::TAG => Topic::parse(&decode_record::<InScope>(&key, &record)?),
                _ => Some(Topic::Material(decode_record::<MaterialsBySpace>(&key, &record)?)),
            };
            if let Some(topic) = topic
                && !self.add(&topic)?
            {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    /// Returns whether there is room for more.
    fn add(&mut self, topic: &Topic) -> Result<bool, StateError> {
        let is_there = is_in_scope(self.snapshot.view, self.scope, topic)?
            && name_if_allowed(self.snapshot.view, self.caller, Action::See, topic)?.is_some();
        match topic {
            _ if !is_there => self.page.gone.push(veiled(topic.id())),
            Topic::Case(id) => self.add_case(id)?,
            Topic::Material(id) => self.add_file(id)?,
        }
        self.items += 1;
        Ok(self.items < PAGE_ITEMS)
    }

    fn add_case(&mut self, id: &CaseId) -> Result<(), StateError> {
        let view = self.snapshot.view;
        let Some(record) = view.get_record::<Cases>(id)? else { return Ok(()) };
        let listed = ListedCase {
            id: id.clone(),
            case: record.portable(view, id)?,
            assignee: person(view, record.assignee)?.map(|user| user.name),
            announcement: view.get_record::<Announcements>(id)?,
            work: self.work_on(&Topic::Case(id.clone()))?,
        };
        self.page.cases.push(listed);
        Ok(())
    }

    fn add_file(&mut self, id: &MaterialId) -> Result<(), StateError> {
        let view = self.snapshot.view;
        let Some(mut file) = self.snapshot.material_for(self.caller, id)? else { return Ok(()) };
        let mut is_overwritten = false;
        if file.blake3.is_some()
            && let Some(location) = file.terms.space.clone().zip(file.terms.key.clone())
        {
            is_overwritten = view.get_record::<FilesByKey>(&location)?.as_ref() != Some(id);
        }
        if is_overwritten || file.terms.case.is_some() {
            file.terms.key = None;
        }
        let annotations = Some(view.get_record::<AnnotationTotals>(id)?.unwrap_or_default().version);
        let work = self.work_on(&Topic::Material(id.clone()))?;
        self.page.files.push(ListedFile { file, is_overwritten, annotations, work });
        Ok(())
    }

    fn work_on(&mut self, topic: &Topic) -> Result<ListedWork, StateError> {
        let view = self.snapshot.view;
        let notes = portable_notes(view, topic)?;
        self.items += notes.len();
        let mut work = ListedWork { notes: None, ties: view.get_record::<Ties>(topic)?.unwrap_or_default() };
        if notes.is_empty() || name_if_allowed(view, self.caller, Action::Annotate, topic)?.is_some() {
            work.notes = Some(notes);
        }
        Ok(work)
    }
}

pub fn is_in_scope(view: &dyn StateReader, scope: &SiteScope, topic: &Topic) -> Result<bool, StateError> {
    match topic {
        Topic::Case(id) => Ok(view
            .get_record::<Cases>(id)?
            .is_some_and(|case| case.deleted_at.is_none() && *scope == SiteScope::Team(case.team))),
        Topic::Material(id) => match view.get_record::<Materials>(id)? {
            Some(file) if !file.is_deleted() && !file.is_partial() => match file.spec.terms.case {
                Some(case) => is_in_scope(view, scope, &Topic::Case(case)),
                None => Ok(file.spec.terms.space.map(SiteScope::Space).as_ref() == Some(scope)),
            },
            _ => Ok(false),
        },
    }
}

fn portable_notes(view: &dyn StateReader, topic: &Topic) -> Result<Vec<PortableNote>, StateError> {
    let mut notes = Vec::new();
    for entry in view.scan_records::<Notes>(&topic.prefix(), None) {
        let ((_, number), NoteRecord { at, content }) = entry?;
        let NoteContent { text, by, signature, annotation, to } = content;
        let is_waiting = match &to {
            Some(user) => view.get_record::<Notices>(&(user.clone(), number))?.is_some(),
            None => false,
        };
        let author = person(view, by.parse().ok())?.map(|user| user.name);
        let to = person(view, to)?.map(|user| user.name);
        notes.push(PortableNote { at, text, author, signature, annotation, to, is_waiting });
    }
    Ok(notes)
}
