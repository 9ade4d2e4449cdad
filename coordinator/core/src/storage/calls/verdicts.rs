//! Draws the leader's conclusions from the calls that servers have reported as failed.
//!
//! A failure counts only for the time in which its callee was known to run. Otherwise each restart would look like a
//! firewall. Times are on the leader's monotonic clock.

use super::{CallReport, wording};
use crate::{
    data::records::nodes::NodeRecord,
    storage::nodes::observations::{
        HeartbeatTimeouts, Observations,
        call_verdicts::{BrokenLink, CoordinatorReach, NOTHING_KNOWN, NodeReach, Verdicts},
    },
};
use microtome_proto::{
    CoordinatorId, NodeId,
    internal::calls::{FailedCall, REPORTED_MAX, address_of, host_of},
};
use std::collections::{BTreeMap, BTreeSet};

/// How long calls to a node must fail while its heartbeats arrive. That takes at least two.
const NODE_FAILURE_MS: u64 = 1_500;

/// A coordinator may seem to run for a few seconds after its end, until all have called it.
const COORDINATOR_FAILURE_MS: u64 = 5_000;

/// A coordinator that has answered the leader's last call, or the leader itself.
pub struct Witness {
    pub id: CoordinatorId,
    pub report: CallReport,
    pub reported_ms: u64,
}

/// What the leader knows besides the heartbeats.
pub struct CallFacts {
    pub leader: CoordinatorId,
    /// The URLs of all.
    pub coordinators: BTreeMap<CoordinatorId, String>,
    pub witnesses: Vec<Witness>,
    /// The coordinators that have just called the leader, or answered its heartbeat.
    pub heard: BTreeSet<CoordinatorId>,
    /// The members.
    pub nodes: Vec<(NodeId, NodeRecord)>,
    /// When the leader's last call to a node began, if the node has answered it.
    pub answers_ms: BTreeMap<NodeId, u64>,
}

/// A failed call, with who has reported it and when.
#[derive(Clone, Copy)]
struct Complaint<'a> {
    by: Caller<'a>,
    call: &'a FailedCall,
    reported_ms: u64,
}

#[derive(Clone, Copy)]
enum Caller<'a> {
    Coordinator(CoordinatorId),
    Node(&'a NodeId, &'a NodeRecord),
}

impl Complaint<'_> {
    /// Returns since when the calls fail, if they have failed for `min_ms` while their callee ran.
    fn confirmed_since(&self, running: (u64, u64), min_ms: u64) -> Option<u64> {
        let from_ms = self.reported_ms.saturating_sub(self.call.first_age_ms).max(running.0);
        let until_ms = self.reported_ms.saturating_sub(self.call.last_age_ms).min(running.1);
        if until_ms >= from_ms + min_ms { Some(from_ms) } else { None }
    }
}

struct Judge<'a> {
    facts: &'a CallFacts,
    observed: &'a Observations,
    now_ms: u64,
    timing: &'a HeartbeatTimeouts,
    /// By address. Those of coordinators about each other are not among them, because they go by id.
    complaints: BTreeMap<&'a str, Vec<Complaint<'a>>>,
}

pub fn judge(facts: &CallFacts, observed: &Observations, now_ms: u64, timing: &HeartbeatTimeouts) -> Verdicts {
    let mut judge = Judge { facts, observed, now_ms, timing, complaints: BTreeMap::new() };
    judge.gather_complaints();
    let mut verdicts = Verdicts::default();
    for (id, record) in &facts.nodes {
        judge.judge_node(id, record, &mut verdicts.nodes);
    }
    verdicts.nodes.retain(|_, reach| *reach != NOTHING_KNOWN);
    for (id, url) in &facts.coordinators {
        verdicts.coordinators.insert(*id, judge.judge_coordinator(*id, url));
    }
    verdicts
}

impl<'a> Judge<'a> {
    fn gather_complaints(&mut self) {
        for witness in &self.facts.witnesses {
            for call in &witness.report.failed_nodes {
                self.add(Complaint { by: Caller::Coordinator(witness.id), call, reported_ms: witness.reported_ms });
            }
        }
        for (id, record) in &self.facts.nodes {
            if self.observed.is_heard(id, self.now_ms, self.timing)
                && let Some(observation) = self.observed.observation(id)
                && let Some(news) = self.observed.node_news.get(id)
            {
                for call in news.failed_calls.iter().take(REPORTED_MAX) {
                    self.add(Complaint { by: Caller::Node(id, record), call, reported_ms: observation.beat_ms });
                }
            }
        }
    }

    fn add(&mut self, complaint: Complaint<'a>) {
        self.complaints.entry(&complaint.call.address).or_default().push(complaint);
    }

    fn complaints_about(&self, url: &str) -> &[Complaint<'a>] {
        self.complaints.get(address_of(url).as_str()).map_or(&[], Vec::as_slice)
    }

    fn judge_node(&self, id: &NodeId, record: &NodeRecord, all: &mut BTreeMap<NodeId, NodeReach>) {
        let observation = self.observed.observation(id);
        let running = observation.map_or((0, 0), |observation| (observation.up_since_ms, observation.beat_ms));
        let mut reach = all.remove(id).unwrap_or_default();
        let mut failing_since = BTreeMap::new();
        for complaint in self.complaints_about(&record.url) {
            if matches!(complaint.by, Caller::Coordinator(caller) if caller == self.facts.leader) {
                reach.last_failure = Some(complaint.call.clone());
            }
            let Some(since_ms) = complaint.confirmed_since(running, NODE_FAILURE_MS) else { continue };
            reach.broken.push(self.link(complaint));
            match complaint.by {
                Caller::Coordinator(caller) => drop(failing_since.insert(caller, since_ms)),
                Caller::Node(caller, _) => drop(all.entry(caller.clone()).or_default().cannot_call.insert(id.clone())),
            }
        }
        reach.is_cut_from_leader = failing_since.contains_key(&self.facts.leader);
        if !failing_since.is_empty() {
            reach.uncallable_since_ms = self.since_most_fail(&record.url, &failing_since);
        }
        let leading_since_ms = self.now_ms - self.observed.leader_for_ms(self.now_ms);
        let overdue_ms = running.1.max(leading_since_ms) + self.timing.unreachable_after_ms;
        reach.answers_in_silence = self.facts.answers_ms.get(id).is_some_and(|answer_ms| *answer_ms >= overdue_ms);
        all.insert(id.clone(), reach);
    }

    /// The calls of a coordinator on the node's own machine pass no firewall, so it has a say only if there is no other.
    fn since_most_fail(&self, node_url: &str, failing_since: &BTreeMap<CoordinatorId, u64>) -> Option<u64> {
        let host = host_of(node_url);
        let mut jury: Vec<_> = self.facts.witnesses.iter().map(|witness| witness.id).collect();
        if jury.iter().any(|id| host_of(self.url_of(*id)) != host) {
            jury.retain(|id| host_of(self.url_of(*id)) != host);
        }
        let mut failing: Vec<_> = jury.iter().filter_map(|id| failing_since.get(id).copied()).collect();
        failing.sort_unstable();
        failing.get(jury.len() / 2).copied()
    }

    fn judge_coordinator(&self, id: CoordinatorId, url: &str) -> CoordinatorReach {
        let mut reach = CoordinatorReach::default();
        let mut complaints = self.complaints_about(url).to_vec();
        let mut is_running = self.facts.heard.contains(&id);
        for witness in &self.facts.witnesses {
            let Some(call) = witness.report.failed_coordinators.get(&id) else {
                is_running = true;
                continue;
            };
            if witness.id == self.facts.leader {
                reach.last_failure = Some(call.clone());
            }
            complaints.push(Complaint { by: Caller::Coordinator(witness.id), call, reported_ms: witness.reported_ms });
        }
        if !is_running {
            return reach;
        }
        let before = self.observed.calls.coordinators.get(&id).and_then(|before| before.running_since_ms);
        let since_ms = *reach.running_since_ms.insert(before.unwrap_or(self.now_ms));
        for complaint in &complaints {
            if complaint.confirmed_since((since_ms, self.now_ms), COORDINATOR_FAILURE_MS).is_some() {
                reach.broken.push(self.link(complaint));
            }
        }
        reach
    }

    fn link(&self, complaint: &Complaint<'_>) -> BrokenLink {
        let caller = match complaint.by {
            Caller::Coordinator(id) => wording::coordinator(id, self.url_of(id)),
            Caller::Node(id, record) => wording::node(id, &record.url),
        };
        BrokenLink { caller, address: complaint.call.address.clone(), failure: complaint.call.failure.clone() }
    }

    fn url_of(&self, id: CoordinatorId) -> &str {
        self.facts.coordinators.get(&id).map_or("", String::as_str)
    }
}
