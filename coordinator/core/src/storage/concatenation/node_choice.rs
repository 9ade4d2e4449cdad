//! Chooses the node that concatenates upload parts.
//!
//! The node needs all parts locally. Parts on other nodes are first cloned to it like any replica.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::{MaterialRecord, Materials},
        state::reader::{StateReader, TableReader as _},
    },
    storage::{
        nodes::{
            observations::{HeartbeatTimeouts, Observations},
            status::{NodeStatus, NodeStatuses},
        },
        placement::{room::Room, upload_target::NoCandidate},
    },
};
use microtome_proto::{MaterialId, NodeId, node::Candidate};

/// The parts of one material, in order.
pub(crate) struct UploadParts(Vec<(MaterialId, MaterialRecord)>);

impl UploadParts {
    /// Loads the parts. Returns `None` if one is missing.
    pub(crate) fn read(view: &dyn StateReader, ids: &[MaterialId]) -> Result<Option<Self>, StateError> {
        let mut parts = Vec::with_capacity(ids.len());
        for id in ids {
            match view.get_record::<Materials>(id)? {
                Some(record) if record.is_partial() && !record.is_deleted() => parts.push((id.clone(), record)),
                _ => return Ok(None),
            }
        }
        Ok(Some(Self(parts)))
    }

    /// Total size in bytes.
    pub(crate) fn size(&self) -> u64 {
        self.0.iter().fold(0, |sum, (_, part)| sum.saturating_add(part.size))
    }

    /// Returns the parts of which `node` has no complete replica.
    pub(crate) fn missing_at(&self, node: &NodeId) -> impl Iterator<Item = &(MaterialId, MaterialRecord)> {
        self.0.iter().filter(move |(_, part)| !part.readable().any(|replica| replica.node == *node))
    }

    /// Returns whether every part is on `node` or can be cloned from a node that is up.
    pub(crate) fn are_available_to(&self, node: &NodeId, statuses: &NodeStatuses<'_>) -> bool {
        self.missing_at(node).all(|(_, part)| part.verified().any(|it| statuses.is(&it.node, |status| status.is_up())))
    }

    /// Returns whether a part is damaged, or is only on nodes that are down or removed.
    pub(crate) fn are_lost(&self, statuses: &NodeStatuses<'_>) -> bool {
        let is_there = |part: &MaterialRecord| part.verified().any(|it| statuses.is(&it.node, NodeStatus::counts));
        !self.0.iter().all(|(_, part)| is_there(part))
    }

    /// Returns the nodes that could concatenate the parts, those missing the fewest bytes first. Each has space for the
    /// result and for its missing parts.
    pub(crate) fn nodes(&self, room: &Room<'_>, statuses: &NodeStatuses<'_>) -> Vec<Candidate> {
        let size = self.size();
        let mut eligible: Vec<_> = room
            .taking_uploads()
            .filter(|node| self.are_available_to(node.id, statuses))
            .map(|node| (self.missing_at(node.id).map(|(_, part)| part.size).sum::<u64>(), room.candidate(node, size)))
            .filter(|(missing, candidate)| candidate.room >= size.saturating_add(*missing))
            .collect();
        eligible.sort_by(|(a_missing, a), (b_missing, b)| {
            a_missing.cmp(b_missing).then_with(|| b.score.total_cmp(&a.score)).then_with(|| a.node.cmp(&b.node))
        });
        eligible.into_iter().map(|(_, candidate)| candidate).collect()
    }
}

/// Returns a non-empty list of nodes for the concatenation, best first, or the reason why there is none. `None` if a
/// part is missing.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn candidates(
    view: &dyn StateReader,
    observations: &Observations,
    parts: &[MaterialId],
    now_ms: u64,
    timing: &HeartbeatTimeouts,
) -> Result<Option<Result<Vec<Candidate>, NoCandidate>>, StateError> {
    let Some(parts) = UploadParts::read(view, parts)? else { return Ok(None) };
    let statuses = NodeStatuses::all(view, observations, now_ms, timing)?;
    let room = Room::load(view, &statuses)?;
    let candidates = parts.nodes(&room, &statuses);
    let mut eligible = room.taking_uploads().peekable();
    Ok(Some(if !candidates.is_empty() {
        Ok(candidates)
    } else if eligible.peek().is_some() && !eligible.any(|node| parts.are_available_to(node.id, &statuses)) {
        Err(NoCandidate::Unreadable)
    } else {
        Err(room.no_candidate_reason())
    }))
}
