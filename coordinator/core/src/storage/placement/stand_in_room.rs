//! The room of the copies that stand in for those of a node that was briefly away.

use crate::data::{
    encoding::stored_records::StateError,
    records::{cluster::Meta, deletions::KeptBytes},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{Generation, MaterialId, NodeId, Timestamp};

/// No stand-in is made for this long after room was lacking. It would take what was freed for other work.
const PAUSE_MS: u64 = 600_000;

#[derive(Debug, Clone)]
pub(crate) struct StandIn {
    pub(crate) material: MaterialId,
    pub(crate) node: NodeId,
    pub(crate) generation: Generation,
    pub(crate) size: u64,
}

/// Which room a new stand-in may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StandInRoom {
    /// The trash is empty.
    Any,
    Spare,
    None,
}

impl StandInRoom {
    pub(crate) fn at(view: &dyn StateReader, at: Timestamp) -> Result<Self, StateError> {
        if !has_trash(view) {
            return Ok(Self::Any);
        }
        let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
        let lacked_at = meta.gave_way.map(|last| last.at).max(meta.stand_ins_dropped_at);
        let is_paused = lacked_at.is_some_and(|lacked_at| at.millis_since(lacked_at) < PAUSE_MS);
        Ok(if is_paused { Self::None } else { Self::Spare })
    }
}

pub(crate) fn has_trash(view: &dyn StateReader) -> bool {
    view.scan_keys::<KeptBytes>(&[], None).next().is_some()
}
