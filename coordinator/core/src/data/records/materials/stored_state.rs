//! How a file's state is spelt in its stored record. All formats share these fields.

use super::{
    MaterialRecord,
    removal::{FormerPlace, Hidden, Removal},
    state::FileState,
};
use microtome_proto::{DeletionId, Timestamp, deletion::DeletionKind, redaction::Redaction, space::Visibility};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::ops::Not;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct StoredState {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) arrived: Option<(String, Timestamp)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) trashed_until: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) kept: Option<StoredRemoval>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) set_aside: Option<FormerPlace>,
    #[serde(default)]
    pub(crate) deleted_at: Option<Timestamp>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredRemoval {
    deletion: DeletionId,
    at: Timestamp,
    pub(crate) kind: DeletionKind,
    #[serde(default, skip_serializing_if = "Not::not")]
    follows_input: bool,
    #[serde(default, skip_serializing_if = "Not::not")]
    was_trashed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    openness: Option<(Visibility, Redaction)>,
}

impl From<&FileState> for StoredState {
    fn from(state: &FileState) -> Self {
        match state {
            FileState::Receiving | FileState::Live => Self::default(),
            FileState::Arrived { blake3, since } => Self { arrived: Some((blake3.clone(), *since)), ..Self::default() },
            FileState::Removed(removal) => {
                let Removal { deletion, at, until, kind, follows_input, openness, former_place, was_hidden } =
                    Removal::clone(removal);
                let kept = StoredRemoval { deletion, at, kind, follows_input, was_trashed: was_hidden, openness };
                Self { trashed_until: Some(until), kept: Some(kept), set_aside: former_place, ..Self::default() }
            }
            FileState::Gone { at, was } => Self { deleted_at: Some(*at), ..Self::from(&**was) },
            FileState::Hidden(hidden) => {
                Self { trashed_until: hidden.until, set_aside: hidden.former_place.clone(), ..Self::default() }
            }
        }
    }
}

impl From<StoredState> for FileState {
    /// Only the whole record tells whether a file is still being received.
    fn from(StoredState { arrived, trashed_until, kept, set_aside: former_place, deleted_at }: StoredState) -> Self {
        let state = match kept {
            Some(StoredRemoval { deletion, at, kind, follows_input, was_trashed, openness }) => {
                Self::Removed(Box::new(Removal {
                    deletion,
                    at,
                    until: trashed_until.unwrap_or(at),
                    kind,
                    follows_input,
                    openness,
                    former_place,
                    was_hidden: was_trashed,
                }))
            }
            None if trashed_until.is_none() && former_place.is_none() => match arrived {
                Some((blake3, since)) => Self::Arrived { blake3, since },
                None => Self::Live,
            },
            None => Self::Hidden(Box::new(Hidden { until: trashed_until, former_place })),
        };
        match deleted_at {
            Some(at) => Self::Gone { at, was: Box::new(state) },
            None => state,
        }
    }
}

impl Serialize for FileState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        StoredState::from(self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for FileState {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        StoredState::deserialize(deserializer).map(Self::from)
    }
}

// With `remote = "Self"`, serde derives plain functions, which these two wrap.
impl Serialize for MaterialRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for MaterialRecord {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut record = Self::deserialize(deserializer)?;
        record.follow_bytes();
        Ok(record)
    }
}

impl MaterialRecord {
    /// Changes the state by its spelling, as descriptions and old log entries do.
    pub(crate) fn respell_state(&mut self, change: impl FnOnce(&mut StoredState)) {
        let mut stored = StoredState::from(&self.state);
        change(&mut stored);
        self.state = stored.into();
        self.follow_bytes();
    }

    /// Sets the end of its time in the trash, which is all that a description says about its state.
    pub(crate) fn set_trashed_until(&mut self, until: Option<Timestamp>) {
        self.respell_state(|stored| {
            stored.trashed_until = until;
            if until.is_none() {
                stored.kept = None;
            }
        });
    }
}
