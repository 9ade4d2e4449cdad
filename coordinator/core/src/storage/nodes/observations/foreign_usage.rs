//! Estimates the bytes on a node's disk that are not replicas.
//!
//! A deleted replica leaves the node's total at once, but frees its space later. Counting it as other data meanwhile
//! would make rebalancing move more replicas than needed.

use microtome_proto::node::NodeReport;

/// How long deleted replicas are assumed to occupy the disk at most.
const FREEING_MS_MAX: u64 = 60_000;
/// How long work waits for that room. Some file systems show it only after five seconds.
const AWAITED_MS: u64 = 6_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ForeignUsage {
    pub bytes: u64,
    /// The bytes of replicas in the last report.
    stored: u64,
    /// The bytes of deleted replicas that still occupy the disk, and since when there have been any.
    freeing: Option<(u64, u64)>,
    /// When a report last had fewer bytes of replicas than the one before.
    shrank_ms: u64,
}

impl ForeignUsage {
    /// Returns the estimate after a report. `stored` is the bytes of its complete and incoming replicas.
    pub(super) fn after(self, report: &NodeReport, stored: u64, now_ms: u64) -> Self {
        let occupied = report.disk_total.saturating_sub(report.disk_free).saturating_add(report.disk_promised);
        let unexplained = occupied.saturating_sub(stored);
        let recent = self.freeing.filter(|(_, since_ms)| now_ms.saturating_sub(*since_ms) < FREEING_MS_MAX);
        let (earlier, since_ms) = recent.unwrap_or((0, now_ms));
        let deleted = earlier.saturating_add(self.stored.saturating_sub(stored));
        let freeing = deleted.min(unexplained.saturating_sub(self.bytes));
        let shrank_ms = if stored < self.stored { now_ms } else { self.shrank_ms };
        Self { bytes: unexplained - freeing, stored, freeing: (freeing > 0).then_some((freeing, since_ms)), shrank_ms }
    }

    /// Returns the bytes of replicas that were deleted a moment ago, and still occupied the disk in the last report.
    pub(crate) fn just_deleted(&self, now_ms: u64) -> u64 {
        match self.freeing {
            Some((bytes, _)) if now_ms.saturating_sub(self.shrank_ms) < AWAITED_MS => bytes,
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the estimate after each report of time, occupied bytes and stored bytes.
    fn estimates(reports: &[(u64, u64, u64)]) -> Vec<u64> {
        let next = |usage: &mut ForeignUsage, &(now_ms, occupied, stored): &(u64, u64, u64)| {
            let report = NodeReport { disk_total: 100, disk_free: 100 - occupied, stored, ..NodeReport::default() };
            *usage = usage.after(&report, stored, now_ms);
            Some(usage.bytes)
        };
        reports.iter().scan(ForeignUsage::default(), next).collect()
    }

    #[test]
    fn deleted_replicas_are_not_other_data_while_their_space_is_being_freed() {
        assert_eq!(estimates(&[(0, 55, 50), (1, 55, 20), (2, 35, 20), (3, 25, 20), (4, 35, 20)]), [5, 5, 5, 5, 15]);
    }

    #[test]
    fn space_that_is_not_freed_counts_after_a_while() {
        assert_eq!(estimates(&[(0, 55, 50), (1, 55, 20), (1 + FREEING_MS_MAX, 55, 20)]), [5, 5, 35]);
    }
}
