//! Writes, copies and removes notes with their notices.

use crate::{
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        encoding::{key_encoding, stored_records::StateError},
        records::{
            second_sites::Ties,
            worklist::{NoteContent, NoteRecord, Notes, Notices, SlideReaders, Topic},
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::next_counter,
};
use microtome_proto::{MaterialId, Timestamp};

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
