//! The ways in which applying a command can fail.

use crate::data::{commands::outcome::Outcome, encoding::stored_records::StateError};
use microtome_proto::Code;

/// Why a command was not applied.
pub(crate) enum ApplyError {
    Rejected(Code, String),
    State(StateError),
}

impl From<StateError> for ApplyError {
    fn from(error: StateError) -> Self {
        Self::State(error)
    }
}

pub(crate) type ApplyResult = Result<Outcome, ApplyError>;

pub(crate) fn reject<T>(code: Code, detail: impl Into<String>) -> Result<T, ApplyError> {
    Err(ApplyError::Rejected(code, detail.into()))
}
