//! Classifies a material's replicas by their state and the status of their nodes.

use super::{
    keys,
    present::Scene,
    roster::{Peer, Roster},
    tables::{MaterialRecord, OnNode, ReplicaRecord, Unsettled},
    view::{Typed, View, ViewError},
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState};
use std::collections::BTreeSet;

/// Number of replicas restored immediately, even during a repair delay.
const COPIES_AT_ONCE: usize = 2;

/// A material's replicas, grouped by how usable they are now.
pub(super) struct Standing<'m> {
    /// Verified, on nodes that are up.
    pub(super) up: Vec<&'m ReplicaRecord>,
    /// Verified, on nodes that count and are not draining. These make up the population.
    pub(super) counted: usize,
    /// Like `counted`, excluding nodes in maintenance.
    kept: usize,
    /// Verified, on nodes that are down and expected back.
    awaited: usize,
    /// Verified, on nodes in maintenance, whether up or not.
    in_maintenance: usize,
    /// Verified, on nodes that are up, have reported their inventory, and are neither draining nor in maintenance.
    pub(super) counted_up: usize,
    /// Being cloned to nodes that count and are not draining.
    pub(super) copying: Vec<&'m ReplicaRecord>,
    /// Clones that replace a replica in `counted_up` and so do not increase the count.
    pub(super) moving: usize,
    /// Damaged, on nodes that are up and not draining. They are repaired if another replica is up.
    pub(super) mending: Vec<&'m ReplicaRecord>,
    /// Being cloned to nodes that are down or draining. These are abandoned.
    pub(super) hopeless: Vec<&'m ReplicaRecord>,
}

impl<'m> Standing<'m> {
    pub(super) fn of(record: &'m MaterialRecord, roster: &Roster<'_>) -> Self {
        let mut standing = Self {
            up: Vec::new(),
            counted: 0,
            kept: 0,
            awaited: 0,
            in_maintenance: 0,
            counted_up: 0,
            copying: Vec::new(),
            moving: 0,
            mending: Vec::new(),
            hopeless: Vec::new(),
        };
        for replica in &record.replicas {
            let is_up = roster.is(&replica.node, |peer| peer.is_up());
            let is_kept = roster.is(&replica.node, |peer| peer.counts() && !peer.is_draining());
            match replica.state {
                ReplicaState::Verified => {
                    if is_up {
                        standing.up.push(replica);
                    }
                    let is = |test: fn(&Peer<'_>) -> bool| usize::from(roster.is(&replica.node, test));
                    standing.counted += usize::from(is_kept);
                    standing.kept += is(|peer| peer.keeps_copies());
                    standing.in_maintenance += is(|peer| peer.is_in_maintenance());
                    standing.awaited += is(|peer| peer.is_in_repair_delay() && !peer.is_in_maintenance());
                    standing.counted_up += is(|peer| peer.keeps_copies() && peer.is_up() && peer.is_settled());
                }
                ReplicaState::Copying if is_kept => standing.copying.push(replica),
                ReplicaState::Copying => standing.hopeless.push(replica),
                ReplicaState::Damaged if is_kept && is_up => standing.mending.push(replica),
                ReplicaState::Damaged | ReplicaState::Receiving | ReplicaState::Dropping => {}
            }
        }
        let is_kept = |node: &NodeId| roster.is(node, |peer| peer.is_up() && peer.keeps_copies());
        let stays = |from: &NodeId| is_kept(from) && standing.up.iter().any(|replica| replica.node == *from);
        standing.moving = standing.copying.iter().filter(|moved| moved.replaces.as_ref().is_some_and(stays)).count();
        standing
    }

    /// Returns the number of replicas to create now, excluding those being cloned, repaired or waited for. Zero for an
    /// incomplete upload.
    pub(super) fn shortage(&self, record: &MaterialRecord) -> usize {
        if record.is_deleted() || record.blake3.is_none() {
            return 0;
        }
        self.wanted_now(record).saturating_sub(self.kept + self.copying.len() + self.mending.len())
    }

    /// Returns the number of replicas needed outside the nodes being waited for. Down nodes reduce it to no less than
    /// [`IMMEDIATE_REPLICAS`], maintenance to no less than one.
    fn wanted_now(&self, record: &MaterialRecord) -> usize {
        let wanted = (record.population as usize).saturating_sub(self.in_maintenance);
        wanted.saturating_sub(self.awaited).max(wanted.min(COPIES_AT_ONCE)).max(1)
    }

    /// Returns whether repair is delayed because nodes are expected back.
    pub(super) fn waits(&self, record: &MaterialRecord) -> bool {
        self.awaited + self.in_maintenance > 0
            && self.counted < record.population as usize
            && self.kept >= self.wanted_now(record)
    }
}

/// Returns whether a replica marked for deletion may be the last one: no counted node has a verified replica.
pub(super) fn is_last(scene: &Scene<'_>, record: &MaterialRecord) -> Result<bool, ViewError> {
    let Scene { view, observed, now_ms, timing } = *scene;
    let roster = Roster::of(view, observed, now_ms, timing, record.verified().map(|replica| &replica.node))?;
    Ok(!record.is_deleted() && !roster.iter().any(|(_, peer)| peer.counts()))
}

/// Returns the materials that may need action: those not fully replicated, and those with a replica on a node that is
/// down, in maintenance, draining or removed.
pub(super) fn troubled(view: &dyn View, roster: &Roster<'_>) -> Result<BTreeSet<MaterialId>, ViewError> {
    let mut materials = view.scan_keys::<Unsettled>(&[], None).collect::<Result<BTreeSet<_>, _>>()?;
    for (id, _) in roster.iter().filter(|(_, peer)| !peer.is_member() || !peer.keeps_copies()) {
        for place in view.scan_keys::<OnNode>(&keys::node(id), None) {
            materials.insert(place?.1);
        }
    }
    Ok(materials)
}
