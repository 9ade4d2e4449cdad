//! What a running coordinator does for its store apart from writes, and how it closes the store.

use super::{RaftGroup, state_machine::has_many_changes};
use crate::{CoordinatorError, store::StoreError};
use std::{convert::Infallible, io, sync::Arc, time::Duration};
use tokio::{task::spawn_blocking, time::sleep};

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A record that changes many times in this interval is saved once.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);

impl RaftGroup {
    /// Returns when the store must no longer be used.
    pub(crate) async fn watch_store(&self) -> Result<Infallible, CoordinatorError> {
        loop {
            sleep(CHECK_INTERVAL).await;
            self.check_history()?;
            if self.state().has_damaged_snapshot() {
                return Err(CoordinatorError::Stopped("its snapshot is damaged, so check the disk".to_owned()));
            }
            if self.is_behind() {
                self.update_candidacy();
            } else {
                self.mark_up_to_date().await?;
            }
            // A few large entries can fill the memory, and raft itself only counts entries.
            if has_many_changes(self.state(), self.snapshots()) {
                // This fails only if raft has stopped, which is reported elsewhere.
                let _ = self.raft().trigger().snapshot().await;
            }
        }
    }

    async fn mark_up_to_date(&self) -> Result<(), CoordinatorError> {
        let members = self.coordinators().into_iter().filter(|member| member.id != self.id());
        let addresses = &self.peers().addresses;
        let peers =
            members.map(|member| (member.id, addresses.last_working(member.id).unwrap_or(member.url))).collect();
        if self.folder.is_refilling() {
            self.log.flush().await.map_err(|error| StoreError::io(&self.folder.log(), error))?;
            tracing::info!("the store is refilled");
        } else if self.folder.peers() == peers {
            return Ok(());
        }
        let folder = Arc::clone(&self.folder);
        let marked = spawn_blocking(move || folder.mark_up_to_date(peers)).await;
        Ok(marked.map_err(|error| CoordinatorError::Stopped(error.to_string()))??)
    }

    pub(crate) async fn save_state_regularly(&self) -> Infallible {
        loop {
            sleep(SAVE_INTERVAL).await;
            let (log, state, path) = (self.log.clone(), Arc::clone(self.state()), self.folder.state());
            try_blocking("save the state", move || log.sync_end().and(state.save_unless_busy(&path))).await;
        }
    }

    /// Raft must have stopped.
    pub(super) async fn close_store(&self) {
        // A failed write has stopped raft already, and was reported then.
        let _ = self.log.flush().await;
        let (log, state, snapshots, path) =
            (self.log.clone(), Arc::clone(self.state()), Arc::clone(self.snapshots()), self.folder.state());
        try_blocking("save the state", move || log.sync_end().and(state.close(&path, &snapshots))).await;
    }
}

async fn try_blocking(task: &str, run: impl FnOnce() -> io::Result<()> + Send + 'static) {
    if let Err(error) = spawn_blocking(run).await.unwrap_or_else(|error| Err(error.into())) {
        tracing::warn!(%error, "cannot {task}; the log still has all changes");
    }
}
