//! Has nodes read each new upload once, so that lists can tell slides from damaged and other files.

use super::{Control, leader_timer::LeaderTimer};
use crate::core::data::{
    commands::command::Command,
    records::{
        background::{Job, JobKind},
        materials::{Materials, PendingInspections},
    },
    state::reader::TableReader as _,
};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{MaterialId, internal::Inspection};
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Materials per round and log entry.
pub(crate) const BATCH_LEN: usize = 128;
const CONCURRENT_CALLS: usize = 4;
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) async fn run(control: Arc<Control>, stop: CancellationToken) {
    tokio::join!(
        inspect_uploads(&control, &stop),
        crate::old_data::images::inspect(&control, &stop),
        super::intake::run(&control, &stop),
        super::repeated_uploads::run(&control, &stop)
    );
}

/// Inspects the waiting uploads now, so that a new share with a policy has the slides that were stored just before.
pub(crate) async fn catch_up(control: &Control) {
    // The loop takes care of what is left.
    let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, Box::pin(inspect_all(control, next_batch(control, None)))).await;
}

/// Inspects these files ahead of their turn, as far as their nodes answer.
pub(crate) async fn inspect_now(control: &Control, files: &[MaterialId]) {
    for files in files.chunks(BATCH_LEN) {
        if tokio::time::timeout(CALL_TIMEOUT, Box::pin(inspect_all(control, files.to_vec()))).await.is_err() {
            return;
        }
    }
}

async fn inspect_uploads(control: &Control, stop: &CancellationToken) {
    let mut timer =
        LeaderTimer::every(POLL_INTERVAL, control, Job::new(JobKind::Intake, "files", "Inspecting new files"));
    let mut after = None;
    while timer.tick_in_charge(stop).await {
        let pending = next_batch(control, after.as_ref());
        // Continue behind this batch, so that files on unreachable nodes do not hold up the others.
        after = pending.get(BATCH_LEN - 1).cloned();
        timer.check(stop.run_until_cancelled(Box::pin(inspect_all(control, pending))).await.transpose());
    }
}

fn next_batch(control: &Control, after: Option<&MaterialId>) -> Vec<MaterialId> {
    let pending = control
        .group
        .read(|view| view.scan_keys::<PendingInspections>(&[], after).take(BATCH_LEN).collect::<Result<Vec<_>, _>>());
    pending.inspect_err(|error| tracing::error!(%error, "cannot read the state")).unwrap_or_default()
}

pub(crate) async fn inspect_all(control: &Control, pending: Vec<MaterialId>) -> Result<(), String> {
    let calls = stream::iter(pending).map(|id| inspect(control, id)).buffer_unordered(CONCURRENT_CALLS);
    let (mut contents, mut shows_tissue, mut dicom) = (Vec::new(), Vec::new(), Vec::new());
    let results: Vec<_> = calls.filter_map(std::future::ready).collect().await;
    let failure = results.iter().find_map(|result| result.as_ref().err()).cloned();
    for (id, inspection) in results.into_iter().flatten() {
        let shows = inspection.shows_tissue;
        shows_tissue.extend(shows.map(|shows| (id.clone(), shows)));
        dicom.extend(shows.and(inspection.dicom).map(|series| (id.clone(), series)));
        contents.push((id, inspection.content));
    }
    if !contents.is_empty()
        && let Err(error) = control.group.propose(Command::RecordContents { contents, shows_tissue, dicom }).await
    {
        return Err(error.to_string());
    }
    failure.map_or(Ok(()), Err)
}

async fn inspect(control: &Control, id: MaterialId) -> Option<Result<(MaterialId, Inspection), String>> {
    let record = control.group.read(|view| view.get_record::<Materials>(&id)).ok()??;
    let inspection = match control.ask_a_holder(&id, "content", CALL_TIMEOUT).await? {
        Ok(inspection) => inspection,
        Err(reason) => return Some(Err(reason)),
    };
    if let Err(problem) = control.return_bytes_to_twins(&id, &record).await {
        tracing::debug!(%id, %problem, "cannot give the bytes of an upload to a lost file");
    }
    Some(Ok((id, inspection)))
}
