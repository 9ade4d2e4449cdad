//! Backups of the cluster state, and recovery of a data folder from a backup, a surviving coordinator's log, or just
//! the cluster id.

mod file;
mod restore;

pub use crate::store::folder::is_unused;
pub(crate) use file::write;
pub use file::{Backup, BackupHeader, BackupSummary};
pub use restore::{RestoreTarget, keep_only, restore, restore_from_nodes, restore_state};

/// A coordinator's configuration as stored in backups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SavedConfiguration {
    /// TOML, without secrets.
    pub text: String,
    /// Keys of the secrets omitted from `text`.
    pub left_out: Vec<String>,
}
