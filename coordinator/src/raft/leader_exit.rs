//! Replaces a leader whose process has exited, without waiting for the election timeout.
//!
//! A follower promises the leader not to vote for a while after each heartbeat. If the leader's port refuses connections, it
//! takes that promise back. Each follower checks this itself and the election starts with a pre-vote, so one follower with a
//! wrong view cannot unseat a leader. A machine that is silent is still found by the timeout.

use super::{Leader, RaftGroup};
use openraft::{async_runtime::watch::WatchReceiver as _, raft::TransferLeaderRequest};
use std::{convert::Infallible, io::ErrorKind, time::Duration};
use tokio::{net::TcpStream, time::timeout};

/// A refusal takes one round trip. A pre-vote waits for the check, so it must be short.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(50);
/// Time between pre-votes while the leader refuses connections. A follower with a shorter log cannot win them.
const RETRY_DELAY: Duration = Duration::from_millis(50);

impl RaftGroup {
    /// Checks the leader when its heartbeat is overdue, or when a request could not be forwarded to it.
    pub(crate) async fn replace_exited_leaders(&self) -> Infallible {
        let heartbeat = Duration::from_millis(self.raft().config().heartbeat_interval);
        // Raft's timer sends heartbeats up to half an interval late.
        let overdue = heartbeat * 3 / 2 + CONNECT_TIMEOUT;
        loop {
            let silence = self.leader_silence().unwrap_or_default();
            let is_suspected =
                timeout(overdue.saturating_sub(silence).max(heartbeat / 2), self.leader_suspected.notified())
                    .await
                    .is_ok();
            if !is_suspected && self.leader_silence().is_none_or(|silence| silence < overdue) {
                continue;
            }
            // After this time without a new leader, the ordinary elections have taken over.
            while self.leader_silence().is_some_and(|silence| silence < self.contact_timeout)
                && self.release_exited_leader().await
                && self.raft().trigger().elect(true).await.is_ok()
            {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }

    /// Asks for a check of the leader.
    pub(crate) fn suspect_leader(&self) {
        self.leader_suspected.notify_one();
    }

    /// Ends this follower's promise if the leader's port refuses connections. Returns whether it did.
    pub(super) async fn release_exited_leader(&self) -> bool {
        // Read before the check, so that a newer leader keeps its promise.
        let vote = self.raft().metrics().borrow_watched().vote;
        let Leader::Other(leader, url) = self.leader() else { return false };
        if !self.is_participating() || !refuses_connections(&url).await {
            return false;
        }
        // openraft ends the lease of a leader that hands over. The successor named here is not this follower, so nothing else happens.
        self.raft().handle_transfer_leader(TransferLeaderRequest::new(vote, leader, None)).await.is_ok()
    }
}

async fn refuses_connections(url: &str) -> bool {
    let Ok(url) = reqwest::Url::parse(url) else { return false };
    let Some((host, port)) = url.host_str().zip(url.port_or_known_default()) else { return false };
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(format!("{host}:{port}"))).await;
    matches!(connected, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused)
}
