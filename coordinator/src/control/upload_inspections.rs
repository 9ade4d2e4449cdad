//! Has nodes read each new upload once, so that lists can tell slides from damaged and other files.

use super::{Control, leader_timer::LeaderTimer};
use crate::core::{command::Command, materials::records::PendingInspections, state::reader::TableReader as _};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{MaterialId, material::Content};
use rand::seq::IndexedRandom as _;
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Materials per round and log entry.
const BATCH_LEN: usize = 128;
const CONCURRENT_CALLS: usize = 4;
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) async fn run(control: Arc<Control>, stop: CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL);
    let mut after = None;
    while timer.tick(&control.group, &stop).await {
        let pending = control.group.read(|view| {
            view.scan_keys::<PendingInspections>(&[], after.as_ref()).take(BATCH_LEN).collect::<Result<Vec<_>, _>>()
        });
        let pending = pending.inspect_err(|error| tracing::error!(%error, "cannot read the state")).unwrap_or_default();
        // Continue behind this batch, so that files on unreachable nodes do not hold up the others.
        after = pending.get(BATCH_LEN - 1).cloned();
        stop.run_until_cancelled(Box::pin(inspect_all(&control, pending))).await;
    }
}

async fn inspect_all(control: &Control, pending: Vec<MaterialId>) {
    let calls = stream::iter(pending).map(|id| inspect(control, id)).buffer_unordered(CONCURRENT_CALLS);
    let contents: Vec<_> = calls.filter_map(std::future::ready).collect().await;
    if !contents.is_empty()
        && let Err(error) = control.group.propose(Command::RecordContents { contents }).await
    {
        tracing::debug!(%error, "cannot record the contents of files; will retry");
    }
}

async fn inspect(control: &Control, id: MaterialId) -> Option<(MaterialId, Content)> {
    let holders = control.with_snapshot(|snapshot| snapshot.locate(&id)).ok()??.holders;
    let url = format!("{}/internal/v1/blobs/{id}/content", holders.choose(&mut rand::rng())?);
    let request = control.group.peers().call(reqwest::Method::GET, &url).timeout(CALL_TIMEOUT);
    let content = async { request.send().await?.error_for_status()?.json().await }.await;
    let content =
        content.inspect_err(|error| tracing::debug!(%id, %error, "cannot inspect a file; will retry")).ok()?;
    Some((id, content))
}
