//! Samples disk usage, and estimates when a disk will be full. The trash counts as free.

use crate::{
    data::{
        commands::alerts::AlertCommand,
        encoding::stored_records::StateError,
        records::alerts::DiskHistory,
        state::reader::{StateReader, TableReader as _},
    },
    storage::{
        nodes::snapshot::ClusterSnapshot,
        placement::room::{Disk, NodeRoom, Room},
    },
};
use microtome_proto::{Timestamp, node::NodeReport, trend::RoomSample};
use std::time::Duration;

const SAMPLE_INTERVAL_MS: u64 = 3_600_000;
/// A week, so that the rate includes a weekend.
pub(crate) const HISTORY_MS: u64 = 7 * 86_400_000;
/// A shorter history would take one working day for the trend.
const HISTORY_MIN_MS: u64 = 2 * 86_400_000;
const FORECAST_MAX: Duration = Duration::from_secs(3_650 * 86_400);

/// Returns a sample for each node whose last one is an hour old.
pub fn due_samples(snapshot: &ClusterSnapshot<'_>, at: Timestamp) -> Result<Vec<AlertCommand>, StateError> {
    let statuses = snapshot.statuses()?;
    let room = Room::load_with_trash(snapshot.view, &statuses)?;
    let mut commands = Vec::new();
    for node in room.nodes().iter().filter(|node| node.status.is_up()) {
        let history = snapshot.view.get_record::<DiskHistory>(node.id)?.unwrap_or_default();
        let last = history.last().map_or(node.status.record.registered_at, |(sampled_at, _)| *sampled_at);
        if let Some(report) = node.report()
            && report.disk_total > 0
            && at.offset_from(last).unsigned_abs() >= SAMPLE_INTERVAL_MS
        {
            commands.push(AlertCommand::RecordDiskUsage { node: node.id.clone(), used: used(report, room.disk(node)) });
        }
    }
    Ok(commands)
}

fn used(report: &NodeReport, disk: Disk) -> u64 {
    report.disk_total.saturating_sub(report.disk_free).saturating_sub(disk.trash)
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

/// Returns the room on today's nodes for each hour of their history, and when it runs out.
pub fn room_trend(
    snapshot: &ClusterSnapshot<'_>,
    now: Timestamp,
) -> Result<(Vec<RoomSample>, Option<Timestamp>), StateError> {
    let statuses = snapshot.statuses()?;
    let room = Room::load_with_trash(snapshot.view, &statuses)?;
    let mut histories = Vec::new();
    for (node, report) in room.on_distinct_disks().filter_map(|node| Some((node, node.report()?))) {
        let mut history = snapshot.view.get_record::<DiskHistory>(node.id)?.unwrap_or_default();
        history.push((now, used(report, room.disk(node))));
        histories.push(history);
    }
    let used_at = |at| {
        histories
            .iter()
            .filter_map(|history| history.iter().find(|sample| sample.0 >= at))
            .map(|sample| sample.1)
            .sum::<u64>()
    };
    let hours = histories.iter().map(|history| now.millis_since(history[0].0)).max().unwrap_or(0).min(HISTORY_MS)
        / SAMPLE_INTERVAL_MS;
    let used: Vec<_> =
        (0..=hours).rev().map(|ago| now.minus_millis(ago * SAMPLE_INTERVAL_MS)).map(|at| (at, used_at(at))).collect();
    let left = extrapolate(&used, room.total()).filter(|left| *left < FORECAST_MAX);
    let capacity = room.total().saturating_add(used_at(now));
    let samples = used.into_iter().map(|(at, used)| RoomSample { at, bytes: capacity.saturating_sub(used) }).collect();
    Ok((samples, left.map(|left| now.plus_millis(left.as_secs() * 1_000))))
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
