//! Which of a file's attributes a caller gets. Reading the file gives none: it makes no difference how they arrived.

use super::entries::{is_attached, shown_name};
use crate::{
    data::{encoding::stored_records::StateError, records::attributes::Metadata, state::reader::StateReader},
    people::access::{Action, Resource, Subject},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VisibleAttributes {
    Nothing,
    /// What the sender said, for the sender and for runs.
    Sent,
    All,
}

impl VisibleAttributes {
    /// Takes a file, or the files of a place.
    pub(crate) fn of(view: &dyn StateReader, caller: &Subject, files: Resource<'_>) -> Result<Self, StateError> {
        if caller.may(view, Action::ReadAttributes, files)? {
            return Ok(Self::All);
        }
        // A node needs them for `run.json`.
        if caller.node().is_some() || caller.may(view, Action::Upload, files)? {
            return Ok(Self::Sent);
        }
        // Only this right reaches into the trash, where `replicate` recognises its copies by an attribute.
        if caller.may(view, Action::Delete, files)? {
            return Ok(Self::Sent);
        }
        Ok(Self::Nothing)
    }

    pub(crate) fn includes(self, stored_name: &str) -> bool {
        match self {
            Self::Nothing => false,
            Self::Sent => !is_attached(stored_name),
            Self::All => true,
        }
    }

    /// Returns the entries as the caller gets them. An attached one hides what a sender has sent under its name since.
    pub(crate) fn shown(self, stored: &Metadata) -> Metadata {
        let mut shown = Metadata::new();
        // The mark sorts first.
        for (name, value) in stored.iter().filter(|(name, _)| self.includes(name)) {
            shown.entry(shown_name(name).to_owned()).or_insert_with(|| value.clone());
        }
        shown
    }
}
