//! The notification queue. Entries stay in the state until sent, so a leader change can duplicate a notification but
//! not lose it.

use super::{Applied, Stop, next, refuse};
use crate::core::{
    command::Outcome,
    draft::Draft,
    tables::{MessageRecord, Messages, Subject},
    view::Typed as _,
};
use microtome_proto::{Code, Timestamp, limits::MESSAGES_MAX};

/// Queues a notification for each recipient. Drops it if the queue is full, which means that delivery is failing.
pub(super) fn post(draft: &mut Draft<'_>, at: Timestamp, to: &[String], subject: &Subject) -> Result<(), Stop> {
    for to in to {
        if draft.scan_keys::<Messages>(&[], None).nth(MESSAGES_MAX - 1).is_some() {
            return Ok(());
        }
        let number = next(draft, |meta| &mut meta.message_last)?;
        let message = MessageRecord { to: to.clone(), subject: subject.clone(), tries: 0, due_at: at };
        draft.put::<Messages>(&number, &message)?;
    }
    Ok(())
}

pub(super) fn told(draft: &mut Draft<'_>, message: u64) -> Applied {
    draft.remove::<Messages>(&message);
    Ok(Outcome::Done)
}

pub(super) fn not_told(draft: &mut Draft<'_>, message: u64, due_at: Timestamp) -> Applied {
    let Some(before) = draft.get_record::<Messages>(&message)? else {
        return refuse(Code::NotFound, format!("notification {message} was already sent"));
    };
    draft.put::<Messages>(&message, &MessageRecord { tries: before.tries + 1, due_at, ..before })?;
    Ok(Outcome::Done)
}
