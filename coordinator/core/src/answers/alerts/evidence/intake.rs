//! Reports new slides that do not get their verdict, and therefore do not reach their case.

use crate::{
    answers::alerts::check::Check,
    data::{
        encoding::stored_records::StateError,
        records::{intake::PendingIntake, materials::Materials},
        state::reader::{StateReader, TableReader as _},
    },
};
use microtome_proto::{Timestamp, evidence::Evidence};

/// Counted from the start of the upload. After a longer upload, the delay of alerts covers the check.
const OVERDUE_MS: u64 = 15 * 60_000;
const EXAMINED_MAX: usize = 1_000;

pub(crate) fn evidence(view: &dyn StateReader, at: Timestamp) -> Result<Option<Evidence>, StateError> {
    for entry in view.scan_records::<PendingIntake>(&[], None).take(EXAMINED_MAX) {
        let (id, is_new) = entry?;
        if is_new
            && view.get_record::<Materials>(&id)?.is_some_and(|record| at.millis_since(record.created_at) > OVERDUE_MS)
        {
            let summary = format!("New slides, such as {id}, still wait for their verdict and their case");
            let remedy =
                "Check the disks, load and logs of the nodes that store it. Move urgent slides to their case by hand.";
            return Ok(Some(Check::new("intake", "", at).unknown(summary, remedy)));
        }
    }
    Ok(None)
}
