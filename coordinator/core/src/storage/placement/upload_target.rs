//! Lists the nodes that can take an upload.

use super::{
    node_preference::NodePreference,
    room::{NodeRoom, Room},
    rule::rate,
    upload_affinity,
};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{node_selector::NodeTraits, nodes::NodeRecord},
    },
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::node::Candidate;
use std::cmp::Ordering;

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
    /// The nodes that could take it lack the cluster's upload check.
    Unchecked,
    /// No active node has enough free space.
    Full,
    /// A part has no replica on a reachable node.
    Unreadable,
}

/// Returns a non-empty list of nodes for an upload of `size` bytes, best first, or the reason why there is none. A partial
/// upload names its sender, and gets the order of [`upload_affinity`]. The trash counts as free room.
pub fn candidates(
    snapshot: &ClusterSnapshot<'_>,
    size: u64,
    part_from: Option<&str>,
) -> Result<Result<Vec<Candidate>, NoCandidate>, StateError> {
    let statuses = snapshot.statuses()?;
    let room = Room::load_with_trash(snapshot.view, &statuses)?;
    Ok(rank(&room, size, part_from, &NodePreference::default(), usize::MAX))
}

/// Like [`candidates`], but only the first `count` of those that have the room now, in the order of `preference`. Those
/// that fail its requirements come last.
pub fn best_candidates(
    snapshot: &ClusterSnapshot<'_>,
    size: u64,
    part_from: Option<&str>,
    preference: &NodePreference,
    count: usize,
) -> Result<Result<Vec<Candidate>, NoCandidate>, StateError> {
    let statuses = snapshot.statuses()?;
    Ok(rank(&Room::load(snapshot.view, &statuses)?, size, part_from, preference, count))
}

fn rank(
    room: &Room<'_>,
    size: u64,
    part_from: Option<&str>,
    preference: &NodePreference,
    count: usize,
) -> Result<Vec<Candidate>, NoCandidate> {
    let mut ranked = Vec::with_capacity(room.nodes().len());
    let mut has_uncallable = false;
    for node in room.taking_uploads().filter(|node| room.for_one_file(node) >= size) {
        if node.status.reach.is_cut_from_leader {
            has_uncallable = true;
            continue;
        }
        let score = match part_from {
            Some(sender) => upload_affinity::rendezvous_score(sender, node.id, room.disk(node).total),
            None => room.first_score(node, size),
        };
        let unmet = preference.unmet_by(&NodeTraits::of(node.id, &node.status.record)).unwrap_or(usize::MAX);
        ranked.push(Ranked { unmet, score, position: ranked.len(), node });
    }
    if ranked.is_empty() {
        return Err(if has_uncallable { NoCandidate::Uncallable } else { room.no_candidate_reason() });
    }
    if ranked.len() > count {
        ranked.select_nth_unstable_by(count, Ranked::compare);
        ranked.truncate(count);
    }
    ranked.sort_unstable_by(Ranked::compare);
    Ok(ranked.iter().map(|ranked| room.candidate(ranked.node, size)).collect())
}

struct Ranked<'a> {
    /// Number of preferences that it does not meet.
    unmet: usize,
    score: f64,
    position: usize,
    node: &'a NodeRoom<'a>,
}

impl Ranked<'_> {
    /// The better one is less.
    fn compare(&self, other: &Self) -> Ordering {
        // A node of version 0.9.0 answers its sender with one copy.
        let rank = |ranked: &Self| (ranked.unmet, ranked.node.status.lacks_second_copies());
        rank(self).cmp(&rank(other)).then(other.score.total_cmp(&self.score)).then(self.position.cmp(&other.position))
    }
}

impl Room<'_> {
    /// Rates a node as the place of a material's first replica.
    fn first_score(&self, node: &NodeRoom<'_>, size: u64) -> f64 {
        rate(1, [self.location(node, size)].into_iter(), &[]).score()
    }

    pub(crate) fn candidate(&self, node: &NodeRoom<'_>, size: u64) -> Candidate {
        let NodeRecord { url, name, zone, labels, .. } = NodeRecord::clone(&node.status.record);
        Candidate {
            node: node.id.clone(),
            url,
            room: self.on(node),
            score: self.first_score(node, size),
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
        } else if self.taking_uploads().next().is_none() && self.accepting_work().next().is_some() {
            NoCandidate::Unchecked
        } else if self.nodes().iter().any(|node| node.status.is_up() && !node.status.is_in_maintenance()) {
            NoCandidate::Full
        } else if self.nodes().iter().any(|node| node.status.is_up()) {
            NoCandidate::Maintenance
        } else if self.nodes().iter().any(|node| node.status.runs() && !node.status.news.has_lost_its_disks) {
            NoCandidate::Uncallable
        } else {
            NoCandidate::NoNodeUp
        }
    }
}
