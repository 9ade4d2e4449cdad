//! Repair progress. It is summed during planning, so reporting it needs no extra scan.

use super::Scene;
use crate::core::{standing::Standing, tables::MaterialRecord};
use microtome_proto::MaterialId;

/// An under-replicated material's contribution to [`microtome_proto::cluster::Healing`].
#[derive(Debug)]
pub(super) struct Share {
    /// Needed clones in progress.
    pub(super) copies: u64,
    /// Bytes still to copy.
    pub(super) bytes_left: u64,
    /// Recent transfer rate.
    pub(super) bytes_per_s: f64,
    /// Whether only one verified replica is left.
    pub(super) is_single: bool,
    /// See [`ReplicaSummary::is_repair_delayed`].
    pub(super) waits: bool,
}

impl Share {
    /// Returns `None` if no replica is missing or the upload is incomplete.
    pub(super) fn of(
        scene: &Scene<'_>,
        id: &MaterialId,
        record: &MaterialRecord,
        standing: &Standing<'_>,
    ) -> Option<Self> {
        if record.is_deleted() || record.blake3.is_none() {
            return None;
        }
        let lacking = (record.population as usize).checked_sub(standing.counted).filter(|lacking| *lacking > 0)?;
        let bytes_left = standing.shortage(record) as u64 * record.size;
        let (is_single, waits) = (standing.counted == 1, standing.waits(record));
        let mut share = Self { copies: 0, bytes_left, bytes_per_s: 0.0, is_single, waits };
        for replica in standing.copying.iter().take(lacking) {
            let arrival = scene.observed.arrival(id, &replica.node, replica.generation);
            share.copies += 1;
            share.bytes_left += record.size.saturating_sub(arrival.map_or(0, |arrival| arrival.offset));
            share.bytes_per_s += arrival.map_or(0.0, |arrival| arrival.bytes_per_s);
        }
        Some(share)
    }
}
