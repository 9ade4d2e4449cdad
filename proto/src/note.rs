//! Signed notes on a case or a slide. The notes on one annotation are a question and its replies.

use crate::{
    Timestamp,
    account::FoundUser,
    limits::{DESCRIPTION_LEN_MAX, NAME_LEN_MAX, NAME_PATTERN},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Most notes on one case or slide.
pub const NOTES_MAX: usize = 1_000;
/// Most notices that are listed at a time.
pub const NOTICES_MAX: usize = 100;

/// A new note. The header `Idempotency-Key` makes a retry safe.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateNote {
    /// Plain text: at most 4096 bytes of UTF-8.
    #[schemars(length(min = 1, max = DESCRIPTION_LEN_MAX))]
    pub text: String,
    /// The id of the slide's annotation that it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub annotation: Option<String>,
    /// Name or id of the user who gets a notice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = NAME_LEN_MAX))]
    pub to: Option<String>,
}

/// A note. It cannot be changed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Note {
    /// Rises with each note.
    pub number: u64,
    /// Plain text.
    pub text: String,
    /// The author: a user id or a token's subject.
    pub by: String,
    /// The author's display name at the time, which outlives the account.
    pub signature: String,
    /// When it was written.
    pub at: Timestamp,
    /// The annotation that it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub annotation: Option<String>,
    /// The user who got a notice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<FoundUser>,
}

/// A note to the caller, who has neither answered nor dismissed it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NoteNotice {
    /// The id of the case or slide.
    pub on: String,
    /// The name of that.
    pub name: String,
    /// The note.
    pub note: Note,
}
