//! Sets a space's webhook, and keeps its queue.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            spaces::{Fate, WebhookStep},
        },
        encoding::{key_encoding, stored_records::StateError},
        records::webhooks::{MessageRecord, QueueRecord, SpaceMessages, SpaceWebhooks, WebhookQueues, WebhookRecord},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::{cluster::id_allocation::next_counter, spaces::lookup::require_space},
};
use microtome_proto::{Code, Timestamp, limits::SPACE_MESSAGES_MAX, webhook::FileMessage};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, space: &String, step: &WebhookStep) -> ApplyResult {
    match step {
        WebhookStep::Set { url } => set(txn, space, url.as_ref())?,
        WebhookStep::Tried { message, fate } => record_attempt(txn, at, space, *message, *fate)?,
        WebhookStep::ForgetLosses => change_queue(txn, space, |queue| queue.losses = None)?,
    }
    Ok(Outcome::Done)
}

fn set(txn: &mut StateTransaction<'_>, space: &String, url: Option<&String>) -> Result<(), ApplyError> {
    require_space(txn, space)?;
    let Some(url) = url else {
        txn.remove::<SpaceWebhooks>(space);
        txn.remove::<WebhookQueues>(space);
        return Ok(remove_messages(txn, space)?);
    };
    txn.put::<SpaceWebhooks>(space, &WebhookRecord { url: url.clone() })?;
    Ok(change_queue(txn, space, |queue| queue.url.clone_from(url))?)
}

fn record_attempt(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    space: &String,
    number: u64,
    fate: Fate,
) -> Result<(), ApplyError> {
    let key = (space.clone(), number);
    let Some(message) = txn.get_record::<SpaceMessages>(&key)? else {
        return reject(Code::NotFound, format!("message {number} of the space '{space}' no longer waits"));
    };
    if let Fate::RetryAt(due_at) = fate {
        return Ok(txn.put::<SpaceMessages>(&key, &MessageRecord { tries: message.tries + 1, due_at, ..message })?);
    }
    txn.remove::<SpaceMessages>(&key);
    Ok(change_queue(txn, space, |queue| {
        queue.waiting = queue.waiting.saturating_sub(1);
        queue.count_losses(at, u64::from(fate == Fate::GivenUp));
    })?)
}

/// Queues a message if its space has a webhook. A full queue counts it as given up.
pub(super) fn enqueue(txn: &mut StateTransaction<'_>, at: Timestamp, message: FileMessage) -> Result<(), StateError> {
    let FileMessage { event, space, material, former_id } = message;
    let Some(WebhookRecord { url }) = txn.get_record::<SpaceWebhooks>(&space)? else { return Ok(()) };
    let mut queue = QueueRecord { url, ..txn.get_record::<WebhookQueues>(&space)?.unwrap_or_default() };
    if queue.waiting < SPACE_MESSAGES_MAX {
        let number = next_counter(txn, |meta| &mut meta.message_last)?;
        let record = MessageRecord { event, material, former_id, tries: 0, due_at: Timestamp::default() };
        txn.put::<SpaceMessages>(&(space.clone(), number), &record)?;
        queue.waiting += 1;
    } else {
        queue.count_losses(at, 1);
    }
    txn.put::<WebhookQueues>(&space, &queue)
}

pub(super) fn give_up_all(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), StateError> {
    for space in txn.scan_keys::<WebhookQueues>(&[], None).collect::<Result<Vec<_>, _>>()? {
        remove_messages(txn, &space)?;
        change_queue(txn, &space, |queue| {
            let waiting = std::mem::take(&mut queue.waiting);
            queue.count_losses(at, waiting);
        })?;
    }
    Ok(())
}

fn remove_messages(txn: &mut StateTransaction<'_>, space: &str) -> Result<(), StateError> {
    for key in txn.scan_keys::<SpaceMessages>(&key_encoding::text(space), None).collect::<Result<Vec<_>, _>>()? {
        txn.remove::<SpaceMessages>(&key);
    }
    Ok(())
}

fn change_queue(
    txn: &mut StateTransaction<'_>,
    space: &String,
    change: impl FnOnce(&mut QueueRecord),
) -> Result<(), StateError> {
    let Some(mut queue) = txn.get_record::<WebhookQueues>(space)? else { return Ok(()) };
    change(&mut queue);
    if queue.waiting == 0 && queue.losses.is_none() {
        txn.remove::<WebhookQueues>(space);
        return Ok(());
    }
    txn.put::<WebhookQueues>(space, &queue)
}
