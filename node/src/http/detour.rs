//! Sends readers round a slow disk, to another replica, and uploaders away from one that hangs.

use super::{passed_nodes::PassedNodes, redirect::redirect_to};
use crate::{
    node::Node,
    storage::disk::latency::{DiskLatency, LAG},
};
use axum::{
    http::Uri,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{Code, MaterialId, Problem, internal::timer::Timer};
use std::{future::pending, time::Duration};
use tokio::time::sleep;

/// Locations are cached for this long.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Longer than Linux takes to reset a disk, because the upload has to begin again.
const UPLOAD_PATIENCE: Timer = Timer::from_secs(60).in_tests_of("disks", 8);

/// Returns the response of `local`, or a redirect if that waits for the disk and another node has the material.
pub(super) async fn serve_or_redirect(
    node: &Node,
    id: &MaterialId,
    uri: &Uri,
    local: impl Future<Output = Response>,
) -> Response {
    let blob = match node.store.open(id).await {
        Ok(Some(blob)) => blob,
        Ok(None) => return local.await,
        Err(problem) => return problem.into_response(),
    };
    let elsewhere = async || {
        let other = redirect(node, id, uri).await;
        if other.is_some() || node.store.blobs.get(id).is_some() {
            return other;
        }
        while !blob.latency.hangs() {
            sleep(LAG).await;
        }
        Some(Problem::new(Code::Unavailable, format!("the source of {id} does not answer")).into_response())
    };
    first_of(&blob.latency, local, || Box::pin(elsewhere())).await
}

/// Also asks `elsewhere` once the disk is overdue, and returns the first result.
pub(super) async fn first_of<T, F: Future<Output = Option<T>>>(
    disk: &DiskLatency,
    local: impl Future<Output = T>,
    elsewhere: impl FnOnce() -> F,
) -> T {
    let has_no_other = tokio::sync::Notify::new();
    let local = async {
        // A read cannot be called back, and would keep a sick disk from those who have no choice.
        if disk.is_sick() {
            let _ = tokio::time::timeout(LAG, has_no_other.notified()).await;
        }
        local.await
    };
    let elsewhere = async {
        disk.until_overdue().await;
        if let Some(found) = elsewhere().await {
            return found;
        }
        has_no_other.notify_one();
        pending().await
    };
    tokio::select! {
        biased;
        done = local => done,
        done = elsewhere => done,
    }
}

/// Returns once the upload's disk has hung for so long that its client had better begin again on another.
pub(super) async fn stuck_upload(node: &Node, id: &MaterialId) -> Problem {
    loop {
        sleep(LAG).await;
        if let Some(upload) = node.transfers.uploads.get(id)
            && upload.disk_wait() >= UPLOAD_PATIENCE.get()
        {
            return Problem::new(Code::Gone, format!("the disk with the upload of {id} hangs: upload the file again"));
        }
    }
}

async fn redirect(node: &Node, id: &MaterialId, uri: &Uri) -> Option<Response> {
    if PassedNodes::SLOW.include(uri, &node.store.url) {
        return None;
    }
    let holders = loop {
        match &*node.store.locator.locate(id).await {
            Ok(located) => break located.holders.clone(),
            Err(_) => sleep(RETRY_DELAY).await,
        }
    };
    let is_passed = |url: &str| PassedNodes::SLOW.include(uri, url) || PassedNodes::FAILED.include(uri, url);
    let holder = holders.iter().find(|url| **url != node.store.url && !is_passed(url))?;
    Some(redirect_to(format!("{holder}{}", PassedNodes::SLOW.with(uri, &node.store.url))))
}
