//! Compares each file before and after a command, so that no list of the ways into and out of a space has to be kept.

use super::apply::{enqueue, give_up_all};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials},
            standby::SiteRole,
            webhooks::SpaceWebhooks,
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    storage::cluster::role::is_standby,
};
use microtome_proto::{
    MaterialId, Timestamp,
    material::Content,
    webhook::{FileEvent, FileMessage},
};

/// Queues the messages about what a command has changed.
pub(crate) fn track(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), StateError> {
    // A standby sends nothing, and its messages would be outdated when it takes over again.
    if !txn.changed_keys::<SiteRole>().is_empty() && is_standby(txn)? {
        return give_up_all(txn, at);
    }
    let changed = txn.changed_keys::<Materials>();
    if changed.is_empty() || txn.scan_keys::<SpaceWebhooks>(&[], None).next().is_none() || is_standby(txn)? {
        return Ok(());
    }
    for id in changed {
        let before = txn.base().get_record::<Materials>(&id)?;
        let after = txn.get_record::<Materials>(&id)?;
        for message in messages(&id, before.as_ref(), after.as_ref()) {
            enqueue(txn, at, message)?;
        }
    }
    Ok(())
}

/// Whether it announces a file that has left since. The message about that follows.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn is_outdated(view: &dyn StateReader, message: &FileMessage) -> Result<bool, StateError> {
    let file = view.get_record::<Materials>(&message.material)?;
    Ok(message.event != FileEvent::Removed && file.as_ref().and_then(space_of) != Some(&message.space))
}

fn messages(id: &MaterialId, before: Option<&MaterialRecord>, after: Option<&MaterialRecord>) -> Vec<FileMessage> {
    let message =
        |event, space: &String| FileMessage { event, space: space.clone(), material: id.clone(), former_id: None };
    let mut messages = Vec::new();
    let former_space = before.and_then(space_of);
    let space = after.and_then(space_of);
    if let Some(former_space) = former_space
        && Some(former_space) != space
    {
        messages.push(message(FileEvent::Removed, former_space));
    }
    let Some((after, space)) = after.zip(space) else { return messages };
    let before_in_space = before.filter(|before| space_of(before) == Some(space));
    if let Some(event) = verdict(after)
        && before_in_space.and_then(verdict) != Some(event)
    {
        messages.push(message(event, space));
    }
    // The sender of a repeat knows only the id of its own upload.
    if let Some(before) = before_in_space {
        for repeat in after.spec.lineage.repeats.iter().filter(|id| !before.spec.lineage.repeats.contains(id)) {
            let event = verdict(after).unwrap_or(FileEvent::Stored);
            messages.push(FileMessage { former_id: Some(repeat.clone()), ..message(event, space) });
        }
    }
    messages
}

/// Results are left out, because their runs have webhooks.
fn space_of(file: &MaterialRecord) -> Option<&String> {
    if file.is_complete_upload() && !file.is_trashed() { file.spec.terms.space.as_ref() } else { None }
}

/// `None` until a node has inspected the file.
fn verdict(file: &MaterialRecord) -> Option<FileEvent> {
    file.content.as_ref().map(|content| match content {
        Content::Slide { .. } | Content::Other => FileEvent::Stored,
        Content::Unreadable { .. } => FileEvent::Unreadable,
    })
}
