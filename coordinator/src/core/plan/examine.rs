//! Examines one material for lost assignments, surplus replicas and missing replicas.

use super::{Scene, agenda::Due, healing::Share};
use crate::core::{
    command::Command,
    keys,
    roster::Peer,
    standing::Standing,
    tables::{MaterialRecord, ReplicaRecord, Runs, RunsOnNode},
    view::{Typed, ViewError},
};
use microtome_proto::{MaterialId, NodeId, material::ReplicaState, node::Scheduling};
use std::{cmp::Reverse, collections::BTreeMap};

/// A disk is nearly full if less than 1/N of it is free.
const NEARLY_FULL_ROOM: u64 = 10;

/// The actions that a material needs.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Assignments that end because their node is gone.
    pub(super) ends: Vec<Command>,
    /// Surplus replicas.
    pub(super) drops: Vec<Command>,
    /// Replicas that exist or are being cloned or repaired.
    population: usize,
    /// Number of missing replicas.
    lacks: usize,
    /// Clones in progress that have a source.
    pub(super) copying: usize,
    /// Whether any clone is in progress.
    is_copying: bool,
    /// Whether a surplus replica is kept for a run that reads it.
    is_worked_on: bool,
    /// When surplus replicas may be deleted, if not now.
    calm_at_ms: Option<u64>,
    /// Contribution to the repair totals, if the material is under-replicated.
    pub(super) share: Option<Share>,
}

impl Findings {
    /// Returns the reasons to revisit the material even if neither it nor its nodes change.
    pub(super) fn dues(&self) -> Vec<Due> {
        let reasons = [
            (self.is_copying, Due::Copying),
            (!self.ends.is_empty(), Due::Ends),
            (!self.drops.is_empty() || self.is_worked_on, Due::Drops),
        ];
        let lacks = (0..self.lacks).map(|nth| Due::Lacks(self.population + nth));
        let reasons = reasons.into_iter().filter(|(holds, _)| *holds).map(|(_, due)| due);
        reasons.chain(lacks).chain(self.calm_at_ms.map(Due::At)).collect()
    }
}

pub(super) fn examine(scene: &Scene<'_>, id: &MaterialId, record: &MaterialRecord) -> Result<Findings, ViewError> {
    let standing = Standing::of(record, scene.roster);
    let is_copying = record.replicas.iter().any(is_copying);
    let share = Share::of(scene, id, record, &standing);
    let found = Findings { is_copying, share, ..Findings::default() };
    let mut look = Look { scene, id, record, standing: &standing, found };
    look.all()?;
    Ok(look.found)
}

fn is_copying(replica: &ReplicaRecord) -> bool {
    replica.state == ReplicaState::Copying
}

struct Look<'a> {
    scene: &'a Scene<'a>,
    id: &'a MaterialId,
    record: &'a MaterialRecord,
    standing: &'a Standing<'a>,
    found: Findings,
}

impl Look<'_> {
    fn all(&mut self) -> Result<(), ViewError> {
        self.end_with_nodes();
        if self.record.is_deleted() {
            return Ok(());
        }
        let (roster, standing) = (self.scene.roster, self.standing);
        if !self.record.readable().any(|replica| roster.is(&replica.node, |peer| peer.counts())) {
            // No source is expected back soon. Cancel the clones to release their slots; they are planned again when a
            // source returns.
            standing.copying.iter().for_each(|replica| self.drop(replica));
            return Ok(());
        }
        self.trim()?;
        if standing.up.is_empty() {
            // No source is reachable at the moment.
            return Ok(());
        }
        self.found.copying = standing.copying.len();
        self.found.population = standing.counted + standing.copying.len() + standing.mending.len();
        self.found.lacks = standing.shortage(self.record);
        Ok(())
    }

    /// Ends clones to lost or draining nodes, and replicas on removed nodes.
    fn end_with_nodes(&mut self) {
        let (roster, record, standing) = (self.scene.roster, self.record, self.standing);
        for replica in &standing.hopeless {
            if roster.is(&replica.node, |peer| peer.counts()) {
                self.drop(replica);
            } else {
                self.end(replica);
            }
        }
        let is_held = record.verified().any(|replica| roster.is(&replica.node, |peer| peer.counts()));
        for replica in record.replicas.iter().filter(|replica| !roster.is(&replica.node, |peer| peer.is_member())) {
            match replica.state {
                ReplicaState::Copying => {}
                // Keep the last known location while no other node has the data.
                ReplicaState::Verified | ReplicaState::Damaged if !is_held => {}
                _ => self.end(replica),
            }
        }
    }

    /// Deletes surplus replicas. Only nodes that are up and have reported their inventory count, so that a brief outage
    /// or a restart never costs a replica. These are not surplus:
    ///
    /// - the target of a move while rebalancing is on;
    /// - replicas of a claimed part, which were cloned for the concatenation and are deleted with it;
    /// - a replica that a run on its node reads.
    fn trim(&mut self) -> Result<(), ViewError> {
        let (record, standing) = (self.record, self.standing);
        if record.taken_by().is_some() {
            return Ok(());
        }
        let population = record.population as usize;
        let mut copying = standing.copying.clone();
        copying.sort_by_key(|replica| (self.offset(replica), Reverse(replica.generation)));
        let moving = if self.scene.rebalances { standing.moving } else { 0 };
        let excess = (standing.counted_up + copying.len()).saturating_sub(population + moving);
        for replica in copying.into_iter().take(excess) {
            self.drop(replica);
        }
        if standing.counted_up < population {
            return Ok(());
        }
        let mut surplus: Vec<_> = record.replicas.iter().filter(|it| it.state == ReplicaState::Damaged).collect();
        let roster = self.scene.roster;
        let is_sure = |peer: &Peer<'_>| peer.is_settled() && !peer.is_in_maintenance();
        let sure = standing.up.iter().filter(|replica| roster.is(&replica.node, is_sure));
        let (draining, mut kept): (Vec<&ReplicaRecord>, Vec<&ReplicaRecord>) =
            sure.partition(|replica| roster.is(&replica.node, |peer| peer.is_draining()));
        surplus.extend(draining);
        while kept.len() > population
            && let Some(worst) = self.least_wanted(&kept)
        {
            surplus.push(kept.swap_remove(worst));
        }
        let calm_at_ms = self.calm_at_ms();
        if !surplus.is_empty() && calm_at_ms > self.scene.now_ms {
            self.found.calm_at_ms = Some(calm_at_ms);
            return Ok(());
        }
        for replica in surplus {
            if replica.state == ReplicaState::Verified && self.is_worked_on(&replica.node)? {
                self.found.is_worked_on = true;
            } else {
                self.drop(replica);
            }
        }
        Ok(())
    }

    /// Whether a run on the node has the material as its input.
    fn is_worked_on(&self, node: &NodeId) -> Result<bool, ViewError> {
        for entry in self.scene.view.scan_keys::<RunsOnNode>(&keys::node(node), None) {
            let run = self.scene.view.get_record::<Runs>(&entry?.1)?;
            if run.is_some_and(|run| run.inputs.contains(self.id)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Chooses the replica to delete first. In order: one that was moved, is on a cordoned node, shares its failure
    /// domain, or is on a nearly full disk. Otherwise the newest, so that a returning node keeps its data and the
    /// replacement is deleted.
    fn least_wanted(&self, replicas: &[&ReplicaRecord]) -> Option<usize> {
        let mut places = BTreeMap::<&str, usize>::new();
        let place = |node: &NodeId| self.scene.roster.get(node)?.record.place().map(String::as_str);
        for place in replicas.iter().filter_map(|replica| place(&replica.node)) {
            *places.entry(place).or_default() += 1;
        }
        let rank = |replica: &ReplicaRecord| {
            let peer = self.scene.roster.get(&replica.node);
            let is_moved = replicas.iter().any(|other| other.replaces.as_ref() == Some(&replica.node));
            let is_cordoned = peer.is_some_and(|peer| peer.record.scheduling == Scheduling::Cordoned);
            let is_crowded =
                place(&replica.node).is_some_and(|place| places.get(place).is_some_and(|&count| count > 1));
            let is_nearly_full = peer
                .and_then(|peer| peer.seen)
                .is_some_and(|seen| seen.report.room() < seen.report.disk_total / NEARLY_FULL_ROOM);
            (is_moved, is_cordoned, is_crowded, is_nearly_full, replica.generation)
        };
        (0..replicas.len()).max_by_key(|&index| rank(replicas[index]))
    }

    /// Returns when all holders will have been up for `trim_after_ms`.
    fn calm_at_ms(&self) -> u64 {
        let holders = self.standing.up.iter().filter_map(|replica| self.scene.observed.seen(&replica.node));
        holders.map(|seen| seen.up_since_ms + self.scene.knobs.trim_after_ms).max().unwrap_or(0)
    }

    fn offset(&self, replica: &ReplicaRecord) -> u64 {
        let arrival = self.scene.observed.arrival(self.id, &replica.node, replica.generation);
        arrival.map_or(0, |arrival| arrival.offset)
    }

    fn drop(&mut self, replica: &ReplicaRecord) {
        let (material, node, generation) = (self.id.clone(), replica.node.clone(), replica.generation);
        self.found.drops.push(Command::DropReplica { material, node, generation });
    }

    fn end(&mut self, replica: &ReplicaRecord) {
        let (material, node, generation) = (self.id.clone(), replica.node.clone(), replica.generation);
        self.found.ends.push(Command::ReplicaGone { material, node, generation });
    }
}
