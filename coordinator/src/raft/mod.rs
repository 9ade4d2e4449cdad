//! The coordinators' raft group. This is the only module that uses openraft.
//!
//! It contains the storage adapters, the network layer and leader tracking. It must not interpret commands, which is
//! the core's job.

mod addresses;
pub(crate) mod append_stream;
pub(crate) mod bootstrap;
mod call_reports;
mod catch_up;
mod group;
mod group_startup;
mod heartbeat_answers;
pub(crate) mod initial_snapshot;
mod leader;
mod leader_failure;
mod log;
mod members;
pub(crate) mod network;
mod peer_calls;
mod quorum_recovery;
mod recent_entries;
mod rewriting;
mod silence_detector;
pub(crate) mod state_machine;
#[cfg(test)]
mod storage_tests;
mod store_maintenance;
pub(crate) mod types;
mod version_negotiation;

pub(crate) use group::{RaftGroup, RaftUnavailable};
pub(crate) use group_startup::open;
pub(crate) use initial_snapshot::init_folder;
pub(crate) use leader::Leader;
pub(crate) use quorum_recovery::keep_only;

use microtome_proto::protocol::PROTOCOL;
use std::time::Duration;

/// Raft's timing and sizes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RaftSettings {
    /// Interval between leader heartbeats, in milliseconds.
    pub heartbeat_ms: u64,
    /// Minimum election timeout, in milliseconds.
    pub election_ms_min: u64,
    /// Maximum election timeout and length of the leader lease, in milliseconds.
    pub election_ms_max: u64,
    /// Minimum number of entries between snapshots. The interval grows with the size of the state.
    pub snapshot_every: u64,
    /// Number of entries kept before the newest snapshot. It exceeds two of the longest snapshot intervals, so the
    /// previous snapshot and the log suffice if the newest is damaged.
    pub kept_entries: u64,
    /// Protocol version of this coordinator.
    pub protocol: u32,
    /// Whether the timeouts follow the measured delays of the disk and of heartbeats.
    pub is_adaptive: bool,
}

/// An election needs one write on the candidate and one on each voter, and each may queue behind another.
const WRITES_PER_ELECTION: u64 = 4;
/// Upper limit for an election timeout derived from disk latency, in milliseconds.
const ELECTION_MS_MAX: u64 = 20_000;

impl RaftSettings {
    /// Derives the timing from `election_timeout_ms`, which all coordinators share. Without it, disk latency decides.
    pub fn from_timeout(election_timeout_ms: Option<u64>) -> Self {
        let default = Self::default();
        let Some(max) = election_timeout_ms else { return default };
        // About three heartbeats fit into the minimum timeout, so some may be lost.
        Self {
            heartbeat_ms: (max / 4).max(1),
            election_ms_min: (max.saturating_mul(7) / 10).max(2),
            election_ms_max: max,
            is_adaptive: false,
            ..default
        }
    }

    /// Whether a follower may give up a silent leader before raft's own timeout. Not with a slow disk, or if one is set.
    fn has_short_timeout(self) -> bool {
        self.is_adaptive && self.election_ms_max <= Self::default().election_ms_max
    }

    /// Scales the election timeout to the latency of a durable write. The heartbeat interval is unchanged, because
    /// heartbeats do not wait for the disk and other coordinators may have shorter timeouts.
    fn for_disk(self, write: Duration) -> Self {
        let write_ms = u64::try_from(write.as_millis()).unwrap_or(u64::MAX);
        let needed_ms = write_ms.saturating_mul(WRITES_PER_ELECTION).min(ELECTION_MS_MAX * 7 / 10);
        if !self.is_adaptive || needed_ms <= self.election_ms_min {
            return self;
        }
        let election_ms_max = needed_ms * 10 / 7;
        tracing::warn!(
            write_ms,
            election_ms_max,
            "the disk of the data folder is slow: coordinators wait longer before they elect another leader"
        );
        Self { election_ms_min: needed_ms, election_ms_max, ..self }
    }
}

impl Default for RaftSettings {
    /// A silent leader is replaced after two seconds at most, twice the maximum timeout. That is short enough for requests
    /// to wait, and long enough not to mistake a busy machine for a failed one.
    fn default() -> Self {
        Self {
            heartbeat_ms: 250,
            election_ms_min: 700,
            election_ms_max: 1_000,
            snapshot_every: 5_000,
            kept_entries: 120_000,
            protocol: PROTOCOL,
            is_adaptive: true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slow_disk_lengthens_the_election_timeout() {
        let times =
            |settings: RaftSettings| (settings.heartbeat_ms, settings.election_ms_min, settings.election_ms_max);
        let fast = RaftSettings::default().for_disk(Duration::from_millis(20));
        assert_eq!(times(fast), (250, 700, 1000));
        let slow = RaftSettings::default().for_disk(Duration::from_millis(600));
        assert_eq!(times(slow), (250, 2400, 3428));
        let stuck = RaftSettings::default().for_disk(Duration::from_secs(3600));
        assert_eq!(stuck.election_ms_max, ELECTION_MS_MAX);
        let set = RaftSettings::from_timeout(Some(4000)).for_disk(Duration::from_secs(5));
        assert_eq!(times(set), (1000, 2800, 4000), "an explicit setting wins");
    }
}
