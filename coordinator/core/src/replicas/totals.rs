//! The planner's counts of materials, from which the status is built without a scan.

use crate::placement::{obstacle::Obstacle, rule::Spread};
use microtome_proto::placement::PlacementWork;
use std::collections::BTreeMap;

/// Counts by key. None of them is zero.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Counts<K>(BTreeMap<K, u64>);

impl<K> Default for Counts<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Counts<K> {
    pub(crate) fn add(&mut self, key: K, count: u64) {
        if count > 0 {
            *self.0.entry(key).or_default() += count;
        }
    }

    pub(crate) fn subtract(&mut self, key: &K, count: u64) {
        match self.0.get_mut(key) {
            Some(known) if *known > count => *known -= count,
            _ => drop(self.0.remove(key)),
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, u64)> {
        self.0.iter().map(|(key, count)| (key, *count))
    }

    pub(crate) fn sum(&self, filter: impl Fn(&K) -> bool) -> u64 {
        self.iter().filter(|(key, _)| filter(key)).map(|(_, count)| count).sum()
    }
}

/// Materials by their unfinished work and its obstacle.
pub(crate) type Waits = Counts<(PlacementWork, Obstacle)>;

/// The state of all materials that belong on nodes, after a planning round.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PlacementTotals {
    /// Whether all materials have been counted.
    pub(crate) is_complete: bool,
    /// Whether more materials may lack replicas than the planner has found yet.
    pub(crate) may_hide_losses: bool,
    pub(crate) by_population: Counts<usize>,
    /// By the spread of their replicas on nodes that are not down.
    pub(crate) by_spread: Counts<Spread>,
    pub(crate) waits: Waits,
}
