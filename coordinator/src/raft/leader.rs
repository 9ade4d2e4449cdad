//! Leader tracking, follower progress and leadership transfer.

use super::{RaftGroup, types::TypeConfig};
use microtome_proto::{CoordinatorId, cluster::Coordinator};
use openraft::{
    BasicNode, Instant as _, RaftMetrics, alias::WatchReceiverOf, async_runtime::watch::WatchReceiver as _,
    metrics::RaftServerMetrics,
};
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

type ServerMetrics = WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>;

/// How long to wait for a leadership transfer.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// A follower counts as live if it has responded within this time.
const LIVENESS_TIMEOUT: Duration = Duration::from_secs(2);

/// Time without a leader after which a warning is logged.
const LEADERLESS_MAX: Duration = Duration::from_secs(5);

/// Logs each change of the leader, until raft ends.
pub(super) async fn log_changes(own: CoordinatorId, mut metrics: ServerMetrics) {
    let (mut last, mut leaderless_since, mut warned) = (None, Instant::now(), false);
    loop {
        let (now, term) = {
            let metrics = metrics.borrow_and_update();
            let led = metrics.current_leader.filter(|leader| *leader != own || metrics.state.is_leader());
            (led, metrics.vote.leader_id.term)
        };
        match (now, last) {
            (Some(leader), _) if now != last => {
                let silent_ms = leaderless_since.elapsed().as_millis();
                match last {
                    None => tracing::info!(leader, term, "coordinator {leader} leads"),
                    Some(before) => tracing::info!(
                        leader,
                        before,
                        term,
                        silent_ms,
                        "coordinator {leader} leads now; coordinator {before} led before, and stopped or was unreachable"
                    ),
                }
                last = now;
            }
            (None, _) if leaderless_since.elapsed() > LEADERLESS_MAX && !warned => {
                warned = true;
                tracing::warn!(
                    before = last,
                    "there is no leader: a majority of the coordinators cannot be reached, or their disks are too \
                     slow for election_timeout_ms"
                );
            }
            _ => {}
        }
        if let Ok(Err(_)) = timeout(LEADERLESS_MAX, metrics.changed()).await {
            return;
        }
        if now.is_some() {
            (leaderless_since, warned) = (Instant::now(), false);
        }
    }
}

/// The current leader, as seen by this coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Leader {
    /// This coordinator.
    Local,
    /// Another one, at this base URL.
    Other(CoordinatorId, String),
    /// No leader is known.
    Unknown,
}

impl RaftGroup {
    pub(crate) fn leader(&self) -> Leader {
        self.with_metrics(|metrics| self.leader_in(metrics))
    }

    /// The term in which this coordinator leads, if it does.
    pub(crate) fn leads_in_term(&self) -> Option<u64> {
        self.with_metrics(|metrics| (self.leader_in(metrics) == Leader::Local).then_some(metrics.current_term))
    }

    /// Waits until there is a leader other than `before`, or until `deadline`.
    pub(crate) async fn leader_after(&self, before: &Leader, deadline: Instant) -> Leader {
        let mut metrics = self.raft().metrics();
        loop {
            let leader = self.leader_in(&metrics.borrow_watched());
            let changed = leader != *before && leader != Leader::Unknown;
            if changed || !matches!(timeout_at(deadline, metrics.changed()).await, Ok(Ok(()))) {
                return leader;
            }
        }
    }

    /// Waits until the leader or the term changes, or raft stops.
    pub(crate) async fn changed(&self) {
        let mut metrics = self.raft().server_metrics();
        let _ = metrics.borrow_and_update();
        let _ = metrics.changed().await;
    }

    /// Raft's term, and the index of the last entry applied.
    pub(crate) fn position(&self) -> (u64, u64) {
        self.with_metrics(|metrics| (metrics.current_term, metrics.last_applied.map_or(0, |applied| applied.index)))
    }

    /// All coordinators, as this one knows them.
    pub(crate) fn coordinators(&self) -> Vec<Coordinator> {
        self.with_metrics(|metrics| {
            let nodes = metrics.membership_config.nodes();
            nodes.map(|(id, node)| self.coordinator(*id, node, metrics)).collect()
        })
    }

    /// The sets of voters of which each needs a majority. There are two while the coordinators are being changed.
    pub(crate) fn voter_sets(&self) -> Vec<std::collections::BTreeSet<CoordinatorId>> {
        self.with_metrics(|metrics| metrics.membership_config.membership().get_joint_config().clone())
    }

    /// Base URLs of all coordinators, the leader's first.
    pub(crate) fn urls(&self) -> Vec<String> {
        let mut all = self.coordinators();
        all.sort_by_key(|coordinator| !coordinator.leader);
        all.into_iter().map(|coordinator| coordinator.url).collect()
    }

    /// Transfers leadership if this coordinator is the leader.
    pub(super) async fn transfer_leadership(&self) {
        if let Some(successor) = self.with_metrics(|metrics| self.successor(metrics)) {
            tracing::info!(to = successor, "transferring leadership before stopping");
            let deadline = Instant::now() + TRANSFER_TIMEOUT;
            if self.raft().trigger().transfer_leader(successor).await.is_ok() {
                self.leader_after(&Leader::Local, deadline).await;
            }
        }
    }

    /// Whether a majority has confirmed within that time that this coordinator leads.
    pub(super) fn is_confirmed(&self, within: Duration) -> bool {
        self.with_metrics(|metrics| {
            let is_alone = metrics.membership_config.voter_ids().eq([self.id()]);
            is_alone || metrics.last_quorum_acked.as_ref().is_some_and(|acked| acked.elapsed() < within)
        })
    }

    fn with_metrics<T>(&self, with_metrics: impl FnOnce(&RaftMetrics<TypeConfig>) -> T) -> T {
        let metrics = self.raft().metrics();
        with_metrics(&metrics.borrow_watched())
    }

    fn leader_in(&self, metrics: &RaftMetrics<TypeConfig>) -> Leader {
        match metrics.current_leader {
            Some(leader) if leader == self.id() && metrics.state.is_leader() => Leader::Local,
            Some(leader) if leader != self.id() => {
                let node = metrics.membership_config.get_node(&leader);
                self.peers().url(leader, node).map_or(Leader::Unknown, |url| Leader::Other(leader, url))
            }
            _ => Leader::Unknown,
        }
    }

    fn coordinator(&self, id: CoordinatorId, node: &BasicNode, metrics: &RaftMetrics<TypeConfig>) -> Coordinator {
        let is_own = id == self.id();
        let last_ack = metrics.heartbeat.as_ref().and_then(|all| all.get(&id)).and_then(Option::as_ref);
        let matched = metrics.replication.as_ref().and_then(|all| all.get(&id)).and_then(Option::as_ref);
        let live = is_own || last_ack.is_some_and(|last_ack| last_ack.elapsed() < LIVENESS_TIMEOUT);
        // One that responds and has confirmed no entry may have lost them all.
        let lag = matched
            .map(|matched| matched.index)
            .or(live.then_some(0))
            .map(|matched| metrics.last_log_index.unwrap_or(0).saturating_sub(matched));
        Coordinator {
            id,
            url: self.peers().url(id, Some(node)).unwrap_or_default(),
            leader: metrics.current_leader == Some(id),
            live,
            lag: if is_own { Some(0) } else { lag },
            clock_offset_ms: None,
        }
    }

    /// On the leader, returns the most up-to-date voting follower.
    fn successor(&self, metrics: &RaftMetrics<TypeConfig>) -> Option<CoordinatorId> {
        if self.leader_in(metrics) != Leader::Local {
            return None;
        }
        let matched = metrics.replication.as_ref()?;
        let others = metrics.membership_config.voter_ids().filter(|id| *id != self.id());
        others.filter_map(|id| Some((matched.get(&id).copied()??, id))).max().map(|(_, id)| id)
    }
}
