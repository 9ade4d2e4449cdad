//! A file that the first site no longer has stays in its standby's trash, with its annotations and notes.
//!
//! It leaves its place, so that only administrators read it, it counts towards no quota, and its case can be deleted.

use crate::{
    changes::{
        removal::{Deleter, join},
        writing::{
            material_indexes::write_with_indexes,
            old_data::{self, show_work_again},
        },
    },
    data::{
        commands::standby::CopyTerms,
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cases::MaterialsByCase,
            intake::PendingIntake,
            materials::{
                MaterialRecord, Materials, MaterialsByAge,
                lineage::Lineage,
                removal::{FormerPlace, Removal},
                spec::MaterialSpec,
                state::FileState,
            },
            standby::Stage,
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    laboratory::cases::apply::{check_case_exists, remove_case_if_empty},
    safekeeping::{archive, recovery::descriptions},
    storage::{
        cluster::{id_allocation::next_counter, role::role},
        spaces::keys::release_key,
    },
};
use microtome_proto::{CaseId, MaterialId, Timestamp, deletion::DeletionKind, hold::Hold, standby::OwnContents};

/// Such files are numbered from here, because the first site issues the lower numbers.
pub(crate) const FIRST_SEQUENCE: u64 = 1 << 62;

pub(super) fn set_aside(txn: &mut StateTransaction<'_>, import: &Import, id: &MaterialId) -> Result<(), StateError> {
    let Some(before) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let mut after = before.clone();
    if !import.keeps_holds {
        // The first site deletes a file only after its hold has ended.
        after.hold = Hold::default();
        after.spec.lineage.claims.clear();
    }
    let former = leave_place(txn, &mut after)?;
    put_into_trash(txn, import.at, import.terms.keep_s, former, &mut after)?;
    write_mirrored(txn, import.at, id, Some(&before), after)
}

/// Whether the cluster has files from before it was told to replace them.
pub fn is_due(view: &dyn StateReader) -> Result<bool, StateError> {
    let replaces = role(view)?.is_some_and(|role| role.stage == Stage::SteppedDown(OwnContents::Replaced));
    Ok(replaces && view.scan_keys::<MaterialsByAge>(&[], Some(&FIRST_SEQUENCE)).next().is_some())
}

pub(super) fn own_files(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    records: usize,
    keep_s: u64,
) -> Result<(), StateError> {
    if !is_due(txn)? {
        return Ok(());
    }
    let own: Vec<_> =
        txn.scan_records::<MaterialsByAge>(&[], Some(&FIRST_SEQUENCE)).take(records).collect::<Result<_, _>>()?;
    for (_, id) in own {
        let Some(before) = txn.get_record::<Materials>(&id)? else { continue };
        let mut after = before.clone();
        leave_place(txn, &mut after)?;
        // The ids of its case, owner and run are about to mean others.
        put_into_trash(txn, at, keep_s, FormerPlace::default(), &mut after)?;
        after.origin = None;
        write_mirrored(txn, at, &id, Some(&before), after)?;
    }
    Ok(())
}

fn leave_place(txn: &mut StateTransaction<'_>, file: &mut MaterialRecord) -> Result<FormerPlace, StateError> {
    let MaterialSpec { terms, owner, lineage, .. } = &mut file.spec;
    let place =
        FormerPlace { case: terms.case.take(), space: terms.space.take(), key: terms.key.take(), owner: owner.take() };
    **lineage = Lineage {
        identity: lineage.identity.take(),
        claims: std::mem::take(&mut lineage.claims),
        parts: std::mem::take(&mut lineage.parts),
        ..Lineage::default()
    };
    file.sequence = FIRST_SEQUENCE + next_counter(txn, |meta| &mut meta.material_last)?;
    file.package_of = None;
    file.request = None;
    file.used_at = None;
    file.spec.terms.idle_s = None;
    Ok(place)
}

/// A file that is still held stays there beyond `keep_s`, like any other.
fn put_into_trash(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    keep_s: u64,
    former: FormerPlace,
    file: &mut MaterialRecord,
) -> Result<(), StateError> {
    let until = at.plus_millis(keep_s * 1_000);
    if !since::has_one_trash(txn)? {
        old_data::set_aside(at, until, former, file);
    } else if !file.is_deleted_for_good() {
        let kind = DeletionKind::FirstSite;
        let deletion = join(txn, Deleter::automatic(at), kind, None, until)?;
        let removal = Removal { former_place: Some(former), ..Removal::new(deletion, kind, at, until) };
        file.spec.terms.expires_at = None;
        file.state = FileState::Removed(Box::new(removal));
    }
    Ok(())
}

/// Writes a file without the rules, which the first site has applied. It then has no key.
pub(crate) fn write_mirrored(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    mut after: MaterialRecord,
) -> Result<(), StateError> {
    if let Some(before) = before {
        release_key(txn, id, before)?;
        // In a merge, only this site may have queued it.
        if before.is_scan() && !after.is_scan() {
            txn.remove::<PendingIntake>(id);
        }
    }

    descriptions::track(txn, at, id, before, &mut after)?;
    archive::tasks::update(txn, at, id, before, &after)?;
    write_with_indexes(txn, id, before, Some(&after))?;
    // This cluster may have deleted the case before it stood by.
    if let Some(case) = before.and_then(|before| before.spec.terms.case.as_ref()) {
        remove_case_if_empty(txn, case)?;
    }
    Ok(())
}

/// Gives a returning file its former place. Returns false if that is gone. The caller stores it.
pub(crate) fn return_to_place(
    txn: &mut StateTransaction<'_>,
    former: &FormerPlace,
    file: &mut MaterialRecord,
) -> Result<bool, StateError> {
    file.sequence = next_counter(txn, |meta| &mut meta.material_last)?;
    file.spec.terms.expires_at = None;
    if check_case_exists(txn, former.case.as_ref()).is_err() {
        return Ok(false);
    }
    file.spec.owner.clone_from(&former.owner);
    file.spec.terms.case.clone_from(&former.case);
    file.spec.terms.space.clone_from(&former.space);
    file.spec.terms.key.clone_from(&former.key);
    Ok(true)
}

/// Writes the files that a returning case still has. A standby has set them aside with the case, though they never changed.
pub(crate) fn show_files_again(txn: &mut StateTransaction<'_>, case: &CaseId) -> Result<(), StateError> {
    let prefix = key_encoding::numbered(case.as_str());
    for (_, id) in txn.scan_records::<MaterialsByCase>(&prefix, None).collect::<Result<Vec<_>, _>>()? {
        if let Some(file) = txn.get_record::<Materials>(&id)?
            && file.is_mirrored()
        {
            txn.put::<Materials>(&id, &file)?;
            show_work_again(txn, &id)?;
            if let Some(is_new) = txn.get_record::<PendingIntake>(&id)? {
                txn.put::<PendingIntake>(&id, &is_new)?;
            }
        }
    }
    Ok(())
}

/// The circumstances in which a record is written.
#[derive(Debug, Clone, Copy)]
pub(super) struct Import {
    pub(super) at: Timestamp,
    pub(super) terms: CopyTerms,
    /// See [`RoleRecord::keeps_holds`](crate::data::records::standby::RoleRecord::keeps_holds).
    pub(super) keeps_holds: bool,
}
