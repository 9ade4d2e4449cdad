//! Tells what this coordinator [has learnt from its calls](super::peer_calls): to the others, to the leader's judgement,
//! and to a client that finds no leader.

use super::RaftGroup;
use crate::core::storage::{
    calls::{CallReport, verdicts::Witness, wording},
    nodes::observations::call_verdicts::BrokenLink,
};
use microtome_proto::{
    CoordinatorId,
    internal::calls::{CallFailure, address_of, host_of},
};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

/// A coordinator that has called within this time counts as running.
const CALLER_RUNS_FOR: Duration = Duration::from_millis(2_500);

impl RaftGroup {
    pub(super) fn call_report(&self) -> CallReport {
        let can_lead = self.is_participating() && !self.is_behind();
        let partners = self.with_surroundings(|seen| seen.partners());
        let failed_coordinators = self.peer_calls.lock().outages.iter().map(|(id, it)| (*id, it.report())).collect();
        CallReport {
            failed_coordinators,
            failed_nodes: self.peers().node_calls.failed_calls(),
            partners: can_lead.then_some(partners),
        }
    }

    /// Returns this coordinator, and those that have answered it. `to_ms` converts a time.
    pub(crate) fn witnesses(&self, to_ms: impl Fn(Instant) -> u64) -> Vec<Witness> {
        let own = Witness { id: self.id(), report: self.call_report(), reported_ms: to_ms(Instant::now()) };
        let mut witnesses = vec![own];
        for (id, answer) in &self.peer_calls.lock().answers {
            if let Some(report) = answer.report.clone() {
                witnesses.push(Witness { id: *id, report, reported_ms: to_ms(answer.at) });
            }
        }
        witnesses
    }

    pub(crate) fn recent_callers(&self) -> BTreeSet<CoordinatorId> {
        let calls = self.peer_calls.lock();
        calls.called_at.iter().filter(|(_, at)| at.elapsed() < CALLER_RUNS_FOR).map(|(id, _)| *id).collect()
    }

    /// Adds whom this coordinator reaches, and the calls that fail, to the reason why a request finds no leader.
    pub(crate) fn with_calls(&self, reason: &str) -> String {
        if self.other_coordinators().is_empty() {
            reason.to_owned()
        } else {
            format!("{reason}. {}", self.describe_calls())
        }
    }

    pub(super) fn describe_calls(&self) -> String {
        let others = self.other_coordinators();
        let mut reached = Vec::new();
        let mut links = Vec::new();
        for witness in self.witnesses(|_| 0) {
            let url = others.get(&witness.id).cloned().unwrap_or_else(|| self.peers().own_url());
            for call in witness.report.failed_coordinators.into_values() {
                let caller = wording::coordinator(witness.id, &url);
                links.push(BrokenLink { caller, address: call.address, failure: call.failure });
            }
        }
        for id in self.peer_calls.lock().answers.keys() {
            reached.extend(others.get(id).map(|url| address_of(url)));
        }
        let reached = if reached.is_empty() { "no other".to_owned() } else { reached.join(", ") };
        let own = format!("Coordinator {} on {} reaches {reached}", self.id(), host_of(&self.peers().own_url()));
        if links.is_empty() {
            return own;
        }
        format!("{own}; {}. {}", wording::describe(&links), wording::remedy(&links).trim_end_matches('.'))
    }

    /// Says that this coordinator cannot call a server, and what to do.
    pub(crate) fn describe_failure(&self, url: &str, failure: &CallFailure) -> String {
        let caller = wording::coordinator(self.id(), &self.peers().own_url());
        let address = address_of(url);
        format!("{caller} cannot call {address}: {failure}. {}", failure.remedy(&address).trim_end_matches('.'))
    }
}
