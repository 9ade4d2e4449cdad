//! Reports about backup files, which only the machine that keeps them can read.

use crate::{ClusterId, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Characters that are kept of the cause of an unreadable backup.
pub const BACKUP_CAUSE_LEN_MAX: usize = 600;

/// `POST /v1/cluster/backup/check`: the result of reading a backup file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "result", rename_all = "snake_case", deny_unknown_fields)]
pub enum BackupCheck {
    /// The whole file was read, and has the right hash.
    Readable {
        /// The cluster that it is from.
        cluster: ClusterId,
        /// When it was made.
        created_at: Timestamp,
    },
    /// The file could not be written or read.
    Unreadable {
        /// The error. Its first 600 characters are kept.
        cause: String,
    },
}
