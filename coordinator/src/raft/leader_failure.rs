//! Replaces a leader that has failed, without waiting for raft's own timeout of about two seconds.
//!
//! A follower promises the leader not to vote for a while after each heartbeat. It takes that promise back if the leader's
//! port refuses connections, or if the leader has been [silent](super::silence_detector) for unusually long. Each follower
//! checks this itself and the election starts with a pre-vote, so one follower with a wrong view cannot unseat a leader.

use super::{
    Leader, RaftGroup,
    silence_detector::{SILENT_TICKS_MIN, TICK},
};
use microtome_outgoing_http::{Outage, names};
use microtome_proto::CoordinatorId;
use openraft::{async_runtime::watch::WatchReceiver as _, raft::TransferLeaderRequest};
use std::{convert::Infallible, io::ErrorKind, time::Duration};
use tokio::{
    net::TcpStream,
    time::{sleep, timeout},
};

/// How long a leader may rely on its followers' promises. Well below the silence after which they take them back.
pub(super) const LEASE: Duration = TICK.saturating_mul(SILENT_TICKS_MIN - 3);
/// A refusal takes one round trip. A pre-vote waits for the check, so it must be short.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(50);
/// Time between pre-votes while the leader has failed. A follower with a shorter log cannot win them.
const RETRY_DELAY: Duration = Duration::from_millis(50);

impl RaftGroup {
    /// Sends or counts heartbeats. Raft's own are less frequent, because their interval is also their timeout.
    pub(crate) async fn exchange_heartbeats(&self) -> Infallible {
        if !self.settings.is_adaptive {
            return std::future::pending().await;
        }
        loop {
            sleep(TICK).await;
            if self.leads_in_term().is_some() {
                // This fails only if raft has stopped, which is reported elsewhere.
                let _ = self.raft().trigger().heartbeat().await;
            }
            self.silence.lock().tick();
            if self.is_leader_silent() {
                self.suspect_leader();
            }
        }
    }

    /// Checks the leader when its heartbeat is overdue, or when a request could not be forwarded to it.
    pub(crate) async fn replace_failed_leaders(&self) -> Infallible {
        let heartbeat =
            if self.settings.is_adaptive { TICK } else { Duration::from_millis(self.settings.heartbeat_ms) };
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
            while self.leader_silence().is_some_and(|silence| silence < self.contact_timeout())
                && self.release_failed_leader().await
                && !self.is_behind()
                && self.raft().trigger().elect(true).await.is_ok()
            {
                sleep(RETRY_DELAY).await;
            }
        }
    }

    fn is_leader_silent(&self) -> bool {
        self.settings.has_short_timeout() && self.silence.lock().has_leader_failed()
    }

    /// Asks for a check of the leader.
    pub(crate) fn suspect_leader(&self) {
        self.leader_suspected.notify_one();
    }

    /// Ends this follower's promise if the leader has failed. Returns whether it did.
    pub(super) async fn release_failed_leader(&self) -> bool {
        // Read before the check, so that a newer leader keeps its promise.
        let vote = self.raft().metrics().borrow_watched().vote;
        let Leader::Other(leader, url) = self.leader() else { return false };
        if !self.is_participating() || !(self.is_leader_silent() || self.has_port_closed(leader, &url).await) {
            return false;
        }
        // openraft ends the lease of a leader that hands over. The successor named here is not this follower, so nothing else happens.
        self.raft().handle_transfer_leader(TransferLeaderRequest::new(vote, leader, None)).await.is_ok()
    }

    /// If calls failed already while its heartbeats still came, a refusal is from a firewall, and the leader may well run.
    async fn has_port_closed(&self, leader: CoordinatorId, url: &str) -> bool {
        let failing_for = self.peer_calls.lock().outages.get(&leader).map(Outage::duration).unwrap_or_default();
        let is_firewall = self.leader_silence().is_some_and(|silence| failing_for > silence + LEASE);
        !is_firewall && refuses_connections(url).await
    }
}

async fn refuses_connections(url: &str) -> bool {
    let Ok(url) = reqwest::Url::parse(url) else { return false };
    let Some(port) = url.port_or_known_default() else { return false };
    let mut addresses = match url.domain() {
        Some(name) => names::last_addresses(name),
        None => url.socket_addrs(|| None).unwrap_or_default(),
    };
    addresses.iter_mut().for_each(|address| address.set_port(port));
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(&addresses[..])).await;
    matches!(connected, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused)
}
