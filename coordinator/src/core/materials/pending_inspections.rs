//! Tracks which uploads a node has yet to read, and records what they contain.

use super::records::{MaterialRecord, Materials, PendingInspections};
use crate::core::{
    apply_error::ApplyResult,
    cluster::id_allocation::meta,
    outcome::Outcome,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{MaterialId, material::Content, protocol};

pub(crate) fn update_pending(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    match (before.is_some_and(is_pending), after.is_some_and(is_pending)) {
        (false, true) if meta(txn)?.protocol() >= protocol::RECOVERY => txn.put::<PendingInspections>(id, &())?,
        (true, false) => txn.remove::<PendingInspections>(id),
        _ => {}
    }
    Ok(())
}

fn is_pending(record: &MaterialRecord) -> bool {
    record.is_complete_upload() && record.content.is_none() && !record.is_archived()
}

pub(crate) fn record_contents(txn: &mut StateTransaction<'_>, contents: &[(MaterialId, Content)]) -> ApplyResult {
    for (id, content) in contents {
        if let Some(record) = txn.get_record::<Materials>(id)?.filter(is_pending) {
            // No other index depends on the content.
            txn.put::<Materials>(id, &MaterialRecord { content: Some(content.clone()), ..record })?;
            txn.remove::<PendingInspections>(id);
        }
    }
    Ok(Outcome::Done)
}
