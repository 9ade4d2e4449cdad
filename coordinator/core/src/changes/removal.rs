//! Puts a file into the trash. Deleting, overwriting, expiry and a second site's deletions all come through here.

use crate::{
    changes::writing::{material::store_material_alone, old_data, results},
    compute::results::dependents::Dependents,
    data::{
        commands::{apply_error::ApplyError, deletions::Way},
        encoding::stored_records::StateError,
        records::{
            actor::Actor,
            cases::DeletedCases,
            deletions::{DeletionRecord, Deletions, KeptCases},
            materials::{MaterialRecord, removal::Removal, state::FileState},
            runs::Runs,
            second_sites::Ties,
            worklist::Topic,
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    safekeeping::{
        audit::{events::AuditEvent, log::append_automatic},
        second_sites,
    },
    storage::{
        cluster::id_allocation::next_counter, spaces::lookup::space_or_default, trash::giving_way::period_of_cluster_s,
    },
};
use microtome_proto::{DeletionId, MaterialId, Timestamp, deletion::DeletionKind, site::REPLICATED_FROM};

/// The pause that ends a sender's deletion by [`Way::Recent`].
const PAUSE_MS: u64 = 60_000;

/// What the cluster removes by itself is one deletion for each day, so that it does not bury those of people.
const DAY_MS: i64 = 86_400_000;

/// Number of deletions among which a sender's last one is looked for.
const RECENT_MAX: usize = 32;

/// Who removes a file, and how.
#[derive(Clone, Copy)]
pub(crate) struct Deleter<'a> {
    pub(crate) at: Timestamp,
    pub(crate) by: &'a str,
    pub(crate) way: &'a Way,
    /// The file stays this long even where the trash would not take it.
    pub(crate) at_least_ms: u64,
}

impl<'a> Deleter<'a> {
    pub(crate) fn new(at: Timestamp, by: Option<&'a Actor>, way: &'a Way) -> Self {
        Self { at, by: by.map_or("", |actor| &actor.name), way, at_least_ms: 0 }
    }

    /// The cluster itself.
    pub(crate) fn automatic(at: Timestamp) -> Self {
        Self::new(at, None, &Way::Recent)
    }
}

/// Puts a file and its results into the trash. Returns `None`, and changes nothing, if the trash does not take it.
pub(crate) fn remove(
    txn: &mut StateTransaction<'_>,
    deleter: Deleter<'_>,
    kind: DeletionKind,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<Option<DeletionId>, ApplyError> {
    if !is_worth_keeping(txn, file)? {
        return Ok(None);
    }
    let Some(removal) = begin_removal(txn, deleter, kind, id, file)? else { return Ok(None) };
    results::keep_in_folder_runs(txn, id, file, false)?;
    store_removed(txn, id, file, removal.clone())?;
    for (result, record) in Dependents::of(txn, id, file)?.files {
        if record.hold_reason(deleter.at).is_none() {
            store_removed(txn, &result, &record, Removal { follows_input: true, ..removal.clone() })?;
            let event = AuditEvent::new("delete_material", &result).with(format!("with its input {id}"));
            append_automatic(txn, deleter.at, event)?;
        }
    }
    Ok(Some(removal.deletion))
}

/// Puts an upload that has arrived whole and is refused into the trash, or ends it. People may have viewed it already.
/// The caller stores it.
pub(crate) fn remove_refused(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    upload: &mut MaterialRecord,
) -> Result<(), StateError> {
    let sender = upload.spec.owner.as_ref().map(|owner| owner.name.clone()).unwrap_or_default();
    let deleter = Deleter { by: &sender, ..Deleter::automatic(at) };
    if is_worth_keeping(txn, upload)?
        && let Some(removal) = begin_removal(txn, deleter, DeletionKind::Refused, id, upload)?
    {
        *upload = as_removed(txn, upload, removal)?;
        // If it is brought back, it is a file of its own.
        upload.spec.lineage.continues = None;
    } else {
        upload.end(at);
    }
    Ok(())
}

/// Whether deleting a file, and not for good, may put it into the trash.
pub fn may_enter_trash(view: &dyn StateReader, id: &MaterialId, file: &MaterialRecord) -> Result<bool, StateError> {
    let txn = StateTransaction::new(view);
    Ok(is_worth_keeping(&txn, file)? && period_s(&txn, DeletionKind::Files, id, file)?.is_some())
}

/// An undo could make nothing of an unfinished upload, or of an output that its run may still replace.
fn is_worth_keeping(txn: &StateTransaction<'_>, file: &MaterialRecord) -> Result<bool, StateError> {
    if !file.is_complete() || file.is_partial() || file.is_deleted() || file.is_set_aside() {
        return Ok(false);
    }
    let Some(origin) = &file.origin else { return Ok(true) };
    Ok(txn.get_record::<Runs>(&origin.run)?.is_none_or(|run| run.ended_at.is_some()))
}

/// Finds the deletion that a file joins, and the end of its time in the trash.
fn begin_removal(
    txn: &mut StateTransaction<'_>,
    deleter: Deleter<'_>,
    kind: DeletionKind,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<Option<Removal>, StateError> {
    let at = deleter.at;
    let mut removal = match &file.spec.terms.case {
        Some(case) if is_in_deleted_case(txn, file)? => {
            let Some(kept) = txn.get_record::<KeptCases>(case)? else { return Ok(None) };
            Removal::new(kept.deletion, DeletionKind::Case, at, kept.until)
        }
        _ => {
            let period_ms = match period_s(txn, kind, id, file)? {
                Some(seconds) => seconds.saturating_mul(1_000).max(deleter.at_least_ms),
                None if deleter.at_least_ms > 0 => deleter.at_least_ms,
                None => return Ok(None),
            };
            let until = at.plus_millis(period_ms);
            Removal::new(join(txn, deleter, kind, file.spec.terms.space.as_ref(), until)?, kind, at, until)
        }
    };
    if !since::has_one_trash(txn)? {
        removal.until = old_data::within_own_expiry(file, removal.until);
    }
    Ok(Some(removal))
}

pub(crate) fn is_in_deleted_case(txn: &StateTransaction<'_>, file: &MaterialRecord) -> Result<bool, StateError> {
    let Some(case) = &file.spec.terms.case else { return Ok(false) };
    Ok(txn.get_record::<DeletedCases>(case)?.is_some())
}

/// Returns for how long the trash keeps a file. `None` if the file skips the trash.
pub(crate) fn period_s(
    txn: &StateTransaction<'_>,
    kind: DeletionKind,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<Option<u64>, StateError> {
    if since::has_one_trash(txn)?
        && let Some(of_second_site) = second_sites::lookup::keep_s(txn, &file.spec.terms)?
        && (kind == DeletionKind::Overwritten || is_copy(txn, id, file)?)
    {
        return Ok(Some(of_second_site));
    }
    if let Some(space) = &file.spec.terms.space
        && space_or_default(txn, space)?.skips_trash
    {
        return Ok(None);
    }
    Ok(period_of_cluster_s(txn.meta()?))
}

/// Whether `replicate` has brought the file from another cluster.
pub(crate) fn is_copy(txn: &StateTransaction<'_>, id: &MaterialId, file: &MaterialRecord) -> Result<bool, StateError> {
    let is_marked = file.spec.terms.metadata.contains_key(REPLICATED_FROM);
    Ok(is_marked || txn.get_record::<Ties>(&Topic::Material(id.clone()))?.is_some())
}

fn store_removed(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    file: &MaterialRecord,
    removal: Removal,
) -> Result<(), ApplyError> {
    let at = removal.at;
    let mut after = as_removed(txn, file, removal)?;
    if !since::has_one_trash(txn)? {
        old_data::keep_hidden_end(file, &mut after);
    }
    store_material_alone(txn, at, id, Some(file), after)
}

/// Returns the record that a file has in the trash.
pub(crate) fn as_removed(
    txn: &StateTransaction<'_>,
    file: &MaterialRecord,
    mut removal: Removal,
) -> Result<MaterialRecord, StateError> {
    if let Some(space) = &file.spec.terms.space {
        let settings = space_or_default(txn, space)?.settings;
        removal.openness = Some((settings.visibility, settings.hide));
    }
    removal.former_place = file.former_place().cloned();
    let mut after = file.clone();
    after.left_key_at.get_or_insert(removal.at);
    after.request = None;
    after.state = FileState::Removed(Box::new(removal));
    Ok(after)
}

/// Continues or begins a deletion, whose latest file or case stays until `until`.
pub(crate) fn join(
    txn: &mut StateTransaction<'_>,
    deleter: Deleter<'_>,
    kind: DeletionKind,
    space: Option<&String>,
    until: Timestamp,
) -> Result<DeletionId, StateError> {
    // One upload overwrites in one space, and each space has its own period. Removing a user deletes in many.
    let is_of_one_space = matches!(kind, DeletionKind::Overwritten | DeletionKind::Expired | DeletionKind::Refused);
    let mut record = DeletionRecord {
        kind,
        by: deleter.by.to_owned(),
        at: deleter.at,
        until,
        is_apart: *deleter.way != Way::Recent,
        case: None,
        space: if is_of_one_space { space.cloned() } else { None },
        gave_way: 0,
    };
    let id = match earlier_deletion(txn, deleter.way, &record)? {
        Some((id, earlier)) => {
            record.gave_way = earlier.gave_way;
            id
        }
        None => DeletionId::from_counter(next_counter(txn, |meta| &mut meta.deletion_last)?),
    };
    txn.put::<Deletions>(&id, &record)?;
    Ok(id)
}

fn earlier_deletion(
    txn: &StateTransaction<'_>,
    way: &Way,
    new: &DeletionRecord,
) -> Result<Option<(DeletionId, DeletionRecord)>, StateError> {
    let is_own =
        |earlier: &DeletionRecord| earlier.by == new.by && earlier.kind == new.kind && earlier.space == new.space;
    match way {
        Way::With(id) => Ok(txn.get_record::<Deletions>(id)?.filter(is_own).map(|earlier| (id.clone(), earlier))),
        Way::Recent => {
            for entry in txn.scan_records::<Deletions>(&[], None).take(RECENT_MAX) {
                let (id, earlier) = entry?;
                if is_own(&earlier) && !earlier.is_apart && goes_on(&earlier, new.at) {
                    return Ok(Some((id, earlier)));
                }
            }
            Ok(None)
        }
        Way::Apart | Way::ForGood => Ok(None),
    }
}

fn goes_on(earlier: &DeletionRecord, at: Timestamp) -> bool {
    match earlier.kind {
        DeletionKind::Expired | DeletionKind::FirstSite => earlier.at.as_millis() / DAY_MS == at.as_millis() / DAY_MS,
        DeletionKind::Files | DeletionKind::Overwritten | DeletionKind::Case | DeletionKind::Refused => {
            at.millis_since(earlier.at) < PAUSE_MS
        }
    }
}
