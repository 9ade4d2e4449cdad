//! The commands of the daily work on cases.

use crate::data::records::worklist::{NoteContent, Topic};
use microtome_proto::{CaseId, MaterialId, UserId, worklist::CasePriority};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "work", rename_all = "snake_case")]
pub enum WorklistCommand {
    Assign { case: CaseId, assignee: Option<UserId> },
    SetPriority { case: CaseId, priority: CasePriority },
    AddNote { topic: Topic, content: NoteContent },
    DeleteNote { topic: Topic, number: u64 },
    DismissNotice { user: UserId, number: u64 },
    MarkSeen { material: MaterialId, reader: String },
}
