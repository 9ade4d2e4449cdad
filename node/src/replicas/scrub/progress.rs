//! Scrub progress, which survives restarts and is reported to operators.

use crate::storage::disk;
use microtome_proto::{MaterialId, Timestamp, node::ScrubReport};
use serde::{Deserialize, Serialize};
use std::{cmp::Ordering, fs, io, path::Path, time::Duration};

/// File format version.
const VERSION: u32 = 1;

/// Progress of one round over all replicas in order of material id. After a crash, the last few seconds are repeated.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ScrubProgress {
    version: u32,
    /// Start of the current or last round.
    started_at: Option<Timestamp>,
    /// `None` while the round is in progress.
    finished_at: Option<Timestamp>,
    /// The current or most recently finished replica.
    pub(super) material: Option<MaterialId>,
    /// The next group to verify, or `None` if that replica is finished.
    pub(super) group: Option<u64>,
    /// Bytes read in the round.
    pub(super) read: u64,
    /// Damaged groups found in the round.
    pub(super) damaged: u64,
}

impl ScrubProgress {
    /// Loads the saved progress. A missing or invalid file gives the default.
    pub(super) fn load(path: &Path) -> Self {
        let read = fs::read(path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        read.filter(|progress: &Self| progress.version == VERSION).unwrap_or_default()
    }

    /// Blocks.
    pub(super) fn save(&self, path: &Path) -> io::Result<()> {
        disk::write(path, &serde_json::to_vec(self).map_err(io::Error::other)?)
    }

    pub(super) fn is_in_progress(&self) -> bool {
        self.started_at.is_some() && self.finished_at.is_none()
    }

    /// Time until the next round should start.
    pub(super) fn due_in(&self, now: Timestamp, interval: Duration) -> Duration {
        let since = |at: Timestamp| {
            let ms = now.as_millis().saturating_sub(at.as_millis());
            Duration::from_millis(u64::try_from(ms).unwrap_or(0))
        };
        // A clock that was set back delays the round by at most one interval.
        self.started_at.map_or(Duration::ZERO, |at| interval.saturating_sub(since(at)).min(interval))
    }

    /// Returns the replicas that remain in this round, each with its first unverified group.
    pub(super) fn remaining(&self, all: Vec<MaterialId>) -> Vec<(MaterialId, u64)> {
        let from = |id: &MaterialId| match self.material.as_ref().map(|last| id.cmp(last)) {
            None | Some(Ordering::Greater) => Some(0),
            Some(Ordering::Equal) => self.group,
            Some(Ordering::Less) => None,
        };
        all.into_iter().filter_map(|id| from(&id).map(|from| (id, from))).collect()
    }

    pub(super) fn start(&mut self, now: Timestamp) {
        *self = Self { version: VERSION, started_at: Some(now), ..Self::default() };
    }

    pub(super) fn finish(&mut self, now: Timestamp) {
        (self.finished_at, self.material, self.group) = (Some(now), None, None);
    }

    /// Builds the report for operators. `total` is the current size of all replicas.
    pub(super) fn report(&self, total: u64) -> Option<ScrubReport> {
        let started_at = self.started_at?;
        let read = self.read.min(total);
        let is_finished = self.finished_at.is_some();
        Some(ScrubReport {
            started_at,
            finished_at: self.finished_at,
            read: self.read,
            left: if is_finished { 0 } else { total - read },
            damaged: self.damaged,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_resumes_after_a_restart_and_the_next_follows_the_interval() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("scrub.json");
        let mut progress = ScrubProgress::load(&path);
        let (start, week) = (Timestamp::from_millis(1_000_000), Duration::from_secs(7 * 86_400));
        assert_eq!(progress.due_in(start, week), Duration::ZERO, "the first round starts immediately");
        progress.start(start);
        (progress.material, progress.group, progress.read) = (Some("m-1".parse().unwrap()), Some(64), 1 << 20);
        progress.save(&path).unwrap();
        let mut again = ScrubProgress::load(&path);
        assert_eq!(again, progress);
        assert!(again.is_in_progress());
        let ids: Vec<MaterialId> = ["m-0", "m-1", "m-2"].map(|id| id.parse().unwrap()).to_vec();
        assert_eq!(again.remaining(ids.clone()), [(ids[1].clone(), 64), (ids[2].clone(), 0)]);
        let done = ScrubProgress { group: None, ..again.clone() };
        assert_eq!(done.remaining(ids.clone()), [(ids[2].clone(), 0)]);
        assert_eq!(again.report(3 << 20).map(|report| (report.read, report.left)), Some((1 << 20, 2 << 20)));
        again.finish(Timestamp::from_millis(1_060_000));
        assert!(!again.is_in_progress());
        assert_eq!(again.report(3 << 20).map(|report| report.left), Some(0));
        assert_eq!(again.due_in(Timestamp::from_millis(1_060_000), week), week - Duration::from_secs(60));
        assert_eq!(again.due_in(Timestamp::from_millis(0), week), week, "the clock was set back");
        fs::write(&path, b"{\"version\":9}").unwrap();
        assert_eq!(ScrubProgress::load(&path), ScrubProgress::default());
    }
}
