//! What a rule has decided about one material. The rule only returns it, because storing it concerns most subjects.

use crate::data::{commands::outcome::Outcome, records::materials::MaterialRecord};
use microtome_proto::MaterialId;

/// A command's answer, and the record that has to be stored before it is given.
#[must_use]
pub(crate) struct Change {
    pub(crate) material: Option<ChangedMaterial>,
    pub(crate) outcome: Outcome,
}

pub(crate) struct ChangedMaterial {
    pub(crate) id: MaterialId,
    pub(crate) before: MaterialRecord,
    pub(crate) after: MaterialRecord,
}

impl Change {
    pub(crate) fn of(id: &MaterialId, before: MaterialRecord, after: MaterialRecord, outcome: Outcome) -> Self {
        Self { material: Some(ChangedMaterial { id: id.clone(), before, after }), outcome }
    }

    /// For a command that is repeated, or has nothing left to do.
    pub(crate) const fn none(outcome: Outcome) -> Self {
        Self { material: None, outcome }
    }
}
