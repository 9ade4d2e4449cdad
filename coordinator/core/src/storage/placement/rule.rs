//! The one rule for where a material belongs. Everything that adds, moves or deletes a replica compares [`Rating`]s.

use crate::data::state::layout::{Site, Spread};
use microtome_proto::placement::room_less_load;
use std::cmp::Reverse;

/// A site with its present room and load.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Location {
    pub(crate) site: Site,
    /// The fraction of the disk that is left with the replica on it.
    pub(crate) room: f64,
    /// Transfers in progress. A fully used processor counts as one.
    pub(crate) load: f64,
}

/// The part of a rating that does not change with room and load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Safety {
    /// Only a gain in this moves a replica unasked, so nothing moves back and forth.
    pub(crate) spread: Spread,
    /// The spread once the absent replicas are back.
    spread_later: Spread,
    /// Pairs of replicas in one zone, on one machine and on one disk: two and two are better than three and one.
    pairs: Reverse<[usize; 3]>,
}

/// Greater is better. Fields are compared in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rating {
    pub(crate) safety: Safety,
    /// Room less load, in units of 1 / [`SCORE_SCALE`] of a disk.
    score: i64,
}

const SCORE_SCALE: f64 = 1e12;

impl Rating {
    pub(crate) fn score(self) -> f64 {
        self.score as f64 / SCORE_SCALE
    }
}

/// Rates the locations of a material's replicas. `absent` are further replicas on nodes that are expected back.
pub(crate) fn rate(population: usize, present: impl Iterator<Item = Location> + Clone, absent: &[Location]) -> Rating {
    let (spread, pairs) = count_domains(present.clone());
    let later = if absent.is_empty() { spread } else { count_domains(present.clone().chain(absent.iter().copied())).0 };
    let score = |at: Location| (room_less_load(at.room, at.load) * SCORE_SCALE) as i64;
    Rating {
        safety: Safety {
            spread: spread.up_to(population),
            spread_later: later.up_to(population),
            pairs: Reverse(pairs),
        },
        score: present.map(score).sum(),
    }
}

/// Iterates over all locations but one.
pub(crate) fn without(locations: &[Location], index: usize) -> impl Iterator<Item = Location> + Clone {
    locations[..index].iter().chain(&locations[index + 1..]).copied()
}

fn count_domains(locations: impl Iterator<Item = Location> + Clone) -> (Spread, [usize; 3]) {
    let sites = locations.map(|location| location.site);
    let (mut spread, mut pairs) = (Spread::default(), [0; 3]);
    for site in sites.clone() {
        let before = pairs;
        for earlier in sites.clone().take(spread.replicas) {
            pairs[0] += usize::from(earlier.zone == site.zone);
            pairs[1] += usize::from(earlier.machine == site.machine);
            pairs[2] += usize::from(earlier.disk == site.disk);
        }
        spread.replicas += 1;
        spread.zones += usize::from(pairs[0] == before[0]);
        spread.machines += usize::from(pairs[1] == before[1]);
    }
    (spread, pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_go_before_zones_machines_room_and_load() {
        let at = |zone, machine, room, load| Location { site: Site { zone, machine, disk: machine }, room, load };
        let seconds_from_worst_to_best = [
            None,
            Some(at(0, 0, 0.8, 0.0)),
            Some(at(0, 0, 0.91, 1_000.0)),
            Some(at(0, 0, 0.91, 1.0)),
            Some(at(0, 1, 0.1, 1_000.0)),
            Some(at(1, 0, 0.01, 1_000.0)),
        ];
        let ratings =
            seconds_from_worst_to_best.map(|second| rate(2, second.into_iter().chain([at(0, 0, 1.0, 0.0)]), &[]));
        assert!(ratings.is_sorted_by(|worse, better| worse < better), "{ratings:?}");
    }
}
