//! Files that are marked as trashed but belong to no deletion, and their way into the trash.
//!
//! Before protocol 11, that was the 24-hour trash, and the trash of second sites. A description beside a replica still
//! knows only the mark, so a recovery gives such files too.

use crate::{
    changes::{
        removal::{Deleter, as_removed, is_copy, join, period_s},
        set_aside::write_mirrored,
        writing::{material_indexes::material_index, results::follows_trashed_input},
    },
    data::{
        encoding::stored_records::{StateError, Table as _, decode_part},
        records::materials::{MaterialRecord, Materials, removal::Removal, state::FileState},
        state::{
            index_updates::reindex,
            reader::{StateReader as _, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    safekeeping::second_sites,
    storage::{cluster::role::is_standby, trash::index::remove_if_empty},
};
use microtome_proto::{MaterialId, Timestamp, deletion::DeletionKind, protocol::ONE_TRASH};
use serde::{Deserialize, de::IgnoredAny};

/// Enough of a record to see that it is that of a live file, as nearly all are.
#[derive(Deserialize)]
struct Glance {
    blake3: Option<IgnoredAny>,
    trashed_until: Option<IgnoredAny>,
    set_aside: Option<IgnoredAny>,
}

/// Moves all hidden files over, and indexes those that are not live by the rules of protocol 11.
pub(super) fn move_all_over(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), StateError> {
    let mut ids = Vec::new();
    for entry in txn.scan(&[Materials::TAG], None) {
        let (key, bytes) = entry?;
        let glance = decode_part::<Materials, Glance>(&key, &bytes)?;
        if glance.blake3.is_none() || glance.trashed_until.is_some() || glance.set_aside.is_some() {
            ids.extend(Materials::decode(&key[1..]));
        }
    }
    for id in &ids {
        let file = txn.get_record::<Materials>(id)?;
        let earlier = material_index(id, file.as_ref(), ONE_TRASH - 1)?;
        reindex(txn, &earlier, material_index(id, file.as_ref(), ONE_TRASH)?);
    }
    ids.iter().try_for_each(|id| move_over(txn, at, id))
}

/// Puts a file into the trash if it is hidden. It stays at least as long as it was to.
pub(crate) fn move_over(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), StateError> {
    let Some(file) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let is_hidden = match &file.state {
        FileState::Hidden(_) => true,
        FileState::Removed(removal) => removal.was_hidden,
        FileState::Receiving | FileState::Arrived { .. } | FileState::Live | FileState::Gone { .. } => false,
    };
    // A standby hears from its first site when that has moved the file over.
    if !is_hidden || !since::has_one_trash(txn)? || (file.is_mirrored() && is_standby(txn)?) {
        return Ok(());
    }
    let kind = kind_of(&file);
    let mut until = file.trashed_until().or(file.spec.terms.expires_at).unwrap_or(at);
    let has_had_its_period = file.is_set_aside()
        || (second_sites::lookup::keep_s(txn, &file.spec.terms)?.is_some() && is_copy(txn, id, &file)?);
    if !has_had_its_period {
        until = until.max(at.plus_millis(period_s(txn, kind, id, &file)?.unwrap_or(0).saturating_mul(1_000)));
    }
    let deletion = join(txn, Deleter::automatic(at), kind, file.spec.terms.space.as_ref(), until)?;
    let mut removal = Removal::new(deletion.clone(), kind, file.left_key_at.unwrap_or(at), until);
    removal.follows_input = !file.is_set_aside() && follows_trashed_input(txn, id, &file)?;
    // A hold that came later does not keep it out of the trash, so the usual checks do not apply.
    let after = as_removed(txn, &file, removal)?;
    write_mirrored(txn, at, id, Some(&file), after)?;
    remove_if_empty(txn, &deletion)
}

fn kind_of(file: &MaterialRecord) -> DeletionKind {
    if file.is_set_aside() {
        DeletionKind::FirstSite
    } else if file.spec.lineage.completed_by.is_some() {
        DeletionKind::Overwritten
    } else {
        DeletionKind::Files
    }
}
