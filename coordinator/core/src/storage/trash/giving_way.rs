//! The order in which the files of the trash give way for lack of room, and what is remembered of that.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cluster::{Meta, MetaRecord},
            deletions::{KeptBytes, KeptOnNode, Turn},
            materials::MaterialRecord,
        },
        state::{
            index_updates::IndexEntries,
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    storage::spaces::quotas::add,
};
use microtome_proto::{MaterialId, NodeId, Timestamp, deletion::Trash, limits::TRASH_KEPT_S, protocol::ONE_TRASH};

/// The nodes on which a file takes room that it would give up.
fn yielding_on(record: &MaterialRecord) -> Vec<&NodeId> {
    if record.removal().is_none_or(|removal| record.hold_reason(removal.at).is_some()) {
        return Vec::new();
    }
    record.verified().map(|replica| &replica.node).collect()
}

pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
    protocol: u32,
) -> Result<(), StateError> {
    let Some(removal) = record.removal() else { return Ok(()) };
    let turn = if protocol >= ONE_TRASH { Turn::of(removal.kind) } else { Turn::Deleted };
    for node in yielding_on(record) {
        index.add::<KeptOnNode>(&(node.clone(), turn, removal.at, id.clone()), &record.size)?;
    }
    Ok(())
}

pub(super) fn add_to_totals(
    txn: &mut StateTransaction<'_>,
    record: &MaterialRecord,
    is_new: bool,
) -> Result<(), StateError> {
    yielding_on(record).into_iter().try_for_each(|node| add::<KeptBytes>(txn, node, record.size, is_new))
}

/// Says how far back the trash reaches.
pub fn trash(view: &dyn StateReader, at: Timestamp) -> Result<Trash, StateError> {
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    let keep_s = period_of_cluster_s(&meta).unwrap_or(0);
    let newest_lost = meta.deleted_gave_way.map(|last| last.deleted_at);
    Ok(Trash { keep_s, reaches_back_to: newest_lost.filter(|lost| at.millis_since(*lost) / 1_000 < keep_s) })
}

/// Like [`Trash::reaches_back_to`], but for all turns.
pub(crate) fn removed_back_to(view: &dyn StateReader, at: Timestamp) -> Result<Option<Timestamp>, StateError> {
    let keep_s = trash(view, at)?.keep_s;
    let newest_lost = view.get_record::<Meta>(&())?.and_then(|meta| meta.gave_way).map(|last| last.deleted_at);
    Ok(newest_lost.filter(|lost| at.millis_since(*lost) / 1_000 < keep_s))
}

/// Returns the bytes of all replicas that may give way.
pub(crate) fn trash_bytes(view: &dyn StateReader) -> Result<u64, StateError> {
    view.scan_records::<KeptBytes>(&[], None).map(|entry| Ok(entry?.1.bytes)).sum()
}

pub(crate) fn period_of_cluster_s(meta: &MetaRecord) -> Option<u64> {
    // Before, a cluster without the setting had no trash.
    if meta.protocol() < ONE_TRASH {
        return meta.keep_deleted_s;
    }
    Some(meta.keep_deleted_s.unwrap_or(TRASH_KEPT_S)).filter(|seconds| *seconds > 0)
}
