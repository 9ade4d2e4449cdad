//! Applies the commands of the daily work on cases.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
            worklist::WorklistCommand,
        },
        records::{
            cases::{CaseRecord, Cases},
            worklist::{NoteContent, NoteRecord, Notes, Notices, SlideReaders, Topic},
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::{
        cases::apply::require_case,
        notes::{delete_note, store_note},
    },
    safekeeping::holds::places::require_free_notes,
    storage::materials::lookup::require_material,
};
use microtome_proto::{Code, Timestamp, note::NOTES_MAX};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &WorklistCommand) -> ApplyResult {
    match command.clone() {
        WorklistCommand::Assign { case, assignee } => {
            txn.put::<Cases>(&case, &CaseRecord { assignee, ..require_case(txn, &case)? })?;
        }
        WorklistCommand::SetPriority { case, priority } => {
            txn.put::<Cases>(&case, &CaseRecord { priority, ..require_case(txn, &case)? })?;
        }
        WorklistCommand::AddNote { topic, content } => return add_note(txn, at, topic, content),
        WorklistCommand::DeleteNote { topic, number } => {
            require_free_notes(txn, at, &topic)?;
            delete_note(txn, &(topic, number))?;
        }
        WorklistCommand::DismissNotice { user, number } => {
            // Writing the note again puts it into the journal, so that its copies stop waiting too.
            if let Some(topic) = txn.get_record::<Notices>(&(user.clone(), number))?
                && let Some(note) = txn.get_record::<Notes>(&(topic.clone(), number))?
            {
                txn.put::<Notes>(&(topic, number), &note)?;
            }
            txn.remove::<Notices>(&(user, number));
        }
        WorklistCommand::MarkSeen { material, reader } => {
            require_material(txn, &material)?;
            txn.put::<SlideReaders>(&(material, reader), &())?;
        }
    }
    Ok(Outcome::Done)
}

fn add_note(txn: &mut StateTransaction<'_>, at: Timestamp, topic: Topic, content: NoteContent) -> ApplyResult {
    match &topic {
        Topic::Case(id) => drop(require_case(txn, id)?),
        Topic::Material(id) => drop(require_material(txn, id)?),
    }
    let earlier = txn.scan_records::<Notes>(&topic.prefix(), None).collect::<Result<Vec<_>, _>>()?;
    if earlier.len() >= NOTES_MAX {
        return reject(Code::TooLarge, format!("{} has {NOTES_MAX} notes already: delete some", topic.id()));
    }
    // The new note answers what its author was asked there.
    for ((_, number), NoteRecord { content: asked, .. }) in earlier {
        if let Some(to) = asked.to.filter(|to| to.as_str() == content.by && asked.annotation == content.annotation) {
            txn.remove::<Notices>(&(to, number));
        }
    }
    store_note(txn, at, topic, content)
}
