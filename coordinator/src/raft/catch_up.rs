//! Keeps a coordinator that has lost entries from undoing them.
//!
//! Raft assumes that a disk keeps what it has acknowledged. A folder that was rolled back or is being refilled has not, so
//! its vote could elect a leader without those entries. Each coordinator therefore notes the newest entry that it has
//! heard to be committed: from the others at its start, and from the leader afterwards. It supports no candidate without
//! that entry, itself included, and no leader from before it. With sound disks those could not win anyway.
//!
//! If nobody who has the entries can be reached, a majority can still go on without them. A coordinator that returns with
//! them stops, because raft never takes back what was applied.

use super::{
    RaftGroup, RaftUnavailable,
    types::{LogId, TypeConfig},
};
use crate::CoordinatorError;
use openraft::{async_runtime::watch::WatchReceiver as _, raft::AppendEntriesRequest};

#[derive(Default)]
pub(super) struct CatchUp {
    /// The newest entry that is known to be committed.
    committed: Option<LogId>,
    is_behind: bool,
    /// The index of an applied entry in whose place the leader has another.
    diverged_at: Option<u64>,
}

impl RaftGroup {
    pub(super) fn note_committed(&self, committed: Option<LogId>) {
        let mut catch_up = self.catch_up.lock();
        catch_up.committed = catch_up.committed.max(committed);
    }

    /// Whether the log was found to lack committed entries, and has not got them since.
    pub(crate) fn is_behind(&self) -> bool {
        self.catch_up.lock().is_behind
    }

    /// Lets this coordinator stand for election unless it is behind.
    pub(super) fn update_candidacy(&self) {
        let mut catch_up = self.catch_up.lock();
        catch_up.is_behind = self.raft_log.last().unwrap_or_default() < catch_up.committed;
        self.raft().runtime_config().elect(!catch_up.is_behind);
    }

    pub(super) fn check_candidate_log(&self, last: Option<LogId>) -> Result<(), RaftUnavailable> {
        if last < self.catch_up.lock().committed { Err(RaftUnavailable::Behind) } else { Ok(()) }
    }

    /// Fails if raft would accept the message, although its sender lacks committed entries.
    pub(super) fn check_leader(&self, message: &AppendEntriesRequest<TypeConfig>) -> Result<(), RaftUnavailable> {
        let applied = self.raft().metrics().borrow_watched().last_applied;
        if Some(message.vote) < self.raft_log.vote() {
            // Raft's own refusal tells the sender of the newer term.
            return Ok(());
        }
        let mut sent = message.prev_log_id.into_iter().chain(message.entries.iter().map(|entry| entry.log_id));
        let mut catch_up = self.catch_up.lock();
        if let Some(other) = applied.and_then(|applied| sent.find(|sent| contradicts(*sent, applied))) {
            catch_up.diverged_at = Some(other.index);
        }
        if catch_up.diverged_at.is_some()
            || catch_up.committed.is_some_and(|committed| message.vote.leader_id < committed.leader_id)
        {
            return Err(RaftUnavailable::Behind);
        }
        catch_up.committed = catch_up.committed.max(message.leader_commit);
        Ok(())
    }

    pub(super) fn check_history(&self) -> Result<(), CoordinatorError> {
        self.catch_up.lock().diverged_at.map_or(Ok(()), |index| Err(CoordinatorError::Diverged(index)))
    }
}

/// Whether a log with `sent` cannot also have `applied`. Within one log, ids grow with their indexes.
fn contradicts(sent: LogId, applied: LogId) -> bool {
    sent.index.cmp(&applied.index) != sent.cmp(&applied)
}
