//! Lists the nodes that can take an upload.

use super::upload_affinity;
use crate::{
    nodes::records::NodeRecord,
    placement::{
        room::{NodeRoom, Room},
        rule::rate,
    },
    state::reader::StateError,
    view_context::ClusterSnapshot,
};
use microtome_proto::node::Candidate;

/// Why an upload cannot be placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoCandidate {
    /// No node is up.
    NoNodeUp,
    /// The nodes that could take it run, but cannot be called.
    Uncallable,
    /// A node will accept it once it has reported its inventory.
    InventoryPending,
    /// All nodes that are up are in maintenance.
    Maintenance,
    /// No active node has enough free space.
    Full,
    /// A part has no replica on a reachable node.
    Unreadable,
}

/// Returns a non-empty list of nodes for an upload of `size` bytes, best first, or the reason why there is none. A partial
/// upload names its sender, and gets the order of [`upload_affinity`].
pub fn candidates(
    snapshot: &ClusterSnapshot<'_>,
    size: u64,
    part_from: Option<&str>,
) -> Result<Result<Vec<Candidate>, NoCandidate>, StateError> {
    let statuses = snapshot.statuses()?;
    let room = Room::load(snapshot.view, &statuses)?;
    let mut scored = Vec::new();
    let mut has_uncallable = false;
    for node in room.accepting_work().filter(|node| room.for_one_file(node) >= size) {
        if node.status.reach.is_cut_from_leader {
            has_uncallable = true;
            continue;
        }
        let candidate = room.candidate(node, size);
        let affinity =
            part_from.map(|sender| upload_affinity::rendezvous_score(sender, node.id, room.disk(node).total));
        scored.push((affinity.unwrap_or(candidate.score), candidate));
    }
    if scored.is_empty() && has_uncallable {
        return Ok(Err(NoCandidate::Uncallable));
    }
    scored.sort_by(|(a, _), (b, _)| b.total_cmp(a));
    let candidates: Vec<_> = scored.into_iter().map(|(_, candidate)| candidate).collect();
    Ok(if candidates.is_empty() { Err(room.no_candidate_reason()) } else { Ok(candidates) })
}

impl Room<'_> {
    /// Rates a node as the place of a material's first replica.
    pub(crate) fn candidate(&self, node: &NodeRoom<'_>, size: u64) -> Candidate {
        let NodeRecord { url, name, zone, labels, .. } = node.status.record.clone();
        Candidate {
            node: node.id.clone(),
            url,
            room: self.on(node),
            score: rate(1, [self.location(node, size)].into_iter(), &[]).score(),
            name,
            zone,
            labels,
            cpu: node.report().map_or(0.0, |report| report.cpu),
            arriving: u32::try_from(node.transfers).unwrap_or(u32::MAX),
        }
    }

    /// Explains why no node accepts an upload.
    pub(crate) fn no_candidate_reason(&self) -> NoCandidate {
        if self.nodes().iter().any(|node| node.status.is_reporting_inventory()) {
            NoCandidate::InventoryPending
        } else if self.nodes().iter().any(|node| node.status.is_up() && !node.status.is_in_maintenance()) {
            NoCandidate::Full
        } else if self.nodes().iter().any(|node| node.status.is_up()) {
            NoCandidate::Maintenance
        } else if self.nodes().iter().any(|node| node.status.runs()) {
            NoCandidate::Uncallable
        } else {
            NoCandidate::NoNodeUp
        }
    }
}
