//! Deletes files of the trash for lack of room.

use super::apply::purge;
use crate::{
    data::{
        commands::apply_error::ApplyError,
        records::{
            cluster::Meta,
            deletions::{Deletions, GaveWay, Turn},
            materials::Materials,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    safekeeping::audit::log::automatic,
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{MaterialId, Timestamp, protocol::ONE_TRASH};

pub(crate) fn give_way(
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
