//! The notification queue. Entries stay in the state until sent, so a leader change can duplicate a notification but
//! not lose it.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        records::notifications::{NotificationRecord, NotificationSubject, Notifications},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::next_counter,
};
use microtome_proto::{Code, Timestamp, limits::MESSAGES_MAX};

/// Queues a notification for each recipient. Drops it if the queue is full, which means that delivery is failing.
pub(crate) fn enqueue(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    to: &[String],
    subject: &NotificationSubject,
) -> Result<(), ApplyError> {
    for to in to {
        // Alerts are few, and matter most when other deliveries fail.
        if !matches!(subject, NotificationSubject::Alert { .. })
            && txn.scan_keys::<Notifications>(&[], None).nth(MESSAGES_MAX - 1).is_some()
        {
            return Ok(());
        }
        let number = next_counter(txn, |meta| &mut meta.message_last)?;
        let message = NotificationRecord { to: to.clone(), subject: subject.clone(), tries: 0, due_at: at };
        txn.put::<Notifications>(&number, &message)?;
    }
    Ok(())
}

pub(crate) fn mark_sent(txn: &mut StateTransaction<'_>, message: u64) -> ApplyResult {
    txn.remove::<Notifications>(&message);
    Ok(Outcome::Done)
}

pub(crate) fn retry_later(txn: &mut StateTransaction<'_>, message: u64, due_at: Timestamp) -> ApplyResult {
    let Some(before) = txn.get_record::<Notifications>(&message)? else {
        return reject(Code::NotFound, format!("notification {message} was already sent"));
    };
    txn.put::<Notifications>(&message, &NotificationRecord { tries: before.tries + 1, due_at, ..before })?;
    Ok(Outcome::Done)
}
