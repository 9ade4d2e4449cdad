//! Online membership changes.
//!
//! A new coordinator catches up as a learner before it becomes a voter, so an empty coordinator never votes. A
//! request only begins a change and waits for its end. Whoever leads [finishes it](RaftGroup::finish_change), so neither
//! an interrupted command nor a failed leader leaves it half done.
//!
//! A coordinator is removed only while a majority of the others responds. Otherwise the change would stay half done.

use super::{RaftGroup, bootstrap::RaftStatus, types::TypeConfig};
use microtome_outgoing_http::{diagnose, names};
use microtome_proto::{
    Code, CoordinatorId, Problem, cluster::Coordinator, internal::calls::CallFailure, limits::COORDINATORS_MAX,
    protocol,
};
use openraft::{
    BasicNode, ChangeMembers, RaftMetrics,
    async_runtime::watch::WatchReceiver as _,
    errors::{ChangeMembershipError, ClientWriteError, RaftError},
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::timeout;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(11);
/// Timeout for a learner to catch up, and for a membership change to commit. Clients wait longer, and so hear the reason.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a round of the leader waits for a learner.
const CATCH_UP_WAIT: Duration = Duration::from_secs(2);

/// A member as the leader knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RaftMember {
    pub(super) coordinator: Coordinator,
    is_voter: bool,
}

/// The remaining steps for adding a coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum JoinStep {
    Nothing,
    Vote,
    LearnAndVote,
}

/// The step needed to remove a coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeaveStep {
    Nothing,
    /// It stopped while catching up and never became a voter.
    Learner,
    Voter,
}

impl RaftGroup {
    /// Begins to add a coordinator that is running at `url` with an empty data folder. Returns whether it did.
    ///
    /// # Errors
    /// `conflict` if the id or URL is taken, or if the server is not an empty coordinator with that id.
    pub(crate) async fn add(&self, id: CoordinatorId, url: &str, dry_run: bool) -> Result<bool, Problem> {
        self.wait_for_one_set_of_voters().await?;
        if join(&self.members(), id, url)? != JoinStep::LearnAndVote {
            return Ok(false);
        }
        self.check_candidate(id, url).await?;
        if dry_run {
            return Ok(false);
        }
        let learning = self.raft().add_learner(id, BasicNode { addr: url.to_owned() }, false);
        check_change(timeout(CHANGE_TIMEOUT, learning).await)?;
        Ok(true)
    }

    /// Waits until a coordinator that was added has a vote.
    ///
    /// # Errors
    /// `not_ready` if it has not caught up yet. The request can be retried.
    pub(crate) async fn wait_until_voter(&self, id: CoordinatorId) -> Result<(), Problem> {
        let votes = |metrics: &RaftMetrics<TypeConfig>| {
            has_one_set_of_voters(metrics) && metrics.membership_config.voter_ids().any(|voter| voter == id)
        };
        let waited = self.raft().wait(Some(CHANGE_TIMEOUT)).metrics(votes, "a learner has become a voter").await;
        waited.map(drop).map_err(|_| catching_up(id))
    }

    /// Waits until the voters that a change has left are the only ones.
    pub(crate) async fn wait_for_one_set_of_voters(&self) -> Result<(), Problem> {
        let wait = self.raft().wait(Some(CHANGE_TIMEOUT));
        wait.metrics(has_one_set_of_voters, "the voters have changed").await.map(drop).map_err(|_| in_progress())
    }

    /// Takes the next step of a change that has begun. Only the leader can.
    ///
    /// # Errors
    /// Says what the change waits for.
    pub(crate) async fn finish_change(&self) -> Result<(), Problem> {
        let metrics = self.raft().metrics().borrow_watched().clone();
        let members = &metrics.membership_config;
        if members.log_id() != metrics.committed_membership_config.log_id() {
            return Ok(());
        }
        if members.get_joint_config().len() > 1 {
            // A change of nothing leaves the newer set of voters.
            return self.add_voters(BTreeSet::new()).await;
        }
        let mut outcome = Ok(());
        for id in members.membership().learner_ids() {
            if self.has_caught_up(id).await {
                self.add_voters(BTreeSet::from([id])).await?;
                tracing::info!(coordinator = id, "a coordinator has joined");
            } else {
                outcome = Err(catching_up(id));
            }
        }
        outcome
    }

    async fn add_voters(&self, ids: BTreeSet<CoordinatorId>) -> Result<(), Problem> {
        let change = self.raft().change_membership(ChangeMembers::AddVoterIds(ids), false);
        check_change(timeout(CHANGE_TIMEOUT, change).await)
    }

    /// Whether a learner responds, and soon has the entire current log.
    ///
    /// openraft's own wait tolerates a lag as long as the retained log, so in a young group it does not wait at all.
    /// Promoting a learner that accepts no entries would stall a group of one.
    async fn has_caught_up(&self, id: CoordinatorId) -> bool {
        let all = self.raft().metrics().borrow_watched().last_log_index;
        let has_all = |metrics: &RaftMetrics<TypeConfig>| {
            let matched = metrics.replication.as_ref().and_then(|matched| matched.get(&id)).and_then(Option::as_ref);
            matched.map(|matched| matched.index) >= all
        };
        let waited = self.raft().wait(Some(CATCH_UP_WAIT)).metrics(has_all, "a learner has all of the log").await;
        let Some(learner) = self.coordinators().into_iter().find(|coordinator| coordinator.id == id) else {
            return false;
        };
        waited.is_ok() && self.fetch_status(id, &learner.url).await.is_ok()
    }

    /// Begins to remove a coordinator permanently. Returns whether it did.
    ///
    /// # Errors
    /// - `conflict` if the others would have no quorum.
    /// - `no_leader` if it is this coordinator, which first transfers leadership. The request can be retried.
    pub(crate) async fn remove(&self, id: CoordinatorId, dry_run: bool) -> Result<bool, Problem> {
        self.wait_for_one_set_of_voters().await?;
        let mut members = self.members();
        self.probe_members(&mut members).await;
        let leave = leave(&members, id)?;
        if leave == LeaveStep::Nothing || dry_run {
            return Ok(false);
        }
        if id == self.id() {
            self.transfer_leadership().await;
            return Err(Problem::new(
                Code::NoLeader,
                format!("coordinator {id} is the leader and is transferring leadership first"),
            ));
        }
        let leaving = BTreeSet::from([id]);
        let change = match leave {
            LeaveStep::Learner => ChangeMembers::RemoveNodes(leaving),
            _ => ChangeMembers::RemoveVoters(leaving),
        };
        let changed = check_change(timeout(CHANGE_TIMEOUT, self.raft().change_membership(change, false)).await);
        // The second step fails if the leader's round has taken it first.
        if !self.is_leaving(id) {
            changed?;
        }
        tracing::info!(coordinator = id, "a coordinator was removed");
        Ok(true)
    }

    /// Whether a coordinator is gone, or only among the older set of voters.
    fn is_leaving(&self, id: CoordinatorId) -> bool {
        let members = self.raft().metrics().borrow_watched().membership_config.clone();
        match &members.get_joint_config()[..] {
            [older, newer] => older.contains(&id) && !newer.contains(&id),
            _ => members.get_node(&id).is_none(),
        }
    }

    pub(super) fn members(&self) -> Vec<RaftMember> {
        let voters: BTreeSet<_> = self.raft().metrics().borrow_watched().membership_config.voter_ids().collect();
        let coordinators = self.coordinators().into_iter();
        coordinators.map(|coordinator| RaftMember { is_voter: voters.contains(&coordinator.id), coordinator }).collect()
    }

    /// Probes all other members. Without a quorum among the remaining ones, a membership change would be stuck halfway.
    async fn probe_members(&self, members: &mut [RaftMember]) {
        let probes = members.iter().map(|RaftMember { coordinator, .. }| async move {
            coordinator.id == self.id() || self.fetch_status(coordinator.id, &coordinator.url).await.is_ok()
        });
        let live = futures_util::future::join_all(probes).await;
        for (member, live) in members.iter_mut().zip(live) {
            member.coordinator.live = live;
        }
    }

    pub(super) async fn fetch_status(&self, id: CoordinatorId, url: &str) -> reqwest::Result<RaftStatus> {
        let address = format!("{url}/internal/v1/raft/standing?of={}", self.id());
        let request = self.peers().request(reqwest::Method::GET, &address, id).timeout(RESPONSE_TIMEOUT);
        request.send().await?.error_for_status()?.json().await
    }

    /// Checks that an empty coordinator with this id is running at `url`.
    async fn check_candidate(&self, id: CoordinatorId, url: &str) -> Result<(), Problem> {
        // The call itself would not wait for a slow name server.
        if let Some(name) = reqwest::Url::parse(url).ok().as_ref().and_then(reqwest::Url::domain) {
            let _ = timeout(LOOKUP_TIMEOUT, names::resolve(name)).await;
        }
        let status = self.fetch_status(id, url).await.map_err(|error| {
            let failure = match error.status() {
                Some(status) => CallFailure::WrongAnswer(format!("it answers with {status}")),
                None => diagnose(&error),
            };
            Problem::new(Code::Conflict, self.describe_failure(url, &failure))
        })?;
        if status.id != id {
            Err(Problem::new(Code::Conflict, format!("coordinator {} is running at {url}, not {id}", status.id)))
        } else if let Some(detail) = protocol::refusal(&format!("coordinator {id}"), status.protocol, self.protocol()) {
            Err(Problem::new(Code::VersionGap, detail))
        } else if status.protocol < self.protocol() {
            Err(Problem::new(
                Code::VersionGap,
                format!("coordinator {id} speaks protocol {}, the cluster uses {}", status.protocol, self.protocol()),
            ))
        } else if status.is_member {
            Err(Problem::new(
                Code::Conflict,
                format!(
                    "coordinator {id} at {url} has the state of a cluster: move its data folder to a safe place, and start it on \
                     a new one"
                ),
            ))
        } else {
            Ok(())
        }
    }
}

fn has_one_set_of_voters(metrics: &RaftMetrics<TypeConfig>) -> bool {
    metrics.membership_config.get_joint_config().len() == 1
        && metrics.committed_membership_config.get_joint_config().len() == 1
}

fn catching_up(id: CoordinatorId) -> Problem {
    let detail = format!(
        "coordinator {id} is still catching up and cannot vote yet. It joins by itself once it has. If it does not run, \
         start it, or run 'microtome coordinators rm {id}'"
    );
    Problem::new(Code::NotReady, detail)
}

fn in_progress() -> Problem {
    Problem::new(Code::NotReady, "a change of the coordinators is still in progress: retry")
}

fn join(members: &[RaftMember], id: CoordinatorId, url: &str) -> Result<JoinStep, Problem> {
    let conflict = |detail: String| Err(Problem::new(Code::Conflict, detail));
    if let Some(other) = members.iter().find(|member| member.coordinator.id != id && member.coordinator.url == url) {
        return conflict(format!("coordinator {} is already running at {url}", other.coordinator.id));
    }
    match members.iter().find(|member| member.coordinator.id == id) {
        Some(member) if member.coordinator.url != url => conflict(format!(
            "coordinator {id} is at {}: choose an id that has never been used. To move that one, change its own 'url'",
            member.coordinator.url
        )),
        Some(member) => Ok(if member.is_voter { JoinStep::Nothing } else { JoinStep::Vote }),
        None if members.len() >= COORDINATORS_MAX => {
            conflict(format!("at most {COORDINATORS_MAX} coordinators are allowed: more would only slow down writes"))
        }
        None => Ok(JoinStep::LearnAndVote),
    }
}

/// Plans a removal. The remaining voters must have a quorum.
fn leave(members: &[RaftMember], id: CoordinatorId) -> Result<LeaveStep, Problem> {
    let Some(leaving) = members.iter().find(|member| member.coordinator.id == id) else {
        return Ok(LeaveStep::Nothing);
    };
    let others = || members.iter().filter(|member| member.is_voter && member.coordinator.id != id);
    let (all, live) = (others().count(), others().filter(|member| member.coordinator.live).count());
    if live > all / 2 {
        return Ok(if leaving.is_voter { LeaveStep::Voter } else { LeaveStep::Learner });
    }
    let detail = match all {
        0 => format!("coordinator {id} is the only one: add another before you remove it"),
        _ => format!(
            "without coordinator {id} only {live} of {all} are reachable, fewer than a majority: bring them back first"
        ),
    };
    Err(Problem::new(Code::Conflict, detail))
}

type WriteResult<T> = Result<Result<T, RaftError<TypeConfig, WriteError>>, tokio::time::error::Elapsed>;
type WriteError = ClientWriteError<TypeConfig>;

fn check_change<T>(written: WriteResult<T>) -> Result<(), Problem> {
    let failure = match written {
        Ok(Ok(_)) => return Ok(()),
        Ok(Err(error)) => error,
        Err(_) => return Err(in_progress()),
    };
    Err(match failure {
        RaftError::APIError(ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_))) => {
            Problem::new(Code::NotReady, "another membership change is in progress: retry")
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
            Problem::new(Code::Conflict, error.to_string())
        }
        RaftError::APIError(_) => Problem::new(Code::NoLeader, "this coordinator is no longer the leader"),
        RaftError::Fatal(fatal) => Problem::new(Code::NotReady, format!("this coordinator has stopped: {fatal}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: CoordinatorId, live: bool, is_voter: bool) -> RaftMember {
        let coordinator =
            Coordinator { id, url: format!("http://c{id}"), leader: id == 1, live, lag: None, clock_offset_ms: None };
        RaftMember { coordinator, is_voter }
    }

    #[test]
    fn joining_needs_a_unique_id_and_url_and_can_be_resumed() {
        let members = [member(1, true, true), member(2, true, true), member(3, true, false)];
        assert_eq!(join(&members, 4, "http://c4"), Ok(JoinStep::LearnAndVote));
        assert_eq!(join(&members, 3, "http://c3"), Ok(JoinStep::Vote));
        assert_eq!(join(&members, 2, "http://c2"), Ok(JoinStep::Nothing));
        for (id, url) in [(2, "http://other"), (4, "http://c2")] {
            assert_eq!(join(&members, id, url).unwrap_err().code, Code::Conflict, "{id} {url}");
        }
        let many: Vec<_> = (1..=COORDINATORS_MAX as u64).map(|id| member(id, true, true)).collect();
        assert!(join(&many, 99, "http://c99").is_err());
    }

    #[test]
    fn removal_requires_a_remaining_quorum() {
        let members = |live: &[bool]| -> Vec<_> { (1..).zip(live).map(|(id, &live)| member(id, live, true)).collect() };
        assert_eq!(leave(&members(&[true, true, true]), 3), Ok(LeaveStep::Voter));
        assert_eq!(leave(&members(&[true, true, false]), 3), Ok(LeaveStep::Voter), "the one that is dead");
        assert_eq!(leave(&members(&[true, true, true]), 9), Ok(LeaveStep::Nothing));
        assert_eq!(leave(&members(&[true, true]), 2), Ok(LeaveStep::Voter));
        assert_eq!(leave(&[member(1, true, true), member(2, false, false)], 2), Ok(LeaveStep::Learner));
        for (live, id) in [(&[true][..], 1), (&[true, true, false], 2), (&[true, false], 1)] {
            assert_eq!(leave(&members(live), id).unwrap_err().code, Code::Conflict, "{live:?} {id}");
        }
    }
}
