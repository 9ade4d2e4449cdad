//! Repair progress. It is summed during planning, so reporting it needs no extra scan.

use super::classification::{ReplicaSummary, verified_on};
use crate::{data::records::materials::MaterialRecord, storage::nodes::plan_context::PlanContext};
use microtome_proto::MaterialId;

/// An under-replicated material's contribution to [`microtome_proto::cluster::Healing`].
#[derive(Debug)]
pub(crate) struct RepairProgress {
    /// Needed clones in progress.
    pub(crate) copies: u64,
    /// Bytes still to copy.
    pub(crate) bytes_left: u64,
    /// Recent transfer rate.
    pub(crate) bytes_per_s: f64,
    /// Whether only one verified replica is left.
    pub(crate) is_single: bool,
    /// See [`ReplicaSummary::is_repair_delayed`].
    pub(crate) is_delayed: bool,
}

impl RepairProgress {
    /// Returns `None` if no replica is missing or the upload is incomplete.
    pub(crate) fn of(
        ctx: &PlanContext<'_>,
        id: &MaterialId,
        record: &MaterialRecord,
        summary: &ReplicaSummary<'_>,
    ) -> Option<Self> {
        if record.is_deleted() || record.is_archived() || record.blake3.is_none() {
            return None;
        }
        // A replica on a draining node is not missing.
        let existing = verified_on(record, ctx.statuses, |status| status.counts()).count();
        let lacking = (record.spec.population as usize).checked_sub(existing).filter(|lacking| *lacking > 0)?;
        let bytes_left = summary.shortage(record).min(lacking) as u64 * record.size;
        let is_single = existing == 1;
        let is_delayed = summary.is_repair_delayed(record);
        let mut progress = Self { copies: 0, bytes_left, bytes_per_s: 0.0, is_single, is_delayed };
        for replica in summary.cloning.iter().take(lacking) {
            let arrival = ctx.observations.arrival(id, &replica.node, replica.generation);
            progress.copies += 1;
            progress.bytes_left += record.size.saturating_sub(arrival.map_or(0, |arrival| arrival.offset));
            progress.bytes_per_s += arrival.map_or(0.0, |arrival| arrival.bytes_per_s);
        }
        Some(progress)
    }
}
