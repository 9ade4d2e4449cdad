//! Calls each other coordinator once a second, on a new connection. The answers say whom those can call.
//!
//! With that, a coordinator finds the others at [new addresses](super::addresses), and
//! sees to it that [one that can be called leads](crate::core::storage::calls::leadership).

use super::{RaftGroup, RaftUnavailable, bootstrap::RaftStatus, types::Vote};
use crate::{
    config::is_base_url,
    core::storage::calls::{CallReport, leadership::Surroundings},
};
use futures_util::{
    StreamExt as _,
    stream::{FuturesOrdered, FuturesUnordered},
};
use microtome_outgoing_http::{Outage, diagnose};
use microtome_proto::{CoordinatorId, internal::calls::CallFailure, protocol};
use openraft::async_runtime::watch::WatchReceiver as _;
use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    time::{Duration, Instant},
};
use tokio::time::{MissedTickBehavior, interval, sleep};

const TICK: Duration = Duration::from_millis(500);
const TICKS_PER_CALL: u64 = 2;
/// How long a call waits for one address of a coordinator, before it also tries the next.
const HEAD_START: Duration = Duration::from_millis(200);
/// For so many election timeouts another coordinator must be better placed. The coordinators notice the end of one of them
/// at different times, and that must cause no election.
const TIMEOUTS_BEFORE_HANDOVER: u64 = 3;

/// The results of the last calls.
#[derive(Default)]
pub(super) struct PeerCalls {
    pub(super) answers: BTreeMap<CoordinatorId, Answer>,
    pub(super) outages: BTreeMap<CoordinatorId, Outage>,
    /// When each has last called this coordinator.
    pub(super) called_at: BTreeMap<CoordinatorId, Instant>,
    /// See [`Surroundings::shunned`].
    shunned: BTreeSet<CoordinatorId>,
}

pub(super) struct Answer {
    pub(super) at: Instant,
    pub(super) report: Option<CallReport>,
}

impl RaftGroup {
    pub(crate) async fn call_peers(&self) -> Infallible {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut calls = FuturesUnordered::new();
        let mut being_called = BTreeSet::new();
        let mut tick_count = 0;
        let mut outdone_ticks = 0;
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                Some(id) = calls.next() => {
                    being_called.remove(&id);
                    continue;
                }
            }
            if tick_count % TICKS_PER_CALL == 0 {
                let others = self.other_coordinators();
                self.peer_calls.lock().keep_only(&others);
                for (id, url) in others {
                    if being_called.insert(id) {
                        calls.push(self.call_peer(id, url));
                    }
                }
            }
            tick_count += 1;
            let shunned = self.with_surroundings(|seen| seen.shunned());
            self.peer_calls.lock().shunned = shunned;
            self.give_way_if_outdone(&mut outdone_ticks).await;
        }
    }

    /// Time is counted in ticks, so that a pause of this process does not count.
    async fn give_way_if_outdone(&self, outdone_ticks: &mut u64) {
        let better =
            if self.leads_in_term().is_some() { self.with_surroundings(|seen| seen.better_leader()) } else { None };
        let Some(successor) = better else {
            *outdone_ticks = 0;
            return;
        };
        if *outdone_ticks * (TICK.as_millis() as u64) < TIMEOUTS_BEFORE_HANDOVER * self.call_patience_ms() {
            *outdone_ticks += 1;
            return;
        }
        *outdone_ticks = 0;
        tracing::warn!("handing the lead to coordinator {successor}, which reaches more. {}", self.describe_calls());
        // This fails only if raft has stopped, which is reported elsewhere.
        let _ = self.raft().trigger().transfer_leader(successor).await;
    }

    /// Fails for a leader or a candidate that is cut from most coordinators. To raft that is a lost message.
    pub(super) fn check_callable(&self, sender: &Vote) -> Result<(), RaftUnavailable> {
        let id = sender.leader_id.node_id;
        if self.peer_calls.lock().shunned.contains(&id) { Err(RaftUnavailable::Uncallable(id)) } else { Ok(()) }
    }

    /// At least a second, because the calls are no more frequent.
    fn call_patience_ms(&self) -> u64 {
        self.settings.election_ms_max.max(1_000)
    }

    pub(super) fn with_surroundings<T>(&self, ask: impl FnOnce(&Surroundings<'_>) -> T) -> T {
        let voters: BTreeSet<_> = self.raft().metrics().borrow_watched().membership_config.voter_ids().collect();
        let silent_report = CallReport::default();
        let calls = self.peer_calls.lock();
        let answers = calls.answers.iter().filter(|(id, _)| voters.contains(id));
        let reports = answers.map(|(id, answer)| (*id, answer.report.as_ref().unwrap_or(&silent_report))).collect();
        let failed = calls.outages.keys().copied().collect();
        ask(&Surroundings { own: self.id(), voters: voters.len(), reports, failed })
    }

    /// Returns the other members. Before it has a log, those that the folder or the configuration names.
    pub(super) fn other_coordinators(&self) -> BTreeMap<CoordinatorId, String> {
        let mut others: BTreeMap<_, _> = self.coordinators().into_iter().map(|one| (one.id, one.url)).collect();
        if others.is_empty() {
            let named = self.folder.peers().into_keys().chain(self.peers().configured().keys().copied());
            others.extend(named.filter_map(|id| Some((id, self.peers().url(id, None)?))));
        }
        others.remove(&self.id());
        others
    }

    /// Notes a call from another coordinator of this cluster, which runs at `url`.
    pub(crate) fn note_caller(&self, id: CoordinatorId, url: String) {
        if self.other_coordinators().contains_key(&id) && is_base_url(&url) {
            self.peers().addresses.set_announced(id, url);
            self.peer_calls.lock().called_at.insert(id, Instant::now());
        }
    }

    async fn call_peer(&self, id: CoordinatorId, current: String) -> CoordinatorId {
        let started_at = Instant::now();
        match self.find_peer(id, &current).await {
            Ok((url, status)) => {
                self.peer_calls.lock().note_answer(id, status.calls);
                let url = match status.url {
                    Some(own) if own != url && self.ask_peer(id, &own).await.is_ok() => own,
                    _ => url,
                };
                if url != current {
                    tracing::info!("coordinator {id} has moved from {current} to {url}");
                }
                self.peers().addresses.set_working(id, &url);
            }
            Err((url, failure)) => self.peer_calls.lock().note_failure(id, &url, failure, started_at),
        }
        id
    }

    /// Returns the first address at which it answers. Otherwise the failure at the one that it has named, if any.
    async fn find_peer(&self, id: CoordinatorId, current: &str) -> Result<(String, RaftStatus), (String, CallFailure)> {
        let addresses = &self.peers().addresses;
        let mut calls = FuturesOrdered::new();
        for (position, url) in (0..).zip(addresses.candidates(id, current)) {
            calls.push_back(async move {
                sleep(HEAD_START * position).await;
                (self.ask_peer(id, &url).await, url)
            });
        }
        let expected = addresses.announced(id).unwrap_or_else(|| current.to_owned());
        let mut expected_failure = CallFailure::NoAnswer;
        while let Some((answer, url)) = calls.next().await {
            match answer {
                Ok(status) => return Ok((url, status)),
                Err(failure) if url == expected => expected_failure = failure,
                Err(_) => {}
            }
        }
        Err((expected, expected_failure))
    }

    async fn ask_peer(&self, id: CoordinatorId, url: &str) -> Result<RaftStatus, CallFailure> {
        let timeout = Duration::from_millis(self.call_patience_ms() * 3 / 2);
        let request = self.peers().introduce(&format!("{url}/internal/v1/raft/standing"), id).timeout(timeout);
        let response = request.send().await.map_err(|error| diagnose(&error))?;
        if !response.status().is_success() {
            return Err(CallFailure::WrongAnswer(format!("it answers with {}", response.status())));
        }
        let status: RaftStatus = response.json().await.map_err(|error| diagnose(&error))?;
        if status.id != id {
            return Err(CallFailure::WrongAnswer(format!("coordinator {} answers there, not {id}", status.id)));
        }
        if let Some(refusal) = protocol::refusal("it", status.protocol, self.peers().protocol) {
            return Err(CallFailure::WrongAnswer(refusal));
        }
        if status.cluster.is_some() && !self.shares_history(&status) {
            return Err(CallFailure::WrongAnswer(
                "it has the state of another cluster, or of another restore".to_owned(),
            ));
        }
        Ok(status)
    }
}

impl PeerCalls {
    fn note_answer(&mut self, id: CoordinatorId, report: Option<CallReport>) {
        self.outages.remove(&id);
        self.answers.insert(id, Answer { at: Instant::now(), report });
    }

    fn note_failure(&mut self, id: CoordinatorId, url: &str, failure: CallFailure, started_at: Instant) {
        self.answers.remove(&id);
        let outage = Outage::after(self.outages.get(&id), url, failure, started_at);
        self.outages.insert(id, outage);
    }

    fn keep_only(&mut self, members: &BTreeMap<CoordinatorId, String>) {
        self.answers.retain(|id, _| members.contains_key(id));
        self.outages.retain(|id, _| members.contains_key(id));
        self.called_at.retain(|id, _| members.contains_key(id));
    }
}
