//! Commands that maintain the audit log. Since protocol 8.

use crate::data::records::{actor::Actor, audit::AuditFile};
use microtome_proto::{Timestamp, audit::OlderEntries};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "snake_case")]
pub enum AuditCommand {
    /// Adds the hash of the entries from before the chain. The leader computes it, because a million entries would
    /// hold up all other commands.
    ChainOlderEntries {
        older: OlderEntries,
    },
    /// Holds a material that has the oldest entries, and removes them from the state.
    MoveToFile {
        file: AuditFile,
    },
    /// Writes the next entries for the files of a large input folder.
    ContinueFolder,
    RecordReads {
        reads: Vec<Read>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Read {
    pub at: Timestamp,
    pub by: Actor,
    pub action: String,
    pub object: String,
    pub detail: String,
}
