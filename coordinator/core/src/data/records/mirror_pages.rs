//! The parts of a page of records for a standby, and the position that it has reached.

use microtome_proto::internal::ChangeMark;
use serde::{Deserialize, Serialize};

/// A key as it is stored, which travels in hexadecimal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct RecordKey(pub(crate) Vec<u8>);

impl TryFrom<String> for RecordKey {
    type Error = hex::FromHexError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        hex::decode(text).map(Self)
    }
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub key: RecordKey,
    /// The portable form as JSON. `None` if there is no such record.
    pub record: Option<String>,
}

/// A record may have a password hash in it.
impl std::fmt::Debug for Entry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.key.0.escape_ascii())
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The reader has all changes up to here, or during a pass those behind it.
    pub(crate) journal: JournalPosition,
    pub(crate) pass: Option<Pass>,
    /// The newest change that the reader has heard of.
    pub(crate) mark: Option<ChangeMark>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pass {
    /// What the reader has of the keys ahead. `None` in a full comparison.
    pub(crate) since: Option<JournalPosition>,
    /// A tag alone stands before the keys of its kind.
    pub(crate) after: RecordKey,
}

impl Position {
    pub const fn is_complete(&self) -> bool {
        self.pass.is_none()
    }

    /// Returns the start of a full comparison.
    pub(crate) fn restarted(&self) -> Self {
        Self { mark: self.mark, ..Self::default() }
    }

    /// Returns the position in a full comparison that has only come as far as `key`.
    pub(crate) fn cut_at(&self, key: &RecordKey) -> Self {
        Self { pass: Some(Pass { since: None, after: key.clone() }), ..self.clone() }
    }
}

/// The counters from which mirrored records get their ids, in the order of `counters_of` in `changes::standby::pages`.
pub type Counters = [u64; 10];

/// The default is covered by no journal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalPosition {
    /// Tells journals apart.
    pub(crate) epoch: u64,
    pub(crate) number: u64,
}
