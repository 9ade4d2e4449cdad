//! Counts the tiles, uploads and runs of each hour of the last day.

use crate::{
    data::{
        commands::alerts::AlertCommand,
        encoding::stored_records::StateError,
        records::{
            alerts::{Activity, ActivityRecord},
            materials::{Materials, MaterialsByAge},
            runs::Runs,
        },
        state::reader::TableReader as _,
    },
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{Timestamp, trend::ActivityHour};
use std::collections::BTreeMap;

const HOUR_MS: u64 = 3_600_000;

const HOURS: u64 = 24;

const SAVE_INTERVAL_MS: u64 = 600_000;

/// Saves the counts from time to time, so that they outlive deleted files, restarted nodes and the leader.
pub fn due_record(snapshot: &ClusterSnapshot<'_>, at: Timestamp) -> Result<Option<AlertCommand>, StateError> {
    let first_node = snapshot.statuses()?.iter().map(|(_, status)| status.record.registered_at).min();
    let last = snapshot.view.get_record::<Activity>(&())?.and_then(|saved| saved.counted_at).or(first_node);
    let is_due = last.is_some_and(|last| at.offset_from(last).unsigned_abs() >= SAVE_INTERVAL_MS);
    is_due.then(|| Ok(AlertCommand::RecordActivity { record: count(snapshot, at)? })).transpose()
}

/// Adds what has happened since the counts were saved.
pub fn count(snapshot: &ClusterSnapshot<'_>, at: Timestamp) -> Result<ActivityRecord, StateError> {
    let view = snapshot.view;
    let saved = view.get_record::<Activity>(&())?.unwrap_or_default();
    let start = at.minus_millis(at.as_millis().unsigned_abs() % HOUR_MS + (HOURS - 1) * HOUR_MS);
    let since = saved.counted_at.unwrap_or(at.minus_millis(HOUR_MS)).max(start);
    let hour = |at| {
        saved.hours.iter().find(|hour| hour.at == at).cloned().unwrap_or(ActivityHour {
            at,
            tiles: 0,
            uploads: 0,
            runs: 0,
        })
    };
    let mut hours: Vec<_> = (0..HOURS).map(|nth| hour(start.plus_millis(nth * HOUR_MS))).collect();
    let position = |time: Timestamp| (time.millis_since(start) / HOUR_MS).min(HOURS - 1) as usize;
    for entry in view.scan_records::<MaterialsByAge>(&[], None) {
        let Some(file) = view.get_record::<Materials>(&entry?.1)?.filter(|file| file.created_at > since) else { break };
        hours[position(file.created_at)].uploads += u64::from(file.origin.is_none() && file.created_at <= at);
    }
    for entry in view.scan_records::<Runs>(&[], None) {
        let Some(run) = Some(entry?.1).filter(|run| run.created_at > since) else { break };
        hours[position(run.created_at)].runs += u64::from(run.shard_of().is_none() && run.created_at <= at);
    }
    let mut tiles_served = BTreeMap::new();
    for (node, status) in snapshot.statuses()?.iter() {
        let mut counter = saved.tiles_served.get(node).copied();
        if let Some(report) = status.observation.filter(|_| status.is_up()).map(|observation| &observation.report) {
            // Rounded up, so that a node that started just before the last count is not counted twice.
            let has_restarted = report.uptime_s.saturating_add(5) < at.millis_since(since) / 1_000;
            let before = if has_restarted { 0 } else { counter.unwrap_or(report.tiles_served) };
            hours[position(at)].tiles += report.tiles_served.checked_sub(before).unwrap_or(report.tiles_served);
            counter = Some(report.tiles_served);
        }
        tiles_served.extend(counter.map(|counter| (node.clone(), counter)));
    }
    Ok(ActivityRecord { counted_at: Some(at), tiles_served, hours })
}
