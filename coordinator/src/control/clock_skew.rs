//! Measures, reports and compensates for clock skew between servers. Expiry pauses while coordinators disagree.
//!
//! Each coordinator reads the time of the other coordinators and some nodes from the `Date` header of `/healthz`.
//! The majority is assumed to be right. A coordinator that deviates adopts the majority's time
//! ([`Timestamp::follow_clock`]) and passes it on to the nodes.

use super::Control;
use crate::core::data::{encoding::stored_records::StateError, records::nodes::Nodes, state::reader::TableReader as _};
use microtome_proto::{
    CoordinatorId, NodeId, Timestamp, cluster::Coordinator, internal::timer::Timer, node::Lifecycle,
    time::CLOCK_TOLERANCE_MS,
};
use reqwest::{Method, header::DATE};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};
use tokio::{task::JoinSet, time::timeout};

/// Interval between clock comparisons.
const MEASURE_INTERVAL: Timer = Timer::from_secs(10).in_tests_of("clocks", 2);
/// The interval while expiry is paused.
const PAUSED_INTERVAL: Duration = Duration::from_secs(2);
/// Request timeout. A measurement can be off by half of it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// Number of nodes queried per round. Larger clusters are covered in rotation.
const NODES_PER_ROUND: usize = 32;
/// Age at which a measurement is discarded.
const MEASUREMENT_TTL: Duration = Duration::from_secs(300);
/// `Date` is truncated to whole seconds, which loses half a second on average.
const HALF_A_SECOND_MS: i64 = 500;

/// A server of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum ServerId {
    Coordinator(CoordinatorId),
    Node(NodeId),
}

impl std::fmt::Display for ServerId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Coordinator(id) => write!(f, "coordinator {id}"),
            Self::Node(id) => write!(f, "node {id}"),
        }
    }
}

/// Clock offsets of the other servers, relative to this machine's clock, in milliseconds.
#[derive(Debug)]
pub(super) struct Clocks {
    measured: BTreeMap<ServerId, (i64, Instant)>,
    /// The next round starts after this node.
    last_node: Option<NodeId>,
    /// Servers whose clocks were reported as wrong.
    reported: BTreeSet<ServerId>,
    comparison: ClockComparison,
    /// System time and monotonic time of the last comparison.
    compared_at: (Timestamp, Instant),
}

/// Result of comparing the offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ClockComparison {
    /// The time of most servers, relative to this machine's clock.
    median_ms: i64,
    /// The reason why expiry is paused, if it is.
    pauses_expiry: Option<String>,
}

impl Default for Clocks {
    fn default() -> Self {
        let pauses_expiry = Some("the other servers' clocks have not been compared yet".to_owned());
        let comparison = ClockComparison { median_ms: 0, pauses_expiry };
        Self {
            measured: BTreeMap::new(),
            last_node: None,
            reported: BTreeSet::new(),
            comparison,
            compared_at: (Timestamp::of_machine(), Instant::now()),
        }
    }
}

/// Compares clocks. `others` holds the offsets of the other coordinators, with `None` for those that did not respond.
fn compare(
    own: CoordinatorId,
    others: &BTreeMap<CoordinatorId, Option<i64>>,
    nodes: &[i64],
    has_nodes: bool,
) -> ClockComparison {
    let known = || others.iter().filter_map(|(id, offset)| Some((*id, (*offset)?))).chain([(own, 0)]);
    let mut all: Vec<i64> = known().map(|(_, offset)| offset).chain(nodes.iter().copied()).collect();
    all.sort_unstable();
    let (low, high) = (all[(all.len() - 1) / 2], all[all.len() / 2]);
    let median_ms = if differ(low, high) { 0 } else { i64::midpoint(low, high) };
    let wrong = known().find(|(_, offset)| differ(*offset, median_ms));
    let pauses_expiry = if differ(low, high) {
        Some(format!("the clocks of half of the servers differ from the rest by {}", seconds(high - low)))
    } else if let Some((id, offset)) = wrong {
        let (apart, side) = (offset - median_ms, if offset > median_ms { "ahead of" } else { "behind" });
        Some(format!("the clock of coordinator {id} is {} {side} most servers'", seconds(apart)))
    } else if known().count() * 2 <= others.len() + 1 {
        Some("the clocks of most coordinators are not known".to_owned())
    } else if others.is_empty() && has_nodes && nodes.is_empty() {
        Some("there is no other server to compare the time with".to_owned())
    } else {
        None
    };
    ClockComparison { median_ms, pauses_expiry }
}

fn differ(one: i64, other: i64) -> bool {
    one.abs_diff(other) > CLOCK_TOLERANCE_MS
}

/// Formats the absolute value in seconds.
fn seconds(milliseconds: i64) -> String {
    format!("{} s", milliseconds.unsigned_abs() / 1_000)
}

impl Clocks {
    fn record(&mut self, server: ServerId, offset_ms: Option<i64>) {
        if let Some(offset_ms) = offset_ms {
            self.measured.insert(server, (offset_ms, Instant::now()));
        }
    }

    /// Discards old measurements and recomputes the comparison.
    fn update_comparison(&mut self, own: CoordinatorId, coordinators: &BTreeSet<CoordinatorId>, has_nodes: bool) {
        self.measured.retain(|server, (_, at)| match server {
            ServerId::Coordinator(id) => coordinators.contains(id) && at.elapsed() < MEASUREMENT_TTL,
            ServerId::Node(_) => at.elapsed() < MEASUREMENT_TTL,
        });
        let offset = |id: &CoordinatorId| self.measured.get(&ServerId::Coordinator(*id)).map(|(offset, _)| *offset);
        let others = coordinators.iter().filter(|id| **id != own).map(|id| (*id, offset(id))).collect();
        let is_node = |server: &ServerId| matches!(server, ServerId::Node(_));
        let nodes: Vec<_> =
            self.measured.iter().filter(|(server, _)| is_node(server)).map(|(_, (offset, _))| *offset).collect();
        let comparison = compare(own, &others, &nodes, has_nodes);
        if comparison.pauses_expiry.is_some() && comparison.pauses_expiry != self.comparison.pauses_expiry {
            tracing::debug!(reason = comparison.pauses_expiry, "expiry is paused");
        }
        self.comparison = comparison;
        self.compared_at = (Timestamp::of_machine(), Instant::now());
        self.report(own);
    }

    /// Logs once when a server's clock goes wrong and once when it recovers.
    fn report(&mut self, own: CoordinatorId) {
        let median_ms = self.comparison.median_ms;
        let all = self.measured.iter().map(|(server, (offset, _))| (server.clone(), *offset));
        for (server, offset) in all.chain([(ServerId::Coordinator(own), 0)]) {
            let (apart, is_wrong) = (offset - median_ms, differ(offset, median_ms));
            if is_wrong && self.reported.insert(server.clone()) {
                let side = if apart > 0 { "ahead of" } else { "behind" };
                tracing::warn!(
                    "the clock of {server} is {} {side} most servers': synchronise it, e.g. with chrony or systemd-timesyncd",
                    seconds(apart)
                );
            } else if !is_wrong && self.reported.remove(&server) {
                tracing::info!("the clock of {server} is in sync again");
            }
        }
    }

    /// Offsets from a clock that has been set since would outvote the new ones, if their servers are down or not in turn.
    fn forget_if_jumped(&mut self, machine: Timestamp, now: Instant) {
        if self.has_jumped(machine, now) {
            self.measured.clear();
        }
    }

    /// Whether the system clock was set, or the machine was suspended, since the last comparison.
    fn has_jumped(&self, machine: Timestamp, now: Instant) -> bool {
        let passed = now.saturating_duration_since(self.compared_at.1).as_millis();
        differ(machine.offset_from(self.compared_at.0), i64::try_from(passed).unwrap_or(i64::MAX))
    }
}

impl Control {
    /// Returns the reason why expiry is paused, if it is.
    pub(crate) fn expiry_paused(&self) -> Option<String> {
        let clocks = self.clocks.lock();
        if clocks.has_jumped(Timestamp::of_machine(), Instant::now()) {
            Some("this coordinator's clock was changed a moment ago".to_owned())
        } else {
            clocks.comparison.pauses_expiry.clone()
        }
    }

    /// Returns the coordinators with the offsets of their clocks.
    pub(crate) fn coordinators(&self) -> Vec<Coordinator> {
        let with_offset =
            |one: Coordinator| Coordinator { clock_offset_ms: self.coordinator_clock_offset(one.id), ..one };
        self.group.coordinators().into_iter().map(with_offset).collect()
    }

    /// How far the clock of a coordinator is ahead of most servers', in milliseconds.
    pub(crate) fn coordinator_clock_offset(&self, id: CoordinatorId) -> Option<i64> {
        let clocks = self.clocks.lock();
        let own = (id == self.group.id()).then_some(0);
        let measured = || clocks.measured.get(&ServerId::Coordinator(id)).map(|(offset, _)| *offset);
        own.or_else(measured).map(|offset| offset - clocks.comparison.median_ms)
    }

    /// Compares clocks periodically. Never returns.
    pub(super) async fn compare_clocks(&self) {
        loop {
            if let Err(error) = self.measure_clocks().await {
                tracing::error!(%error, "cannot read the state");
            }
            let measured = Instant::now();
            loop {
                tokio::time::sleep(PAUSED_INTERVAL).await;
                if measured.elapsed() >= MEASURE_INTERVAL.get() || self.expiry_paused().is_some() {
                    break;
                }
            }
        }
    }

    async fn measure_clocks(&self) -> Result<(), StateError> {
        self.clocks.lock().forget_if_jumped(Timestamp::of_machine(), Instant::now());
        let own = self.group.id();
        let known = self.group.coordinators().into_iter().map(|coordinator| (coordinator.id, coordinator.url));
        let mut coordinators: BTreeMap<_, _> = known.collect();
        if coordinators.is_empty() {
            // This coordinator is not a member yet, and cannot join while its clock is wrong.
            coordinators.clone_from(self.group.peers().configured());
        }
        let others = coordinators.iter().filter(|(id, _)| **id != own);
        let mut servers: Vec<_> = others.map(|(id, url)| (ServerId::Coordinator(*id), url.clone())).collect();
        let nodes = self.next_nodes()?;
        let has_nodes = !nodes.is_empty();
        servers.extend(nodes.into_iter().map(|(id, url)| (ServerId::Node(id), url)));
        let mut calls = JoinSet::new();
        for (server, url) in servers {
            let request = self.group.peers().proxy_request(Method::GET, &format!("{url}/healthz"));
            calls.spawn(async move { (server, timeout(REQUEST_TIMEOUT, offset(request)).await.ok().flatten()) });
        }
        let offsets = calls.join_all().await;
        let ids = coordinators.into_keys().collect();
        let mut clocks = self.clocks.lock();
        offsets.into_iter().for_each(|(server, offset)| clocks.record(server, offset));
        clocks.update_comparison(own, &ids, has_nodes);
        let median_ms = clocks.comparison.median_ms;
        Timestamp::follow_clock(median_ms);
        let node_offsets = clocks.measured.iter().filter_map(|(server, (offset, _))| match server {
            ServerId::Node(id) => Some((id.clone(), offset - median_ms)),
            ServerId::Coordinator(_) => None,
        });
        let node_offsets = node_offsets.collect();
        drop(clocks);
        self.observe(|observed| observed.set_clock_offsets(node_offsets));
        Ok(())
    }

    /// Returns the nodes to query in this round.
    fn next_nodes(&self) -> Result<Vec<(NodeId, String)>, StateError> {
        let after = self.clocks.lock().last_node.take();
        let nodes = self.group.read(|view| {
            let later = view.scan_records::<Nodes>(&[], after.as_ref());
            let members =
                later.filter(|entry| entry.as_ref().map_or(true, |(_, record)| record.lifecycle == Lifecycle::Member));
            members
                .take(NODES_PER_ROUND)
                .map(|entry| entry.map(|(id, record)| (id, record.url)))
                .collect::<Result<Vec<_>, _>>()
        })?;
        if nodes.len() == NODES_PER_ROUND {
            self.clocks.lock().last_node = nodes.last().map(|(id, _)| id.clone());
        }
        Ok(nodes)
    }
}

/// How far a server's clock is ahead of this machine's, to about a second.
async fn offset(request: reqwest::RequestBuilder) -> Option<i64> {
    let before = Timestamp::of_machine();
    let response = request.send().await.ok()?;
    let after = Timestamp::of_machine();
    let date = Timestamp::from_http_date(response.headers().get(DATE)?.to_str().ok()?)?;
    let midpoint = before.plus_millis(after.millis_since(before) / 2);
    Some(date.offset_from(midpoint) + HALF_A_SECOND_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    fn compared(others: &[Option<i64>], nodes: &[i64]) -> (i64, bool) {
        let others = others.iter().enumerate().map(|(nth, offset)| (nth as u64 + 2, *offset)).collect();
        let compared = compare(1, &others, nodes, true);
        (compared.median_ms, compared.pauses_expiry.is_none())
    }

    #[test]
    fn nothing_expires_while_a_coordinators_clock_is_wrong() {
        assert_eq!(compared(&[Some(700), Some(-900)], &[]), (0, true));
        assert_eq!(compared(&[Some(HOUR), Some(0)], &[]), (0, false), "another clock is wrong");
        assert_eq!(
            compared(&[Some(-HOUR), Some(-HOUR)], &[]),
            (-HOUR, false),
            "the local clock is wrong and is corrected"
        );
        assert_eq!(compared(&[None, None], &[]), (0, false), "no measurements yet");
        assert_eq!(compared(&[None, Some(0)], &[]), (0, true), "one is down");
    }

    #[test]
    fn a_single_coordinator_compares_its_clock_with_the_nodes() {
        assert_eq!(compared(&[], &[]), (0, false));
        assert_eq!(compared(&[], &[300, 200]), (200, true), "also after a month without power");
        assert_eq!(compared(&[], &[-HOUR, -HOUR]), (-HOUR, false));
        assert_eq!(compared(&[], &[HOUR, 0]), (0, true), "one node is wrong");
        assert!(!compared(&[], &[HOUR]).1, "either of the two could be wrong");
        assert_eq!(compare(1, &BTreeMap::new(), &[], false).pauses_expiry, None, "there are no nodes");
    }

    #[test]
    fn offsets_from_before_the_clock_was_set_do_not_count() {
        let mut clocks = Clocks::default();
        let (machine, now) = clocks.compared_at;
        clocks.record(ServerId::Coordinator(2), Some(-HOUR));
        clocks.forget_if_jumped(machine, now);
        assert_eq!(clocks.measured.len(), 1);
        clocks.forget_if_jumped(machine.minus_millis(HOUR.unsigned_abs()), now);
        assert!(clocks.measured.is_empty());
    }

    #[test]
    fn a_clock_that_was_set_is_noticed_before_it_is_compared() {
        let clocks = Clocks::default();
        let (machine, now) = clocks.compared_at;
        let later = now + Duration::from_secs(9);
        assert!(!clocks.has_jumped(machine.plus_millis(9_000), later));
        assert!(clocks.has_jumped(machine.plus_millis(3_609_000), later));
        assert!(clocks.has_jumped(machine.minus_millis(3_609_000), later));
    }
}
