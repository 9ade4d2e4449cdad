//! Lets a follower answer heartbeats while its disk is busy.
//!
//! openraft answers any message only when all earlier entries are durable. If that takes longer than a heartbeat may, the
//! leader cannot confirm that it leads, and refuses reads. But a heartbeat asks nothing about those entries.

use super::{
    RaftGroup,
    types::{LogId, TypeConfig, Vote},
};
use openraft::{
    errors::RaftError,
    raft::{AppendEntriesRequest, AppendEntriesResponse},
};
use std::{pin::pin, time::Duration};

/// Raft's own answer is awaited for this long.
const PATIENCE: Duration = Duration::from_millis(20);

/// The newest entry that this follower has reported as durable, and the leader that it has told so.
#[derive(Debug, Clone, Copy)]
pub(super) struct Confirmed {
    leader: Vote,
    last: Option<LogId>,
}

impl Confirmed {
    fn covers(self, other: Self) -> bool {
        self.leader == other.leader && self.last >= other.last
    }
}

impl RaftGroup {
    /// Passes a message to raft. Returns its answer, or earlier the one that it will give.
    pub(super) async fn answer_append(
        &self,
        message: AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RaftError<TypeConfig>> {
        let last = message.entries.last().map(|entry| entry.log_id).or(message.prev_log_id);
        let asked = Confirmed { leader: message.vote, last };
        let is_confirmed = || self.confirmed.lock().is_some_and(|confirmed| confirmed.covers(asked));
        let may_answer_early = message.entries.is_empty() && is_confirmed();
        let mut answer = pin!(self.raft().append_entries(message));
        if may_answer_early {
            if let Ok(answer) = tokio::time::timeout(PATIENCE, &mut answer).await {
                return answer;
            }
            // Raft takes its messages in order, so it has renewed its promise to this leader before it gets here.
            if self.raft().with_raft_state(move |state| *state.vote_ref() == asked.leader).await? {
                return Ok(AppendEntriesResponse::Success);
            }
        }
        let answer = answer.await?;
        if matches!(answer, AppendEntriesResponse::Success) && !is_confirmed() {
            *self.confirmed.lock() = Some(asked);
        }
        Ok(answer)
    }
}
