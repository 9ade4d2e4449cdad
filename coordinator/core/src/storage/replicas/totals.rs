//! The planner's counts of materials, from which the status is built without a scan.

use super::exposure::{Absences, Exposure};
use crate::storage::placement::obstacle::Obstacle;
use microtome_proto::{node_operation::Amount, placement::PlacementWork};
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

/// Numbers of materials and their sizes, by key. None of the numbers is zero.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Amounts<K>(BTreeMap<K, Amount>);

impl<K> Default for Amounts<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Amounts<K> {
    pub(crate) fn add(&mut self, key: K, amount: Amount) {
        let known = self.0.entry(key).or_default();
        known.copies += amount.copies;
        known.bytes += amount.bytes;
    }

    pub(crate) fn subtract(&mut self, key: &K, amount: Amount) {
        match self.0.get_mut(key) {
            Some(known) if known.copies > amount.copies => {
                known.copies -= amount.copies;
                known.bytes = known.bytes.saturating_sub(amount.bytes);
            }
            _ => drop(self.0.remove(key)),
        }
    }

    pub(crate) fn get(&self, key: &K) -> Amount {
        self.0.get(key).copied().unwrap_or_default()
    }

    pub(crate) fn remove(&mut self, key: &K) -> Amount {
        self.0.remove(key).unwrap_or_default()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, Amount)> {
        self.0.iter().map(|(key, amount)| (key, *amount))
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
    /// Their size, each counted once.
    pub(crate) bytes: u64,
    /// Those that would not survive some loss.
    pub(crate) exposures: Amounts<Exposure>,
    /// The nodes that `exposures` does not rely on.
    pub(crate) absences: Absences,
    pub(crate) waits: Waits,
}
