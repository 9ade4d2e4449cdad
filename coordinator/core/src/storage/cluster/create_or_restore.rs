//! Origin of the cluster state: a new cluster, a backup, a surviving coordinator's log, or just a cluster id.
//!
//! A backup lacks later writes, so ids issued since then would be issued again. A restored state therefore advances its
//! counters by a [margin](CounterMargins) larger than the number of ids that can have been issued.

use crate::data::{
    encoding::stored_records::{StateError, stored_key, stored_record},
    records::cluster::{Founding, FoundingRecord, FoundingSource, Meta, MetaRecord},
    state::reader::{StateChange, StateReader, TableReader as _},
};
use microtome_proto::ClusterId;

/// How many numbers are skipped, so that none is issued twice.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CounterMargins {
    /// For objects created by hand, such as users and cases.
    pub(crate) manual: u64,
    /// For user-visible objects created in bulk, such as runs.
    pub(crate) bulk: u64,
    /// For internal counters.
    pub(crate) internal: u64,
}

/// More than can have been issued since a backup. Smaller for user-visible ids, to keep them short.
const RESTORE_MARGINS: CounterMargins = CounterMargins { manual: 100_000, bulk: 100_000, internal: 1 << 36 };

/// Returns the founding record, or the default if there is none.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn founding(view: &dyn StateReader) -> Result<FoundingRecord, StateError> {
    Ok(view.get_record::<Founding>(&())?.unwrap_or_default())
}

/// Returns whether the cluster ever had a user.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn had_users(view: &dyn StateReader) -> Result<bool, StateError> {
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    Ok(founding(view)?.had_users(&meta))
}

/// Returns the changes that found a new state on top of `before`, which may be empty.
///
/// # Errors
/// Fails if a record cannot be read or encoded.
pub fn found_from(
    before: &dyn StateReader,
    cluster: &ClusterId,
    name: &str,
    founding: FoundingRecord,
) -> Result<Vec<StateChange>, StateError> {
    let mut meta = before.get_record::<Meta>(&())?.unwrap_or_default();
    meta.cluster = Some(cluster.clone());
    name.clone_into(&mut meta.name);
    // A backup holds the result of the attempt before it, and has itself just been read.
    if founding.from == FoundingSource::Backup
        && let Some(check) = &mut meta.backup_check
    {
        check.error = None;
    }
    let revoked_version = meta.revoked_version;
    let users_skipped = self::founding(before)?.users_skipped;
    let founding = skip_numbers(&mut meta, FoundingRecord { users_skipped, ..founding }, RESTORE_MARGINS);
    if let Some(at) = founding.at {
        meta.revoked_version = revoked_version;
        meta.begin_review(at);
    }
    let (meta_key, founding_key) = (stored_key::<Meta>(&()), stored_key::<Founding>(&()));
    let meta = stored_record::<Meta>(&meta_key, &meta)?;
    let founding = stored_record::<Founding>(&founding_key, &founding)?;
    Ok(vec![(meta_key, Some(meta)), (founding_key, Some(founding))])
}

/// Advances all counters and returns the updated founding record.
pub(crate) fn skip_numbers(meta: &mut MetaRecord, founding: FoundingRecord, margins: CounterMargins) -> FoundingRecord {
    let had_users = founding.had_users(meta);
    let manual = [
        &mut meta.node_last,
        &mut meta.user_last,
        &mut meta.team_last,
        &mut meta.case_last,
        &mut meta.pipeline_last,
        &mut meta.schedule_last,
    ];
    manual.into_iter().for_each(|counter| *counter += margins.manual);
    let bulk = [&mut meta.run_last, &mut meta.batch_last];
    bulk.into_iter().for_each(|counter| *counter += margins.bulk);
    let internal = [
        &mut meta.material_last,
        &mut meta.generation_last,
        &mut meta.message_last,
        &mut meta.audit_last,
        &mut meta.revoked_version,
    ];
    internal.into_iter().for_each(|counter| *counter += margins.internal);
    let users_skipped = if had_users { founding.users_skipped } else { meta.user_last };
    FoundingRecord { users_skipped, ..founding }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::state::reader::MemoryState;

    fn found(before: &MemoryState) -> MemoryState {
        let cluster = ClusterId::from_random(7);
        let changes = found_from(before, &cluster, "lab", FoundingRecord::default()).unwrap();
        changes.into_iter().map(|(key, record)| (key, record.unwrap())).collect()
    }

    #[test]
    fn a_state_from_a_backup_issues_no_number_again_and_keeps_its_users() {
        let before =
            MetaRecord { node_last: 3, user_last: 2, generation_last: 900, materials: 5, ..Default::default() };
        let key = stored_key::<Meta>(&());
        let record = stored_record::<Meta>(&key, &before).unwrap();
        let state = found(&MemoryState::from([(key, record)]));
        let after = state.get_record::<Meta>(&()).unwrap().unwrap();
        assert_eq!((after.node_last, after.user_last, after.materials), (100_003, 100_002, 5));
        assert!(after.generation_last > 900 + (1 << 35));
        assert!(had_users(&state).unwrap());
    }

    #[test]
    fn a_state_without_a_backup_has_no_users_and_skips_small_ids() {
        let state = found(&MemoryState::new());
        assert!(!had_users(&state).unwrap());
        assert!(!had_users(&found(&state)).unwrap(), "also when it is founded once more");
        assert!(state.get_record::<Meta>(&()).unwrap().unwrap().user_last >= 100_000);
    }
}
