//! Admits new files to a space.

use super::quotas::check_quota;
use crate::data::{
    commands::{
        apply_error::{ApplyError, reject},
        outcome::Outcome,
    },
    records::{materials::Materials, space_files::FilesByKey},
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{
    Code,
    material::{Condition, Owner, StorageOptions},
};

/// Rejects a new material whose key precondition already fails or that would exceed a quota.
pub(crate) fn check_admission(
    txn: &StateTransaction<'_>,
    terms: &StorageOptions,
    owner: Option<&Owner>,
    bytes: u64,
) -> Result<(), ApplyError> {
    check_precondition(txn, terms)?;
    check_quota(txn, terms, owner, bytes)
}

pub(crate) fn check_precondition(txn: &StateTransaction<'_>, terms: &StorageOptions) -> Result<(), ApplyError> {
    let (Some(space), Some(key), Some(condition)) = (&terms.space, &terms.key, &terms.condition) else { return Ok(()) };
    let present = match txn.get_record::<FilesByKey>(&(space.clone(), key.clone()))? {
        Some(id) => txn.get_record::<Materials>(&id)?.map(|record| record.blake3.unwrap_or_default()),
        None => None,
    };
    if condition.holds(present.as_deref()) {
        return Ok(());
    }
    // Do not reveal the existing file's hash: an upload-only caller could use it to overwrite the file.
    let problem = match (condition, &present) {
        (Condition::Nothing, _) => "a file already exists",
        (_, None) => "no file exists",
        (_, Some(_)) => "a different file exists",
    };
    reject(Code::PreconditionFailed, format!("{problem} under '{key}' in the space '{space}'"))
}

/// Why an upload that has arrived is not admitted.
pub(crate) struct Refusal {
    pub(crate) code: Code,
    pub(crate) detail: String,
}

impl From<Refusal> for Outcome {
    fn from(Refusal { code, detail }: Refusal) -> Self {
        Self::Rejected { code, detail }
    }
}
