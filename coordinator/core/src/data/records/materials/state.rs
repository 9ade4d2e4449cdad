//! The state of a file: being received, arrived, live, removed, or gone.

use super::{
    MaterialRecord,
    removal::{FormerPlace, Hidden, Removal},
};
use microtome_proto::Timestamp;

/// A file goes through these in order. It can skip the trash, and return from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileState {
    /// Its bytes are still arriving.
    Receiving,
    /// One node has all its bytes, so it can be read by its id. It waits for its [second copy](crate::storage::second_copies).
    Arrived {
        blake3: String,
        /// When the wait for its present second node began.
        since: Timestamp,
    },
    Live,
    /// It is in the trash. For programs it does not exist, but its copies are looked after.
    Removed(Box<Removal>),
    /// It was deleted for good. The record goes with the last replica.
    Gone {
        at: Timestamp,
        was: Box<Self>,
    },
    /// Only in old data, and until it is [moved over](crate::changes::old_data::hidden::move_over).
    Hidden(Box<Hidden>),
}

impl FileState {
    /// For a file that is gone, returns the state that it had last.
    pub(crate) fn last(&self) -> &Self {
        match self {
            Self::Gone { was, .. } => was,
            Self::Receiving | Self::Arrived { .. } | Self::Live | Self::Removed(_) | Self::Hidden(_) => self,
        }
    }
}

impl MaterialRecord {
    /// Whether it does not exist for users and programs. The trash may still have it.
    pub const fn is_deleted(&self) -> bool {
        match self.state {
            FileState::Removed(_) | FileState::Gone { .. } => true,
            FileState::Receiving | FileState::Arrived { .. } | FileState::Live | FileState::Hidden(_) => false,
        }
    }

    /// Whether its copies are no longer wanted.
    pub const fn is_deleted_for_good(&self) -> bool {
        matches!(self.state, FileState::Gone { .. })
    }

    /// Returns why and until when it is in the trash, if it can be brought back.
    pub fn removal(&self) -> Option<&Removal> {
        match &self.state {
            FileState::Removed(removal) => Some(removal),
            FileState::Receiving
            | FileState::Arrived { .. }
            | FileState::Live
            | FileState::Gone { .. }
            | FileState::Hidden(_) => None,
        }
    }

    /// Whether it is in the trash, or has gone from there. No list has it then.
    pub fn was_removed(&self) -> bool {
        matches!(self.state.last(), FileState::Removed(_))
    }

    /// Returns the end of its time in the trash, also after it has gone from there.
    pub fn trashed_until(&self) -> Option<Timestamp> {
        match self.state.last() {
            FileState::Removed(removal) => Some(removal.until),
            FileState::Hidden(hidden) => hidden.until,
            FileState::Receiving | FileState::Arrived { .. } | FileState::Live | FileState::Gone { .. } => None,
        }
    }

    pub fn is_trashed(&self) -> bool {
        self.trashed_until().is_some()
    }

    /// Returns the place that it has left because a standby [set it aside](crate::changes::set_aside).
    pub(crate) fn former_place(&self) -> Option<&FormerPlace> {
        match self.state.last() {
            FileState::Removed(removal) => removal.former_place.as_ref(),
            FileState::Hidden(hidden) => hidden.former_place.as_ref(),
            FileState::Receiving | FileState::Arrived { .. } | FileState::Live | FileState::Gone { .. } => None,
        }
    }

    pub fn is_set_aside(&self) -> bool {
        self.former_place().is_some()
    }

    /// Makes it gone for good. The caller stores it.
    pub(crate) fn end(&mut self, at: Timestamp) {
        self.state = FileState::Gone { at, was: Box::new(self.state.last().clone()) };
    }

    /// Like [`Self::end`], on a copy.
    pub(crate) fn ended(&self, at: Timestamp) -> Self {
        let mut ended = self.clone();
        ended.end(at);
        ended
    }

    /// Returns the hash of its first copy, while it waits for the second.
    pub fn arrived_blake3(&self) -> Option<&str> {
        match &self.state {
            FileState::Arrived { blake3, .. } => Some(blake3),
            _ => None,
        }
    }

    /// Has a file that was neither removed nor ended be received or live, as its bytes say.
    pub(crate) fn follow_bytes(&mut self) {
        let is_complete = self.is_complete();
        let state = match &mut self.state {
            FileState::Gone { was, .. } => &mut **was,
            state => state,
        };
        match state {
            FileState::Receiving | FileState::Arrived { .. } if is_complete => *state = FileState::Live,
            FileState::Live if !is_complete => *state = FileState::Receiving,
            _ => {}
        }
    }
}
