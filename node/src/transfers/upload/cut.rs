//! Ends the uploads that nobody can resume, such as a PUT, once their request has ended.

use super::state::{Upload, WriterState};
use crate::{storage::disk, transfers::Transfers};
use microtome_proto::Problem;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The server that relays the request gets this long to abort the upload in its sender's name.
const AFTER_FAILURE: Duration = Duration::from_secs(2);
/// If no request comes for this long, the server that was to relay it has died.
const WITHOUT_REQUEST: Duration = Duration::from_secs(30);

/// Runs until the node stops.
pub(super) async fn run(transfers: &Arc<Transfers>) {
    loop {
        let due: Vec<_> = transfers.uploads.uploads.read().values().filter(|it| it.is_abandoned()).cloned().collect();
        for upload in due {
            if let Err(problem) = upload.end_if_incomplete(transfers).await {
                tracing::warn!(material = %upload.spec().replica.material, %problem, "cannot end a cut upload");
            }
        }
        if transfers.store.stop.run_until_cancelled(tokio::time::sleep(POLL_INTERVAL)).await.is_none() {
            return;
        }
    }
}

impl Upload {
    /// Records that its request has failed, or has ended with the node's last process.
    pub(super) fn note_cut(&self) {
        self.was_cut.store(true, Ordering::Relaxed);
    }

    fn is_abandoned(&self) -> bool {
        let patience = if self.was_cut.load(Ordering::Relaxed) { AFTER_FAILURE } else { WITHOUT_REQUEST };
        self.spec().context.is_single_request && self.idle.elapsed() >= patience
    }

    async fn end_if_incomplete(self: &Arc<Self>, transfers: &Arc<Transfers>) -> Result<(), Problem> {
        // A locked upload is active.
        let Ok(mut state) = self.state.try_lock() else { return Ok(()) };
        if matches!(*state, WriterState::Ended) || self.open(&mut state).await?.is_complete() {
            return Ok(());
        }
        let replica = &self.spec().replica;
        let guard = transfers.store.failure_guard(&replica.material);
        self.discard(transfers, &mut state).await.map_err(|error| disk::problem(&error))?;
        tracing::info!(material = %replica.material, "ended an upload that was cut and cannot be resumed");
        guard.report_failed(replica.generation, "its connection has ended, and it cannot be resumed".to_owned());
        Ok(())
    }
}
