//! Forms the raft group, and keeps a coordinator that has lost its disk from voting.
//!
//! A coordinator that has never been a member first queries the others:
//! - If all respond and none is a member, it initialises the group with the configured membership, which is the same
//!   for all.
//! - If one is unreachable, it waits. That one may have the cluster state, and a majority of empty folders would create
//!   a second cluster.
//! - If a group exists, it waits to be contacted. But if the group already knows it, it has lost votes and acknowledged
//!   entries with its folder. At its known address it is refilled. Elsewhere it may be a second one with that id, and stops.
//!
//! Only a leader to which it has acknowledged entries can detect that. One elected after the loss lets it in.
//!
//! A coordinator that is refilled, also after its store was damaged, waits for a leader that has a majority without it. It
//! then [catches up](super::catch_up).

use super::{RaftGroup, types::LogId};
use crate::{CoordinatorError, core::storage::calls::CallReport};
use microtome_proto::{ClusterId, CoordinatorId};
use openraft::{
    BasicNode,
    async_runtime::watch::WatchReceiver as _,
    errors::{InitializeError, RaftError},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const POLL_INTERVAL: Duration = Duration::from_millis(150);
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(700);
/// Interval between warnings about missing coordinators.
const WARN_INTERVAL: Duration = Duration::from_secs(10);

/// Response of `GET /internal/v1/raft/standing?of=ID`. With `confirm=true`, only a leader that a majority confirms responds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RaftStatus {
    /// The responding coordinator.
    pub(crate) id: CoordinatorId,
    /// Its cluster, once it knows it.
    #[serde(default)]
    pub(crate) cluster: Option<ClusterId>,
    /// Whether it is in a group.
    pub(crate) is_member: bool,
    /// Whether the group has written any entry since initialisation.
    pub(crate) has_history: bool,
    /// Whether it is the leader and has committed an entry in its term.
    pub(crate) leads: bool,
    /// On a leader, whether the caller has acknowledged entries.
    #[serde(rename = "knows_asker")]
    pub(crate) knows_caller: bool,
    /// Its protocol version.
    pub(crate) protocol: u32,
    /// The lineage of its state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lineage: Option<String>,
    /// The last entry that it has applied.
    #[serde(default)]
    applied: Option<LogId>,
    /// Its own setting. A coordinator that is too old sends none of the fields from here on.
    #[serde(default)]
    pub(super) url: Option<String>,
    /// Where it calls the caller.
    #[serde(default)]
    caller_url: Option<String>,
    #[serde(default)]
    pub(super) calls: Option<CallReport>,
}

impl RaftGroup {
    /// Returns this coordinator's status with respect to `caller`.
    pub(crate) async fn status(&self, caller: CoordinatorId) -> RaftStatus {
        let is_member = self.raft().is_initialized().await.unwrap_or(false);
        let calls = self.call_report();
        let caller_url = self.other_coordinators().remove(&caller);
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        // Until it has committed an entry in its own term, a leader does not know which earlier entries are committed.
        // The caller may have acknowledged some of them.
        let applied_term = metrics.last_applied.as_ref().map(|applied| applied.leader_id.term);
        let matched = metrics.replication.as_ref().and_then(|all| all.get(&caller));
        RaftStatus {
            id: self.id(),
            cluster: self.peers().cluster(),
            is_member,
            has_history: self.folder.is_refilling() || metrics.last_log_index.is_some_and(|index| index > 0),
            leads: metrics.state.is_leader() && applied_term == Some(metrics.current_term),
            knows_caller: matched.is_some_and(Option::is_some),
            protocol: self.peers().protocol,
            lineage: self.lineage().flatten(),
            applied: metrics.last_applied,
            url: Some(self.peers().own_url()),
            caller_url,
            calls: Some(calls),
        }
    }

    /// Joins or initialises the group. Returns once this coordinator participates.
    pub(crate) async fn bootstrap(&self) -> Result<(), CoordinatorError> {
        let stopped = |error: String| CoordinatorError::Stopped(error);
        if self.folder.is_refilling() {
            self.wait_for_confirmed_leader().await;
            return Ok(());
        }
        if self.raft().is_initialized().await.map_err(|error| stopped(error.to_string()))? {
            for status in self.fetch_statuses(false).await.values().filter(|status| self.shares_history(status)) {
                self.note_committed(status.applied);
            }
            self.start_participating();
            return Ok(());
        }
        let members = self.peers().configured().clone();
        let mut warned_at = tokio::time::Instant::now();
        loop {
            let statuses = self.fetch_statuses(false).await;
            match decide(self.id(), members.len(), &statuses) {
                BootstrapAction::Initialise => break,
                BootstrapAction::Follow => {
                    if let Some(leader) = statuses.values().find(|status| status.leads) {
                        self.adopt_history(leader);
                    }
                    self.start_participating();
                    return Ok(());
                }
                BootstrapAction::Lost => return self.refill_lost_folder(&statuses).await,
                BootstrapAction::Wait => {
                    if warned_at.elapsed() > WARN_INTERVAL {
                        warned_at = tokio::time::Instant::now();
                        let missing: Vec<_> = members.keys().filter(|id| !statuses.contains_key(id)).collect();
                        tracing::warn!(
                            ?missing,
                            "this data folder is empty, and the missing coordinators may have the cluster state: \
                             waiting for them. A new cluster is created once all listed coordinators are running; \
                             remove any that do not exist from 'coordinators'"
                        );
                    }
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            }
        }
        self.start_participating();
        let nodes: BTreeMap<_, _> = members.into_iter().map(|(id, url)| (id, BasicNode { addr: url })).collect();
        match self.raft().initialize(nodes).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(stopped(error.to_string())),
        }
    }

    async fn refill_lost_folder(&self, statuses: &BTreeMap<CoordinatorId, RaftStatus>) -> Result<(), CoordinatorError> {
        let own_url = Some(self.peers().own_url());
        if !statuses.values().any(|status| status.leads && status.caller_url == own_url) {
            return Err(CoordinatorError::LostFolder(self.id()));
        }
        tracing::warn!("the data folder is empty, and the other coordinators will refill it");
        let folder = Arc::clone(&self.folder);
        let marked = tokio::task::spawn_blocking(move || folder.mark_refilling()).await;
        marked.map_err(|error| CoordinatorError::Stopped(error.to_string()))??;
        self.wait_for_confirmed_leader().await;
        Ok(())
    }

    async fn wait_for_confirmed_leader(&self) {
        let mut warned_at = tokio::time::Instant::now();
        loop {
            let mut statuses = self.fetch_statuses(true).await.into_values();
            if let Some(leader) =
                statuses.find(|status| status.leads && status.applied.is_some() && self.shares_history(status))
            {
                self.adopt_history(&leader);
                return self.start_participating();
            }
            if warned_at.elapsed() > WARN_INTERVAL {
                warned_at = tokio::time::Instant::now();
                tracing::warn!(
                    "waiting to be refilled: the other coordinators need a majority without this one. If they are \
                     lost, see 'microtome help cluster restore'"
                );
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether the other has the same cluster and lineage, as far as this coordinator knows its own.
    pub(super) fn shares_history(&self, other: &RaftStatus) -> bool {
        self.peers().cluster().is_none_or(|own| Some(own) == other.cluster)
            && self.lineage().is_none_or(|own| own == other.lineage)
    }

    /// A candidate with an abandoned or older state must not win this coordinator's vote.
    fn adopt_history(&self, leader: &RaftStatus) {
        self.note_committed(leader.applied);
        if let Some(cluster) = &leader.cluster {
            self.peers().set_cluster(cluster);
            self.peers().set_lineage(leader.lineage.clone());
        }
    }

    /// Asks the coordinators that the folder, the configuration or the log names.
    pub(crate) async fn fetch_statuses(&self, confirm: bool) -> BTreeMap<CoordinatorId, RaftStatus> {
        let mut members = self.folder.peers();
        members.extend(self.peers().configured().clone());
        members.extend(self.other_coordinators());
        let others = members.iter().filter(|(id, _)| **id != self.id());
        let requests = others.map(|(id, url)| async move {
            let url = format!("{url}/internal/v1/raft/standing?of={}&confirm={confirm}", self.id());
            let request = self.peers().request(reqwest::Method::GET, &url, *id).timeout(RESPONSE_TIMEOUT);
            let status: RaftStatus = request.send().await.ok()?.error_for_status().ok()?.json().await.ok()?;
            if status.id != *id {
                tracing::warn!(%url, expected = id, found = status.id, "a different coordinator is running at this URL");
                return None;
            }
            Some((*id, status))
        });
        futures_util::future::join_all(requests).await.into_iter().flatten().collect()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BootstrapAction {
    Initialise,
    Follow,
    Wait,
    Lost,
}

/// Decides what a coordinator that has never been a member does, given the others' statuses.
fn decide(own: CoordinatorId, members: usize, statuses: &BTreeMap<CoordinatorId, RaftStatus>) -> BootstrapAction {
    debug_assert!(!statuses.contains_key(&own));
    if let Some(leader) = statuses.values().find(|status| status.leads) {
        return if leader.knows_caller { BootstrapAction::Lost } else { BootstrapAction::Follow };
    }
    // A group with a history has had a leader; only a leader knows whether this one belongs to that history.
    if statuses.values().any(|status| status.has_history) {
        return BootstrapAction::Wait;
    }
    if statuses.values().any(|status| status.is_member) {
        return BootstrapAction::Follow;
    }
    if statuses.len() + 1 == members { BootstrapAction::Initialise } else { BootstrapAction::Wait }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        raft::{
            RaftSettings,
            network::Peers,
            open,
            types::{TypeConfig, Vote},
        },
        store::folder::DataFolder,
    };
    use axum::{Json, Router, http::StatusCode, routing::post};
    use microtome_proto::protocol::PROTOCOL;
    use openraft::{
        RaftMetrics,
        raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse},
    };
    use std::sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    };

    /// Generous enough for a busy machine.
    const TIMEOUT: Duration = Duration::from_secs(240);

    /// Starts a mock coordinator that grants every vote and accepts entries while `agrees` is set. Returns its URL.
    async fn voter(agrees: &Arc<AtomicBool>) -> String {
        let agrees = Arc::clone(agrees);
        let vote = |Json(request): Json<VoteRequest<TypeConfig>>| async move {
            Json(VoteResponse::<TypeConfig>::new(request.vote, request.last_log_id, true))
        };
        let append = move || async move {
            let taken = Json(AppendEntriesResponse::<TypeConfig>::Success);
            if agrees.load(Ordering::Acquire) { Ok(taken) } else { Err(StatusCode::SERVICE_UNAVAILABLE) }
        };
        let router = Router::new()
            .route("/internal/v1/raft/vote", post(vote))
            .route("/internal/v1/raft/pre-vote", post(vote))
            .route("/internal/v1/raft/append", post(append));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        url
    }

    async fn until(group: &RaftGroup, condition: impl Fn(&RaftMetrics<TypeConfig>) -> bool + Send) {
        group.raft().wait(Some(TIMEOUT)).metrics(condition, "in time").await.unwrap();
    }

    /// Regression test: a new leader did not know that the caller had acknowledged entries, and admitted it with a lost
    /// folder.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_leader_reports_leadership_only_after_a_commit_in_its_term() {
        let agrees = Arc::new(AtomicBool::new(false));
        let members = BTreeMap::from([(1, "http://127.0.0.1:1".to_owned()), (2, voter(&agrees).await)]);
        let root = tempfile::tempdir().unwrap();
        let (folder, _lock) = DataFolder::open(root.path(), 1, "lab").unwrap();
        let peers = Peers::new(1, members.clone(), None, PROTOCOL, Default::default(), Default::default()).unwrap();
        let group = open(Arc::new(folder), Arc::new(peers), RaftSettings::default()).await.unwrap();
        let nodes: BTreeMap<_, _> = members.into_iter().map(|(id, url)| (id, BasicNode { addr: url })).collect();
        group.start_participating();
        group.raft().initialize(nodes).await.unwrap();
        until(&group, |metrics| metrics.state.is_leader()).await;
        assert!(!group.status(2).await.leads);
        agrees.store(true, Ordering::Release);
        until(&group, |metrics| metrics.last_applied.is_some_and(|applied| applied.leader_id.term > 0)).await;
        let status = group.status(2).await;
        assert!(status.leads && status.knows_caller);

        // Another leader takes over and fails. After re-election, all applied entries are from an earlier term.
        agrees.store(false, Ordering::Release);
        let term = group.position().0 + 1;
        let (vote, prev_log_id, entries, leader_commit) = (Vote::new_committed(term, 2), None, Vec::new(), None);
        group.append(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit }).await.unwrap();
        until(&group, |metrics| metrics.state.is_leader() && metrics.current_term > term).await;
        let status = group.status(2).await;
        assert!(!status.leads && !status.knows_caller);
        group.stop().await;
    }

    fn status(id: u64, is_member: bool, has_history: bool, leads: bool, knows_caller: bool) -> (u64, RaftStatus) {
        (
            id,
            RaftStatus {
                id,
                cluster: None,
                is_member,
                has_history,
                leads,
                knows_caller,
                protocol: PROTOCOL,
                lineage: None,
                applied: None,
                url: None,
                caller_url: None,
                calls: None,
            },
        )
    }

    #[test]
    fn a_group_is_initialised_once_and_a_lost_folder_is_recognised() {
        let decide = |statuses: &[(u64, RaftStatus)]| decide(1, 3, &statuses.iter().cloned().collect());
        assert_eq!(decide(&[]), BootstrapAction::Wait);
        let empty = |id| status(id, false, false, false, false);
        assert_eq!(decide(&[empty(2)]), BootstrapAction::Wait, "the third may have the state");
        assert_eq!(decide(&[empty(2), empty(3)]), BootstrapAction::Initialise);
        assert_eq!(decide(&[status(2, true, false, false, false)]), BootstrapAction::Follow);
        assert_eq!(decide(&[status(2, true, true, true, false)]), BootstrapAction::Follow);
        assert_eq!(decide(&[status(2, true, true, false, false)]), BootstrapAction::Wait);
        assert_eq!(decide(&[status(2, true, true, true, true)]), BootstrapAction::Lost);
        let both = [status(2, true, true, false, false), status(3, true, true, true, true)];
        assert_eq!(decide(&both), BootstrapAction::Lost);
    }

    #[test]
    fn a_single_coordinator_initialises_immediately() {
        assert_eq!(decide(1, 1, &BTreeMap::new()), BootstrapAction::Initialise);
    }
}
