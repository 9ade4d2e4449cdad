//! The protocol from which each rule of the state machine applies. Older log entries are replayed without it.
//!
//! This list is closed. A new rule waits for its protocol in [`microtome_proto::protocol`].

use crate::data::{
    encoding::stored_records::StateError,
    records::cluster::Meta,
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{account::is_email, protocol::ONE_TRASH};

const ACCOUNTS_AND_SPACES: u32 = 4;

/// The earlier release that is called 0.6.0.
pub(crate) const CLUSTERED_IDS: u32 = 6;

/// The later release that is called 0.6.0.
pub(crate) const RECOVERY: u32 = 7;

/// Version 0.7.0.
pub(crate) const GRANTS: u32 = 8;

/// Version 0.8.0.
pub(crate) const ARRIVALS: u32 = 9;

/// Version 0.9.0.
const UNDO: u32 = 10;

pub(crate) const HASH_INDEX: u32 = ACCOUNTS_AND_SPACES;

pub(crate) const IDS_THAT_SORT_TOGETHER: u32 = CLUSTERED_IDS;

pub(crate) const ACCOUNT_ACTIVITY: u32 = RECOVERY;

pub(crate) const ARCHIVES: u32 = RECOVERY;

pub(crate) const AUDIT_OF_AUTOMATIC_ACTIONS: u32 = RECOVERY;

pub(crate) const CLEANUP_AFTER_USERS: u32 = RECOVERY;

pub(crate) const INSPECTIONS: u32 = RECOVERY;

pub(crate) const LONG_AUDIT_LOG: u32 = RECOVERY;

pub(crate) const PROVENANCE: u32 = RECOVERY;

pub(crate) const REMOVED_PIPELINE_VERSIONS: u32 = RECOVERY;

pub(crate) const RESTORES: u32 = RECOVERY;

pub(crate) const SCOPE_INDEX: u32 = RECOVERY;

pub(crate) const TOMBSTONES: u32 = RECOVERY;

pub(crate) const AUDIT_CHAIN: u32 = GRANTS;

pub(crate) const GENERATIONS_OF_DROPS: u32 = GRANTS;

pub(crate) const GRANTS_WITH_PARENTS: u32 = GRANTS;

pub(crate) const REVIEWS: u32 = GRANTS;

pub(crate) const TISSUE_INSPECTIONS: u32 = GRANTS;

pub(crate) const FORMER_TEAM_NAMES: u32 = ARRIVALS;

pub(crate) const LINEAGES: u32 = ARRIVALS;

/// One key for all spellings of a case number, announced slides, and the later fields of intake rules.
pub(crate) const SURE_INTAKE: u32 = ARRIVALS;

/// Also signed descriptions, and the rank of replicas that nobody ordered.
pub(crate) const NODE_CREDENTIALS: u32 = ARRIVALS;

pub(crate) const DESCRIBED_CASES: u32 = ARRIVALS;

pub(crate) const AUDIT_OF_NEW_USERS_RANKS: u32 = ARRIVALS;

pub(crate) const APOSTROPHES: u32 = ARRIVALS;

/// Batches of any size, schedules with a filter, and no index of metadata in the state.
pub(crate) const SELECTIONS: u32 = ARRIVALS;

/// Batches repeat the runs of earlier detectors.
pub(crate) const CALIBRATION: u32 = ARRIVALS;

/// Batches repeat a run that has an output in the trash, or one without any copy.
pub(crate) const TRASHED_OUTPUTS: u32 = ARRIVALS;

/// A run with a deleted input loses its figures with its last output, even a published or held one.
pub(crate) const LATE_ERASURE: u32 = ARRIVALS;

pub(crate) const NEW_SPACES_WITHOUT_SHARES: u32 = ARRIVALS;

/// A result that is recovered without its run stays a result.
pub(crate) const RECOVERED_RESULTS: u32 = ARRIVALS;

/// Every space in use has a record, with which its schedules end.
pub(crate) const SPACE_RECORDS: u32 = UNDO;

/// Entries name a link's kind and label, and who overwrote a file, but no region.
pub(crate) const FULLER_ENTRIES: u32 = UNDO;

/// Batches repeat the runs of the detectors that found tissue at the scale of an overview.
pub(crate) const TISSUE_AT_FIXED_SCALE: u32 = UNDO;

/// A batch takes the earlier run of an outline that was put back.
pub(crate) const ONE_RESULT: u32 = UNDO;

/// Work follows the bytes of a source's file, and scans ask what they doubt.
pub(crate) const FINDINGS: u32 = UNDO;

/// The output of an unfinished run cannot become a package.
pub(crate) const SETTLED_PACKAGES: u32 = UNDO;

/// A file that a standby has set aside is not queued for intake.
pub(crate) const NO_INTAKE_ASIDE: u32 = UNDO;

/// The key of a result names its input.
pub(crate) const KEYS_OF_RESULTS: u32 = UNDO;

/// Whether [`GRANTS_WITH_PARENTS`] and the other rules of its protocol apply.
pub(crate) fn has_grants<V: StateReader + ?Sized>(view: &V) -> Result<bool, StateError> {
    Ok(view.get_record::<Meta>(&())?.is_some_and(|meta| meta.protocol() >= GRANTS_WITH_PARENTS))
}

/// Whether [`SURE_INTAKE`] applies.
pub(crate) fn has_sure_intake(view: &dyn StateReader) -> Result<bool, StateError> {
    Ok(view.get_record::<Meta>(&())?.unwrap_or_default().protocol() >= SURE_INTAKE)
}

/// Whether [`ONE_TRASH`] applies. Before, the rules of [`crate::changes::old_data::two_trashes`] do.
pub(crate) fn has_one_trash(txn: &StateTransaction<'_>) -> Result<bool, StateError> {
    Ok(txn.meta()?.protocol() >= ONE_TRASH)
}

/// Before [`APOSTROPHES`], an address with one was refused.
pub(crate) fn is_storable_email(protocol: u32, email: &str) -> bool {
    is_email(email) && (protocol >= APOSTROPHES || !email.contains('\''))
}
