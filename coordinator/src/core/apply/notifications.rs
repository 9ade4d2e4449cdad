//! The notification queue. Entries stay in the state until sent, so a leader change can duplicate a notification but
//! not lose it.

use super::{ApplyError, ApplyResult, next_counter, reject};
use crate::core::{
    command::Outcome,
    state_reader::TableReader as _,
    tables::{NotificationRecord, NotificationSubject, Notifications},
    transaction::StateTransaction,
};
use microtome_proto::{Code, Timestamp, limits::MESSAGES_MAX};

/// Queues a notification for each recipient. Drops it if the queue is full, which means that delivery is failing.
pub(super) fn enqueue(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    to: &[String],
    subject: &NotificationSubject,
) -> Result<(), ApplyError> {
    for to in to {
        if txn.scan_keys::<Notifications>(&[], None).nth(MESSAGES_MAX - 1).is_some() {
            return Ok(());
        }
        let number = next_counter(txn, |meta| &mut meta.message_last)?;
        let message = NotificationRecord { to: to.clone(), subject: subject.clone(), tries: 0, due_at: at };
        txn.put::<Notifications>(&number, &message)?;
    }
    Ok(())
}

pub(super) fn mark_sent(txn: &mut StateTransaction<'_>, message: u64) -> ApplyResult {
    txn.remove::<Notifications>(&message);
    Ok(Outcome::Done)
}

pub(super) fn retry_later(txn: &mut StateTransaction<'_>, message: u64, due_at: Timestamp) -> ApplyResult {
    let Some(before) = txn.get_record::<Notifications>(&message)? else {
        return reject(Code::NotFound, format!("notification {message} was already sent"));
    };
    txn.put::<Notifications>(&message, &NotificationRecord { tries: before.tries + 1, due_at, ..before })?;
    Ok(Outcome::Done)
}
