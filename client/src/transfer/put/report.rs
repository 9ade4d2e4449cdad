//! The summary of an upload of many files.

use serde::Serialize;
use std::collections::BTreeMap;

/// Summary of a transfer.
#[derive(Debug, Default, Serialize)]
pub struct TransferReport {
    /// Number of uploaded files.
    pub stored: u64,
    /// Total size of the uploaded files.
    pub bytes: u64,
    /// Number of files that were already stored with the same content.
    pub already_there: u64,
    /// Number of those that had another path before.
    #[serde(skip_serializing_if = "is_zero")]
    pub renamed: u64,
    /// Number of files that could not be stored.
    pub failed: u64,
    /// Number of skipped files, by reason.
    pub left_out: BTreeMap<&'static str, u64>,
    /// Total size of the uploaded and the already stored files.
    pub all_bytes: u64,
    #[serde(skip)]
    pub(super) error: Option<anyhow::Error>,
}

impl TransferReport {
    /// Returns an error if any file failed.
    pub fn into_result(self) -> anyhow::Result<()> {
        self.error.map_or(Ok(()), Err)
    }
}

fn is_zero<T: Default + PartialEq>(count: &T) -> bool {
    *count == T::default()
}
