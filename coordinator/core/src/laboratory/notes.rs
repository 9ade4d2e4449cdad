//! Assigns cases, and writes and removes notes.

use super::{
    commands::WorklistCommand,
    records::{NoteContent, NoteRecord, Notes, Notices, SlideReaders, Topic},
};
use crate::{
    accounts::{
        cases::require_case,
        records::{CaseRecord, Cases},
    },
    apply_error::{ApplyResult, reject},
    cluster::id_allocation::next_counter,
    holds::places::require_free_notes,
    materials::write_record::require_material,
    outcome::Outcome,
    second_sites::records::Ties,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, MaterialId, Timestamp, note::NOTES_MAX};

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

pub(crate) fn store_note(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    topic: Topic,
    content: NoteContent,
) -> ApplyResult {
    let number = next_counter(txn, |meta| &mut meta.message_last)?;
    if let Some(to) = &content.to {
        txn.put::<Notices>(&(to.clone(), number), &topic)?;
    }
    txn.put::<Notes>(&(topic, number), &NoteRecord { at, content })?;
    Ok(Outcome::Done)
}

pub(crate) fn delete_note(txn: &mut StateTransaction<'_>, key: &(Topic, u64)) -> Result<(), StateError> {
    if let Some(to) = txn.get_record::<Notes>(key)?.and_then(|note| note.content.to) {
        txn.remove::<Notices>(&(to, key.1));
    }
    txn.remove::<Notes>(key);
    Ok(())
}

/// Gives a completed slide the notes of its predecessor, and the questions that still wait for an answer.
pub(crate) fn copy_notes(txn: &mut StateTransaction<'_>, from: &MaterialId, to: &MaterialId) -> Result<(), StateError> {
    let topic = Topic::Material(to.clone());
    let notes =
        txn.scan_records::<Notes>(&Topic::Material(from.clone()).prefix(), None).collect::<Result<Vec<_>, _>>()?;
    for ((_, old), note) in notes {
        let number = next_counter(txn, |meta| &mut meta.message_last)?;
        if let Some(user) = &note.content.to
            && txn.get_record::<Notices>(&(user.clone(), old))?.is_some()
        {
            txn.remove::<Notices>(&(user.clone(), old));
            txn.put::<Notices>(&(user.clone(), number), &topic)?;
        }
        txn.put::<Notes>(&(topic.clone(), number), &note)?;
    }
    Ok(())
}

/// Removes what belongs to a deleted case or material.
pub(crate) fn forget(txn: &mut StateTransaction<'_>, topic: &Topic) -> Result<(), StateError> {
    for key in txn.scan_keys::<Notes>(&topic.prefix(), None).collect::<Result<Vec<_>, _>>()? {
        delete_note(txn, &key)?;
    }
    if txn.get_record::<Ties>(topic)?.is_some() {
        txn.remove::<Ties>(topic);
    }
    if let Topic::Material(id) = topic {
        for key in txn.scan_keys::<SlideReaders>(&key_encoding::material(id), None).collect::<Result<Vec<_>, _>>()? {
            txn.remove::<SlideReaders>(&key);
        }
    }
    Ok(())
}
