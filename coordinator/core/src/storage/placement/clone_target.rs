//! Chooses the node for a clone, or says why there is none.

use super::{
    obstacle::{NodeObstacle, Obstacle},
    room::{NodeRoom, Room},
    rule::{Rating, rate, without},
    stand_in_room::StandInRoom,
};
use crate::data::state::layout::Spread;
use microtome_proto::{NodeId, node::Scheduling, placement::WaitEnd};
use std::cmp::Reverse;

/// A clone that is not worth a file of the trash leaves this fraction of a disk free.
const SPARED_DIVISOR: u64 = 50;

/// Lower values are cloned first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// The material has only this many replicas. It takes the best node that works now.
    Short(usize),
    /// It has enough, counting those on draining nodes.
    Drain,
    /// Its replicas could be further apart.
    Spread,
}

impl Urgency {
    /// Returns the part of a limit on clones that it may use. Moves leave half for new uploads and repairs.
    pub(crate) fn share_of(self, limit: usize) -> usize {
        if self == Self::Spread { limit.div_ceil(2) } else { limit }
    }
}

/// All that the choice depends on, besides the material's size. Many materials have equal requests.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CloneRequest {
    /// The nodes whose replicas stay, including clones in progress.
    pub(crate) staying: Vec<NodeId>,
    /// The nodes from which it can be cloned now.
    pub(crate) sources: Vec<NodeId>,
    /// The nodes whose replicas are expected back.
    pub(crate) absent: Vec<NodeId>,
    /// The nodes that have yet to delete a replica.
    pub(crate) deleting: Vec<NodeId>,
    /// Number of replicas to add. With 0, one of `staying` is to move further from the others.
    pub(crate) missing: usize,
    /// Number of usable replicas on draining nodes.
    pub(crate) draining: usize,
    /// The spread with those, which a drain keeps if it can.
    pub(crate) spread: Spread,
    pub(crate) population: usize,
    /// Number of replicas on nodes that are [briefly away](crate::storage::nodes::status::NodeStatus::is_briefly_away).
    pub(crate) briefly_away: usize,
    pub(crate) is_in_trash: bool,
}

impl CloneRequest {
    pub(crate) fn urgency(&self) -> Urgency {
        if self.missing > self.draining {
            Urgency::Short(self.staying.len() + self.draining)
        } else if self.draining > 0 {
            Urgency::Drain
        } else {
            Urgency::Spread
        }
    }

    /// Whether the clone would be a [stand-in](crate::storage::trash::stand_ins).
    fn stands_in(&self) -> bool {
        self.briefly_away > 0 && self.staying.len() + self.briefly_away >= self.population
    }

    /// Returns the request for the next missing replica, once `node` has got one.
    pub(crate) fn after(&self, node: &NodeId) -> Option<Self> {
        let staying = || self.staying.iter().chain([node]).cloned().collect();
        (self.missing > 1).then(|| Self { staying: staying(), missing: self.missing - 1, ..self.clone() })
    }
}

/// A node that would meet a request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CloneTarget<'r> {
    pub(crate) node: &'r NodeRoom<'r>,
    /// For a move, the node whose replica goes.
    pub(crate) replaces: Option<&'r NodeId>,
    pub(crate) rating: Rating,
}

/// The conditions for starting a clone now.
#[derive(Clone, Copy)]
pub(crate) struct CloneConditions<'a> {
    pub(crate) size: u64,
    pub(crate) clones_per_node_max: usize,
    /// The nodes on which it failed a short while ago.
    pub(crate) failed_on: &'a [NodeId],
}

impl CloneConditions<'_> {
    /// Ignores what passes soon.
    pub(crate) fn for_preview(size: u64) -> Self {
        Self { size, clones_per_node_max: usize::MAX, failed_on: &[] }
    }
}

impl Room<'_> {
    /// Rates the nodes that would meet a request, whether or not they can take a clone now.
    pub(crate) fn targets<'r>(&'r self, request: &'r CloneRequest, size: u64) -> impl Iterator<Item = CloneTarget<'r>> {
        let (population, staying) = (request.population, self.locations(&request.staying));
        // A clone that completes the population stands in for the absent replicas.
        let absent = if staying.len() + 1 < population { self.locations(&request.absent) } else { Vec::new() };
        let spread = rate(population, staying.iter().copied(), &[]).safety.spread;
        let nodes = self.nodes().iter().filter(|node| !node.status.is_draining() && !request.staying.contains(node.id));
        nodes.filter_map(move |node| {
            let new = [self.location(node, size)];
            if request.missing > 0 {
                let rating = rate(population, staying.iter().copied().chain(new), &absent);
                return Some(CloneTarget { node, replaces: None, rating });
            }
            let moves =
                (0..staying.len()).map(|from| (rate(population, without(&staying, from).chain(new), &[]), from));
            let (rating, from) = moves.max().filter(|(rating, _)| rating.safety.spread > spread)?;
            Some(CloneTarget { node, replaces: request.staying.get(from), rating })
        })
    }

    /// Returns the most lasting reason why a node cannot take a clone now, if any.
    pub(crate) fn obstacle(
        &self,
        node: &NodeRoom<'_>,
        request: &CloneRequest,
        conditions: CloneConditions<'_>,
    ) -> Option<NodeObstacle> {
        let of_holder = NodeObstacle::of_holder(node.status);
        if request.absent.contains(node.id) && of_holder.is_some() {
            return of_holder;
        }
        let lacks = |bytes| node.report().is_some_and(|report| report.disk_full || self.for_one_file(node) < bytes);
        let with_margin = conditions.size.saturating_add(self.disk(node).total / SPARED_DIVISOR);
        let spares_trash = request.stands_in()
            && match self.stand_in_room {
                StandInRoom::Any => false,
                StandInRoom::Spare => lacks(with_margin),
                StandInRoom::None => true,
            };
        let is_full = lacks(if request.is_in_trash && request.draining == 0 { with_margin } else { conditions.size });
        let obstacles = [
            (node.status.record.scheduling == Scheduling::Cordoned, NodeObstacle::Cordoned),
            (spares_trash, NodeObstacle::SparesTrash),
            (is_full, NodeObstacle::NoRoom),
            (node.status.has_faulty_disk, NodeObstacle::FaultyDisk),
            (node.status.is_cut_from_all(&request.sources), NodeObstacle::CutFromSources),
            (conditions.failed_on.contains(node.id), NodeObstacle::CloneFailed),
            (request.deleting.contains(node.id), NodeObstacle::Deleting),
            (node.clones >= conditions.clones_per_node_max, NodeObstacle::Busy),
        ];
        obstacles.into_iter().find(|(applies, _)| *applies).map(|(_, obstacle)| obstacle).max(of_holder)
    }

    /// Returns the nodes on which the trash may make room for a clone, if no node can take it as things are.
    pub(crate) fn lacking_only_room(&self, request: &CloneRequest, conditions: CloneConditions<'_>) -> Vec<NodeId> {
        let mut nodes = Vec::new();
        if request.stands_in() {
            return nodes;
        }
        for target in self.targets(request, conditions.size) {
            let node = target.node;
            match self.obstacle(node, request, conditions) {
                None | Some(NodeObstacle::Busy) => return Vec::new(),
                Some(NodeObstacle::NoRoom)
                    if node.status.accepts_work()
                        && !node.status.is_cut_from_all(&request.sources)
                        && !conditions.failed_on.contains(node.id) =>
                {
                    nodes.push(node.id.clone());
                }
                Some(_) => {}
            }
        }
        nodes
    }

    /// Returns the best node. One that is busy is waited for, and a drain also waits for one that will be back if the
    /// material would otherwise survive less.
    pub(crate) fn choose<'r>(
        &'r self,
        request: &'r CloneRequest,
        conditions: CloneConditions<'_>,
    ) -> Result<CloneTarget<'r>, Obstacle> {
        let (mut working, mut blocked) = (Best(None), Best(None));
        for target in self.targets(request, conditions.size) {
            let rating = target.rating;
            match self.obstacle(target.node, request, conditions) {
                busy @ (None | Some(NodeObstacle::Busy)) => {
                    working.offer((rating.safety, busy.is_none(), rating), (target, busy));
                }
                Some(obstacle) => {
                    let passes = obstacle.ends() != WaitEnd::ByAdministrator;
                    blocked.offer((passes, rating.safety, Reverse(obstacle), rating), (target, Some(obstacle)));
                }
            }
        }
        let chosen = match (working.0, blocked.0) {
            (Some(((now, ..), _)), Some(((true, later, ..), awaited)))
                if request.urgency() == Urgency::Drain
                    && now.spread < later.spread.min(request.spread.up_to(now.spread.replicas)) =>
            {
                awaited
            }
            (Some((_, chosen)), _) | (None, Some((_, chosen))) => chosen,
            (None, None) => return Err(Obstacle::NoNode),
        };
        match chosen {
            (target, None) => Ok(target),
            (target, Some(obstacle)) => Err(Obstacle::At(target.node.id.clone(), obstacle)),
        }
    }
}

/// The first of the values with the greatest key.
struct Best<K, V>(Option<(K, V)>);

impl<K: Ord, V> Best<K, V> {
    fn offer(&mut self, key: K, value: V) {
        if self.0.as_ref().is_none_or(|(best, _)| key > *best) {
            self.0 = Some((key, value));
        }
    }
}
