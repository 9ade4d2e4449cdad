//! Decides which coordinators the network suits as the leader.
//!
//! Raft only needs the leader to call its followers. But followers forward their requests, so they must call it too.

use super::CallReport;
use microtome_proto::CoordinatorId;
use std::collections::{BTreeMap, BTreeSet};

/// The other voters, as one coordinator sees them.
pub struct Surroundings<'a> {
    pub own: CoordinatorId,
    /// The number of all voters.
    pub voters: usize,
    /// Those that have answered its last call.
    pub reports: BTreeMap<CoordinatorId, &'a CallReport>,
    /// Those that have not.
    pub failed: BTreeSet<CoordinatorId>,
}

impl Surroundings<'_> {
    /// Counts this coordinator, and those with which calls work in both directions.
    pub fn partners(&self) -> usize {
        1 + self.reports.values().filter(|report| !report.failed_coordinators.contains_key(&self.own)).count()
    }

    /// Returns the coordinator with the most partners, if those are a majority and more than this one has. Each handover
    /// gains a partner, so a network that does not change causes no series of them.
    pub fn better_leader(&self) -> Option<CoordinatorId> {
        let (partners, best) = self.reports.iter().filter_map(|(id, report)| Some((report.partners?, *id))).max()?;
        if partners > self.partners() && self.is_majority(partners) { Some(best) } else { None }
    }

    /// Returns those that this coordinator neither follows nor elects, because most cannot call them, or they cannot call
    /// most. Such a leader cannot hand over, while its heartbeats may still arrive on an open connection. Without a
    /// majority of partners, any leader is welcome.
    pub fn shunned(&self) -> BTreeSet<CoordinatorId> {
        if !self.is_majority(self.partners()) {
            return BTreeSet::new();
        }
        let others_failing = |id| self.reports.values().filter(|it| it.failed_coordinators.contains_key(id)).count();
        let uncallable = self.failed.iter().filter(|id| self.is_majority(1 + others_failing(*id)));
        let mute = self.reports.iter().filter(|(_, report)| self.is_majority(report.failed_coordinators.len()));
        uncallable.chain(mute.map(|(id, _)| id)).copied().collect()
    }

    const fn is_majority(&self, count: usize) -> bool {
        2 * count > self.voters
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::internal::calls::{CallFailure, FailedCall};

    /// Coordinators from 1 on, and the calls that fail, each as caller and callee.
    struct Network {
        size: u64,
        broken: Vec<(u64, u64)>,
    }

    impl Network {
        fn seen_by<T>(&self, own: u64, with_partners: bool, ask: impl Fn(&Surroundings<'_>) -> T) -> T {
            let answering = (1..=self.size).filter(|other| *other != own && !self.broken.contains(&(own, *other)));
            let reports: Vec<_> = answering.map(|other| (other, self.report_of(other, with_partners))).collect();
            let reports = reports.iter().map(|(id, report)| (*id, report)).collect();
            let failed = self.broken.iter().filter(|(caller, _)| *caller == own).map(|(_, callee)| *callee).collect();
            ask(&Surroundings { own, voters: self.size as usize, reports, failed })
        }

        fn report_of(&self, id: u64, with_partners: bool) -> CallReport {
            let failed =
                FailedCall { address: String::new(), failure: CallFailure::NoAnswer, first_age_ms: 0, last_age_ms: 0 };
            let callees = self.broken.iter().filter(|(caller, _)| *caller == id);
            CallReport {
                failed_coordinators: callees.map(|(_, callee)| (*callee, failed.clone())).collect(),
                failed_nodes: Vec::new(),
                partners: with_partners.then(|| self.partners(id)),
            }
        }

        fn partners(&self, id: u64) -> usize {
            self.seen_by(id, false, |seen| seen.partners())
        }

        fn successor(&self, leader: u64) -> Option<u64> {
            self.seen_by(leader, true, |seen| seen.better_leader())
        }

        fn is_shunned(&self, id: u64) -> bool {
            (1..=self.size).any(|voter| self.seen_by(voter, true, |seen| seen.shunned().contains(&id)))
        }
    }

    #[test]
    fn a_leader_that_is_cut_from_most_in_any_direction_is_shunned() {
        for broken in [vec![(2, 1), (3, 1)], vec![(1, 2), (1, 3)], vec![(2, 1), (3, 1), (1, 2), (1, 3)]] {
            let network = Network { size: 3, broken };
            assert_eq!([1, 2, 3].map(|id| network.is_shunned(id)), [true, false, false]);
        }
    }

    #[test]
    fn one_bad_link_causes_at_most_one_handover() {
        for size in [3, 5] {
            for broken in [vec![(1, 2)], vec![(2, 1)], vec![(1, 2), (2, 1)]] {
                let network = Network { size, broken };
                assert_eq!([1, 2, 3, size].map(|id| network.successor(id)), [Some(size), Some(size), None, None]);
                assert!((1..=size).all(|id| !network.is_shunned(id)));
            }
        }
    }

    #[test]
    fn a_dead_follower_causes_no_handover() {
        let network = Network { size: 3, broken: vec![(1, 3), (2, 3), (3, 1), (3, 2)] };
        assert_eq!([1, 2].map(|id| network.successor(id)), [None, None]);
    }

    #[test]
    fn in_every_network_of_three_a_majority_can_be_elected_and_handovers_end() {
        let links = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
        for pattern in 0..64 {
            let broken = (0..6).filter(|bit| pattern >> bit & 1 == 1).map(|bit| links[bit]).collect();
            let network = Network { size: 3, broken };
            assert!((1..=3).filter(|id| network.is_shunned(*id)).count() <= 1, "{:?}", network.broken);
            for first in 1..=3 {
                let leaders: Vec<_> = std::iter::successors(Some(first), |id| network.successor(*id)).take(9).collect();
                assert!(leaders.len() <= 3, "{:?}: {leaders:?}", network.broken);
            }
        }
    }
}
