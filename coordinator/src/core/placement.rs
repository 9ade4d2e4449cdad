//! Chooses nodes for uploads and replicas.
//!
//! A node's free space is its last reported value minus the assignments that it has not reported yet.

use super::{
    affinity,
    observed::{Observed, Timing},
    roster::{Peer, Roster},
    tables::{Arriving, ArrivingRecord, MaterialRecord},
    view::{Typed, View, ViewError},
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState, node::Candidate, protocol::CONCATENATION};
use std::collections::BTreeMap;

/// Free space and load of a node that accepts new data, including planned transfers.
#[derive(Debug, Clone)]
pub(super) struct Site {
    url: String,
    /// See [`NodeRecord::failure_domain`](super::tables::NodeRecord::failure_domain).
    pub(super) place: Option<String>,
    pub(super) room: u64,
    pub(super) disk_total: u64,
    cpu: f64,
    protocol: u32,
    /// Number of incoming clones and uploads.
    arriving: usize,
    /// Their total size, whether reported or not.
    pub(super) arriving_bytes: u64,
    /// Number of incoming clones.
    pub(super) copying: usize,
}

impl Site {
    /// Reads the capacity from the node's report, without incoming transfers.
    fn of(peer: &Peer<'_>) -> Option<Self> {
        let report = &peer.seen?.report;
        Some(Self {
            url: peer.record.url.clone(),
            place: peer.record.place().cloned(),
            room: report.room(),
            disk_total: report.disk_total,
            cpu: report.cpu,
            protocol: report.protocol,
            arriving: 0,
            arriving_bytes: 0,
            copying: 0,
        })
    }

    /// Accounts for an incoming transfer. A reported one is already deducted from the free space.
    fn expect(&mut self, record: &ArrivingRecord, is_told: bool) {
        self.arriving += 1;
        self.arriving_bytes += record.size;
        self.copying += usize::from(record.copying);
        if !is_told {
            self.room = self.room.saturating_sub(record.size);
        }
    }

    /// Returns whether the node's version supports partial uploads and concatenation.
    pub(super) fn is_able_to_join(&self) -> bool {
        self.protocol >= CONCATENATION
    }

    /// Describes the node as a candidate for an upload of `size` bytes.
    pub(super) fn candidate(&self, node: &NodeId, size: u64, roster: &Roster<'_>) -> Candidate {
        let record = roster.get(node).map(|peer| &peer.record);
        Candidate {
            node: node.clone(),
            url: self.url.clone(),
            room: self.room,
            score: self.score(size),
            name: record.map(|record| record.name.clone()).unwrap_or_default(),
            zone: record.and_then(|record| record.zone.clone()),
            labels: record.map(|record| record.labels.clone()).unwrap_or_default(),
            cpu: self.cpu,
            arriving: u32::try_from(self.arriving).unwrap_or(u32::MAX),
        }
    }

    /// Scores the node; higher is better. The score is the fraction of the disk that would stay free, with small
    /// penalties for incoming transfers and CPU load, so that equal nodes alternate.
    fn score(&self, size: u64) -> f64 {
        let left = self.room.saturating_sub(size) as f64 / self.disk_total.max(1) as f64;
        left - 0.02 * self.arriving.min(25) as f64 - 0.1 * self.cpu.clamp(0.0, 1.0)
    }
}

/// All nodes that accept new data.
#[derive(Debug, Clone, Default)]
pub(super) struct Sites(BTreeMap<NodeId, Site>);

impl Sites {
    pub(super) fn survey(view: &dyn View, roster: &Roster<'_>) -> Result<Self, ViewError> {
        let takes_work = roster.iter().filter(|(_, peer)| peer.takes_work());
        let mut sites = Self(takes_work.filter_map(|(id, peer)| Some((id.clone(), Site::of(peer)?))).collect());
        // One scan for all nodes, since most have no incoming transfers.
        for entry in view.scan_records::<Arriving>(&[], None) {
            let ((node, material), record) = entry?;
            if let Some(site) = sites.0.get_mut(&node) {
                let told = roster.get(&node).and_then(|peer| peer.seen).and_then(|seen| seen.incoming.get(&material));
                site.expect(&record, told.is_some_and(|told| told.generation == record.generation));
            }
        }
        Ok(sites)
    }

    /// Iterates in lexicographic order of node ids.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&NodeId, &Site)> {
        self.0.iter()
    }

    /// Returns the nodes with `size` bytes free, best first.
    fn with_room(&self, size: u64) -> Vec<(&NodeId, &Site, f64)> {
        let mut sites: Vec<_> = self
            .0
            .iter()
            .filter(|(_, site)| site.room >= size)
            .map(|(id, site)| (id, site, site.score(size)))
            .collect();
        sites.sort_by(|a, b| b.2.total_cmp(&a.2).then_with(|| a.0.cmp(b.0)));
        sites
    }

    /// Explains why no node accepts an upload.
    pub(super) fn why_none(&self, roster: &Roster<'_>, is_of_parts: bool) -> NoCandidate {
        if is_of_parts && !self.0.is_empty() && !self.0.values().any(Site::is_able_to_join) {
            NoCandidate::Older
        } else if roster.iter().any(|(_, peer)| peer.is_settling()) {
            NoCandidate::Settling
        } else if roster.iter().any(|(_, peer)| peer.is_up()) {
            NoCandidate::Full
        } else {
            NoCandidate::Silent
        }
    }

    /// Returns the total unreserved space in bytes.
    pub(super) fn room(&self) -> u64 {
        self.0.values().map(|site| site.room).sum()
    }

    /// Returns the size of the largest replica that any node could accept. Larger materials can be skipped.
    pub(super) fn room_max(&self, copies_per_node_max: usize) -> Option<u64> {
        self.0.values().filter(|site| site.copying < copies_per_node_max).map(|site| site.room).max()
    }

    /// Reserves space on a node.
    pub(super) fn book(&mut self, node: &NodeId, bytes: u64) {
        if let Some(site) = self.0.get_mut(node) {
            site.room = site.room.saturating_sub(bytes);
            site.arriving += 1;
        }
    }

    /// Chooses a node for a new replica and reserves the space. Prefers the failure domain with the fewest replicas of
    /// the material, then the best score.
    pub(super) fn place_copy(
        &mut self,
        wish: &Wish,
        observed: &Observed,
        copies_per_node_max: usize,
    ) -> Option<NodeId> {
        let crowd = |site: &Site| crowd(site.place.as_deref(), &wish.places);
        let (node, _) = self
            .0
            .iter()
            .filter(|(node, site)| {
                site.room >= wish.size
                    && site.copying < copies_per_node_max
                    && (!wish.is_partial || site.is_able_to_join())
                    && !wish.taken.contains(node)
                    && !observed.failed_lately(&wish.material, node)
            })
            .min_by(|(_, a), (_, b)| {
                crowd(a).cmp(&crowd(b)).then_with(|| b.score(wish.size).total_cmp(&a.score(wish.size)))
            })?;
        let node = node.clone();
        let site = self.0.get_mut(&node)?;
        site.room -= wish.size;
        site.arriving += 1;
        site.copying += 1;
        Some(node)
    }
}

/// Counts the replicas in a failure domain. A node without a domain shares it with no other.
pub(super) fn crowd(place: Option<&str>, places: &[String]) -> usize {
    place.map_or(0, |place| places.iter().filter(|taken| *taken == place).count())
}

/// A replica that needs a node.
#[derive(Debug, Clone)]
pub(super) struct Wish {
    pub(super) material: MaterialId,
    pub(super) size: u64,
    /// Partial uploads must not go to older nodes, which would expose them as files.
    pub(super) is_partial: bool,
    /// Nodes that have, or are about to get, a replica in any state.
    pub(super) taken: Vec<NodeId>,
    /// The failure domain of each counted replica.
    pub(super) places: Vec<String>,
}

impl Wish {
    /// Requests a replica outside the failure domains of the remaining ones.
    pub(super) fn of(material: &MaterialId, record: &MaterialRecord, roster: &Roster<'_>) -> Self {
        let places = record
            .replicas
            .iter()
            .filter(|replica| replica.state != ReplicaState::Dropping)
            .filter_map(|replica| roster.get(&replica.node))
            .filter(|peer| peer.counts() && !peer.is_draining())
            .filter_map(|peer| peer.record.place().cloned())
            .collect();
        let taken = record.replicas.iter().map(|replica| replica.node.clone()).collect();
        let is_partial = record.is_partial();
        Self { material: material.clone(), size: record.size, is_partial, taken, places }
    }
}

/// Why an upload cannot be placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoCandidate {
    /// No node is up.
    Silent,
    /// A node will accept it once it has reported its inventory.
    Settling,
    /// No active node has enough free space.
    Full,
    /// All active nodes are too old to support partial uploads.
    Older,
    /// A part has no replica on a reachable node.
    Unreadable,
}

/// Returns a non-empty list of nodes for an upload of `size` bytes, best first, or the reason why there is none.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn candidates(
    view: &dyn View,
    observed: &Observed,
    size: u64,
    now_ms: u64,
    timing: &Timing,
) -> Result<Result<Vec<Candidate>, NoCandidate>, ViewError> {
    let roster = Roster::all(view, observed, now_ms, timing)?;
    let sites = Sites::survey(view, &roster)?;
    let candidates: Vec<_> =
        sites.with_room(size).into_iter().map(|(node, site, _)| site.candidate(node, size, &roster)).collect();
    Ok(if candidates.is_empty() { Err(sites.why_none(&roster, false)) } else { Ok(candidates) })
}

/// Like [`candidates`], for a partial upload. Ordered by [`upload_affinity`](super::upload_affinity).
///
/// # Errors
/// Fails if the state cannot be read.
pub fn candidates_of_part(
    view: &dyn View,
    observed: &Observed,
    (size, sender): (u64, &str),
    now_ms: u64,
    timing: &Timing,
) -> Result<Result<Vec<Candidate>, NoCandidate>, ViewError> {
    let roster = Roster::all(view, observed, now_ms, timing)?;
    let sites = Sites::survey(view, &roster)?;
    let able = sites.with_room(size).into_iter().filter(|(_, site, _)| site.is_able_to_join());
    let mut drawn: Vec<_> = able
        .map(|(node, site, _)| (affinity::drawn(sender, node, site.disk_total), site.candidate(node, size, &roster)))
        .collect();
    drawn.sort_by(|(a, _), (b, _)| b.total_cmp(a));
    let candidates: Vec<_> = drawn.into_iter().map(|(_, candidate)| candidate).collect();
    Ok(if candidates.is_empty() { Err(sites.why_none(&roster, true)) } else { Ok(candidates) })
}
