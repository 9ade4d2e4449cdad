//! Samples disk usage, and estimates when a disk will be full.

use super::{commands::AlertCommand, records::DiskHistory};
use crate::core::{
    placement::room::{NodeRoom, Room},
    state::reader::{StateError, StateReader, TableReader as _},
    view_context::ClusterSnapshot,
};
use microtome_proto::Timestamp;
use std::time::Duration;

const SAMPLE_INTERVAL_MS: u64 = 3_600_000;
/// A week, so that the rate includes a weekend.
pub(super) const HISTORY_MS: u64 = 7 * 86_400_000;
/// A shorter history would take one working day for the trend.
const HISTORY_MIN_MS: u64 = 2 * 86_400_000;

/// Returns a sample for each node whose last one is an hour old.
pub(crate) fn due_samples(snapshot: &ClusterSnapshot<'_>, at: Timestamp) -> Result<Vec<AlertCommand>, StateError> {
    let statuses = snapshot.statuses()?;
    let mut commands = Vec::new();
    for (node, status) in statuses.iter().filter(|(_, status)| status.is_up()) {
        let history = snapshot.view.get_record::<DiskHistory>(node)?.unwrap_or_default();
        let last = history.last().map_or(status.record.registered_at, |(sampled_at, _)| *sampled_at);
        if let Some(report) = status.observation.map(|observation| &observation.report)
            && report.disk_total > 0
            && at.offset_from(last).unsigned_abs() >= SAMPLE_INTERVAL_MS
        {
            commands.push(AlertCommand::RecordDiskUsage {
                node: node.clone(),
                used: report.disk_total.saturating_sub(report.disk_free),
            });
        }
    }
    Ok(commands)
}

/// Returns `None` if the node's disk usage does not grow, or its history is too short.
pub(crate) fn time_until_full(
    view: &dyn StateReader,
    node: &NodeRoom<'_>,
    room: &Room<'_>,
) -> Result<Option<Duration>, StateError> {
    let history = view.get_record::<DiskHistory>(node.id)?.unwrap_or_default();
    Ok(node.report().and_then(|_| extrapolate(&history, room.on(node))))
}

/// Extends the least-squares line through the history.
fn extrapolate(history: &[(Timestamp, u64)], available_bytes: u64) -> Option<Duration> {
    let (first, last) = (history.first()?, history.last()?);
    if last.0.millis_since(first.0) < HISTORY_MIN_MS {
        return None;
    }
    let points =
        history.iter().map(|(at, used)| (at.millis_since(first.0) as f64 / 1e3, *used as f64 - first.1 as f64));
    let mean_s = points.clone().map(|(seconds, _)| seconds).sum::<f64>() / history.len() as f64;
    let covariance: f64 = points.clone().map(|(seconds, growth)| (seconds - mean_s) * growth).sum();
    let variance: f64 = points.map(|(seconds, _)| (seconds - mean_s).powi(2)).sum();
    let bytes_per_s = Some(covariance / variance).filter(|rate| *rate > 0.0)?;
    Duration::try_from_secs_f64(available_bytes as f64 / bytes_per_s).ok()
}
