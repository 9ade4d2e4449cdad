//! What a file in the trash remembers of its removal, and of the place that it has left.

use microtome_proto::{
    CaseId, DeletionId, Timestamp, deletion::DeletionKind, material::Owner, redaction::Redaction, space::Visibility,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hidden {
    /// `None` for a held file that a standby has set aside. Its expiry date says when it ends.
    pub until: Option<Timestamp>,
    pub former_place: Option<FormerPlace>,
}

/// Why a file is in the trash, and until when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Removal {
    pub deletion: DeletionId,
    pub kind: DeletionKind,
    pub at: Timestamp,
    /// A hold keeps it longer.
    pub until: Timestamp,
    /// Whether it is a result that has followed an input, and returns with it.
    pub follows_input: bool,
    /// Who could read its space, and what was hidden from them.
    pub openness: Option<(Visibility, Redaction)>,
    /// Set if it had to leave its place. Other files still name theirs in their terms.
    pub former_place: Option<FormerPlace>,
    /// Only in old data: it was [hidden](crate::changes::old_data::hidden) before its case or input was deleted.
    pub was_hidden: bool,
}

/// Where a file returns to when it is taken out of the trash.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerPlace {
    pub(crate) case: Option<CaseId>,
    pub(crate) space: Option<String>,
    pub(crate) key: Option<String>,
    pub(crate) owner: Option<Owner>,
}

impl Removal {
    pub(crate) const fn new(deletion: DeletionId, kind: DeletionKind, at: Timestamp, until: Timestamp) -> Self {
        Self { deletion, kind, at, until, follows_input: false, openness: None, former_place: None, was_hidden: false }
    }
}
