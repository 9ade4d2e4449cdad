//! The order in which the files of the trash give way for lack of room, and what is remembered of that.

use super::{apply::purge, records::Deletions, removing::period_of_cluster_s};
use crate::{
    apply_error::ApplyError,
    audit::log::automatic,
    cluster::{id_allocation::meta, records::Meta},
    materials::records::{MaterialRecord, Materials},
    nodes::records::TotalsRecord,
    spaces::quotas::add,
    state::{
        index_updates::IndexEntries,
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    deletion::{DeletionKind, Trash},
    protocol::ONE_TRASH,
};
use serde::{Deserialize, Serialize};

/// Which files give way first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Turn {
    Expired,
    Overwritten,
    /// By a person, here or at the first site.
    Deleted,
}

impl Turn {
    pub const fn of(kind: DeletionKind) -> Self {
        match kind {
            DeletionKind::Expired | DeletionKind::Refused => Self::Expired,
            DeletionKind::Overwritten => Self::Overwritten,
            DeletionKind::Files | DeletionKind::Case | DeletionKind::FirstSite => Self::Deleted,
        }
    }

    /// The last turn has no mark, like all entries before protocol 11. The time that follows begins with a higher byte.
    const fn mark(self) -> &'static [u8] {
        match self {
            Self::Expired => &[0],
            Self::Overwritten => &[1],
            Self::Deleted => &[],
        }
    }

    const fn take(bytes: &[u8]) -> (Self, &[u8]) {
        match bytes {
            [0, rest @ ..] => (Self::Expired, rest),
            [1, rest @ ..] => (Self::Overwritten, rest),
            _ => (Self::Deleted, bytes),
        }
    }
}

/// The last time that files left the trash for lack of room.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GaveWay {
    pub at: Timestamp,
    /// When the newest of them had been deleted.
    pub deleted_at: Timestamp,
    pub bytes: u64,
}

table!(
    /// Index: the sizes of the replicas that may give way on a node, by their turn and then the earliest removed first.
    KeptOnNode, 0xa6, (NodeId, Turn, Timestamp, MaterialId) => u64,
    |key| [&key_encoding::node(&key.0), key.1.mark(), &key_encoding::time(key.2), &key_encoding::material(&key.3)].concat(),
    |bytes| {
        let (node, rest) = key_encoding::take_node(bytes)?;
        let (turn, rest) = Turn::take(rest);
        let (at, rest) = key_encoding::take_time(rest)?;
        Some((node, turn, at, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
table!(
    /// Totals of [`KeptOnNode`].
    KeptBytes, 0xa7, NodeId => TotalsRecord, |id| key_encoding::node(id),
    |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    index_of: Materials,
);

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

pub(super) fn give_way(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    materials: &[MaterialId],
) -> Result<(), ApplyError> {
    if meta(txn)?.suspends_expiry(at) {
        return Ok(());
    }
    let is_counted = txn.meta()?.protocol() >= ONE_TRASH;
    let mut gave_way = GaveWay { at, deleted_at: Timestamp::default(), bytes: 0 };
    let mut of_people = gave_way.clone();
    for id in materials {
        let Some(file) = txn.get_record::<Materials>(id)? else { continue };
        let Some(removal) = file.removal() else { continue };
        gave_way.deleted_at = gave_way.deleted_at.max(removal.at);
        gave_way.bytes += file.size;
        if !is_counted || file.hold_reason(at).is_some() {
            continue;
        }
        if Turn::of(removal.kind) == Turn::Deleted {
            of_people.deleted_at = of_people.deleted_at.max(removal.at);
            of_people.bytes += file.size;
        }
        if let Some(mut deletion) = txn.get_record::<Deletions>(&removal.deletion)? {
            deletion.gave_way += 1;
            txn.put::<Deletions>(&removal.deletion, &deletion)?;
        }
    }
    if purge(txn, at, &automatic(), materials, "for good, for lack of room")?.done == 0 {
        return Ok(());
    }
    let mut meta = meta(txn)?;
    if is_counted && let Some(earlier) = &meta.gave_way {
        // Another node, or another turn, may have given up newer files before.
        gave_way.deleted_at = gave_way.deleted_at.max(earlier.deleted_at);
    }
    meta.gave_way = Some(gave_way);
    if of_people.deleted_at > Timestamp::default() {
        let earlier = meta.deleted_gave_way.map(|earlier| earlier.deleted_at).unwrap_or_default();
        meta.deleted_gave_way = Some(GaveWay { deleted_at: of_people.deleted_at.max(earlier), ..of_people });
    }
    Ok(txn.put::<Meta>(&(), &meta)?)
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
