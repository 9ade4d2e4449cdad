//! Has nodes read each new upload once, so that lists can tell slides from damaged and other files.

use super::{Control, leader_timer::LeaderTimer};
use crate::core::{
    command::Command,
    compat::since,
    materials::{
        pending_inspections::is_pending,
        records::{Materials, PendingInspections},
    },
    state::reader::TableReader as _,
};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{MaterialId, internal::Inspection};
use rand::seq::IndexedRandom as _;
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Materials per round and log entry.
const BATCH_LEN: usize = 128;
const CONCURRENT_CALLS: usize = 4;
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Records that one round searches for images that an older version has inspected.
const SEARCHED_PER_ROUND: usize = 1024;
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) async fn run(control: Arc<Control>, stop: CancellationToken) {
    tokio::join!(
        inspect_uploads(&control, &stop),
        inspect_older_images(&control, &stop),
        super::intake::run(&control, &stop),
        super::repeated_uploads::run(&control, &stop)
    );
}

/// Inspects the waiting uploads now, so that a new share with a policy has the slides that were stored just before.
pub(crate) async fn catch_up(control: &Control) {
    // The loop takes care of what is left.
    let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, Box::pin(inspect_all(control, next_batch(control, None)))).await;
}

async fn inspect_uploads(control: &Control, stop: &CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL);
    let mut after = None;
    while timer.tick_in_charge(&control.group, stop).await {
        let pending = next_batch(control, after.as_ref());
        // Continue behind this batch, so that files on unreachable nodes do not hold up the others.
        after = pending.get(BATCH_LEN - 1).cloned();
        stop.run_until_cancelled(Box::pin(inspect_all(control, pending))).await;
    }
}

fn next_batch(control: &Control, after: Option<&MaterialId>) -> Vec<MaterialId> {
    let pending = control
        .group
        .read(|view| view.scan_keys::<PendingInspections>(&[], after).take(BATCH_LEN).collect::<Result<Vec<_>, _>>());
    pending.inspect_err(|error| tracing::error!(%error, "cannot read the state")).unwrap_or_default()
}

/// Walks through the materials until no image from before the upgrade is left. In the queue, they would hold up new uploads.
async fn inspect_older_images(control: &Control, stop: &CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL);
    let (mut after, mut has_found_any) = (None, false);
    while timer.tick_in_charge(&control.group, stop).await {
        if control.group.protocol() < since::TISSUE_INSPECTIONS {
            continue;
        }
        let records = control.group.read(|view| {
            view.scan_records::<Materials>(&[], after.as_ref()).take(SEARCHED_PER_ROUND).collect::<Result<Vec<_>, _>>()
        });
        let Ok(records) = records.inspect_err(|error| tracing::error!(%error, "cannot read the state")) else {
            continue;
        };
        after = records.get(SEARCHED_PER_ROUND - 1).map(|(id, _)| id.clone());
        let older = records.into_iter().filter(|(_, record)| record.content.is_some() && is_pending(record));
        for batch in older.map(|(id, _)| id).collect::<Vec<_>>().chunks(BATCH_LEN) {
            has_found_any = true;
            stop.run_until_cancelled(Box::pin(inspect_all(control, batch.to_vec()))).await;
        }
        if after.is_none() && !std::mem::take(&mut has_found_any) {
            return;
        }
    }
}

async fn inspect_all(control: &Control, pending: Vec<MaterialId>) {
    let calls = stream::iter(pending).map(|id| inspect(control, id)).buffer_unordered(CONCURRENT_CALLS);
    let (mut contents, mut shows_tissue, mut dicom) = (Vec::new(), Vec::new(), Vec::new());
    for (id, inspection) in calls.filter_map(std::future::ready).collect::<Vec<_>>().await {
        let shows = inspection.shows_tissue.filter(|_| control.group.protocol() >= since::TISSUE_INSPECTIONS);
        shows_tissue.extend(shows.map(|shows| (id.clone(), shows)));
        dicom.extend(shows.and(inspection.dicom).map(|series| (id.clone(), series)));
        contents.push((id, inspection.content));
    }
    if !contents.is_empty()
        && let Err(error) = control.group.propose(Command::RecordContents { contents, shows_tissue, dicom }).await
    {
        tracing::debug!(%error, "cannot record the contents of files; will retry");
    }
}

async fn inspect(control: &Control, id: MaterialId) -> Option<(MaterialId, Inspection)> {
    let holders = control.with_snapshot(|snapshot| snapshot.locate(&id)).ok()??.holders;
    let record = control.group.read(|view| view.get_record::<Materials>(&id)).ok()??;
    // A node of the previous version lacks the second route, so it does not read a file again in vain.
    let route = if record.content.is_none() { "content" } else { "inspection" };
    let url = format!("{}/internal/v1/blobs/{id}/{route}", holders.choose(&mut rand::rng())?);
    let request = control.group.peers().call(reqwest::Method::GET, &url).timeout(CALL_TIMEOUT);
    let inspection = async { request.send().await?.error_for_status()?.json().await }.await;
    let inspection =
        inspection.inspect_err(|error| tracing::debug!(%id, %error, "cannot inspect a file; will retry")).ok()?;
    if let Err(problem) = control.return_bytes_to_twins(&id, &record).await {
        tracing::debug!(%id, %problem, "cannot give the bytes of an upload to a lost file");
    }
    Some((id, inspection))
}
