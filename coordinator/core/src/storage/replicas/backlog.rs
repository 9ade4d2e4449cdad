//! The materials that the planner has yet to examine. When many nodes fail they are millions, and each round takes a part.

use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::materials::replicas::{NotFullyReplicated, ReplicasByNode},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{MaterialId, NodeId};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Bound,
};

/// Examining a material takes about as long as passing over this many.
const EXAMINATION_COST: usize = 16;

/// A set of materials, which is read in the order of their ids. Those that enter it meanwhile have changed, and are examined anyway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Sweep {
    NotFullyReplicated,
    /// Those on a node whose replicas no longer count.
    LostOn(NodeId),
    On(NodeId),
    /// Those in the planner's cache.
    Cached,
    CachedOn(NodeId),
}

impl Sweep {
    fn finds_losses(&self) -> bool {
        matches!(self, Self::NotFullyReplicated | Self::LostOn(_))
    }
}

/// Each sweep with its last material. Those that find losses come first.
#[derive(Debug, Clone, Default)]
pub(crate) struct Backlog(VecDeque<(Sweep, Option<MaterialId>)>);

impl Backlog {
    /// A sweep that has begun is finished too, so that a node that keeps changing cannot hold it up for ever.
    pub(super) fn add(&mut self, sweep: Sweep) {
        let place = self.0.partition_point(|(other, _)| other.finds_losses() || !sweep.finds_losses());
        let new = (sweep, None);
        if !self.0.contains(&new) {
            self.0.insert(place, new);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether materials may lack replicas without the planner knowing.
    pub(crate) fn may_hide_losses(&self) -> bool {
        self.0.front().is_some_and(|(sweep, _)| sweep.finds_losses())
    }

    /// Returns at most `count` materials.
    pub(super) fn take<T>(
        &mut self,
        view: &dyn StateReader,
        cache: &BTreeMap<MaterialId, T>,
        count: usize,
    ) -> Result<BTreeSet<MaterialId>, StateError> {
        let (mut taken, mut budget) = (BTreeSet::new(), count * EXAMINATION_COST);
        while let Some((sweep, after)) = self.0.pop_front() {
            let (prefix, last_replica);
            let materials: Box<dyn Iterator<Item = _>> = match &sweep {
                Sweep::NotFullyReplicated => Box::new(view.scan_keys::<NotFullyReplicated>(&[], after.as_ref())),
                Sweep::Cached => Box::new(
                    cache
                        .range((after.clone().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
                        .map(|(id, _)| Ok(id.clone())),
                ),
                Sweep::LostOn(node) | Sweep::On(node) | Sweep::CachedOn(node) => {
                    (prefix, last_replica) = (key_encoding::node(node), after.clone().map(|id| (node.clone(), id)));
                    Box::new(view.scan_keys::<ReplicasByNode>(&prefix, last_replica.as_ref()).map(|key| Ok(key?.1)))
                }
            };
            for material in materials {
                let material = material?;
                let is_wanted = !matches!(sweep, Sweep::CachedOn(_)) || cache.contains_key(&material);
                budget = budget.saturating_sub(if is_wanted && taken.insert(material.clone()) {
                    EXAMINATION_COST
                } else {
                    1
                });
                if budget == 0 {
                    self.0.push_front((sweep, Some(material)));
                    return Ok(taken);
                }
            }
        }
        Ok(taken)
    }
}
