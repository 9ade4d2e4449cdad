//! Rewrites the data folder after an erasure, because the log, the older snapshot and sled still have what was erased.

use super::RaftGroup;
use crate::core::data::{records::cluster::Meta, state::reader::TableReader as _};
use std::{
    convert::Infallible,
    io,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{task::spawn_blocking, time::sleep};

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_PAUSE: Duration = Duration::from_secs(30);
/// A series of erasures keeps the disk busy for at most this part of the time.
const DUTY: u32 = 4;

impl RaftGroup {
    pub(crate) async fn rewrite_after_erasures(&self) -> Infallible {
        let mut covered = self.snapshots().last_erasure();
        loop {
            sleep(CHECK_INTERVAL).await;
            let Ok(Some(meta)) = self.read(|view| view.get_record::<Meta>(&())) else { continue };
            if meta.erasure_last == covered || self.is_behind() {
                continue;
            }
            let started = Instant::now();
            match self.rewrite(meta.erasure_last).await {
                Ok(()) => {
                    tracing::info!("the data folder no longer has what was erased");
                    covered = meta.erasure_last;
                    sleep(started.elapsed() * (DUTY - 1)).await;
                }
                Err(error) => {
                    tracing::error!(%error, "cannot remove what was erased from the data folder; will retry");
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    async fn rewrite(&self, erasure: u64) -> io::Result<()> {
        let segment = self.log.begin_segment().await?;
        // All entries of the earlier segments, unless a new leader drops the last of them.
        let mut last = self.log.bounds().end.saturating_sub(1);
        loop {
            last = last.min(self.log.bounds().end.saturating_sub(1));
            self.snapshots().want(last);
            if self.snapshots().is_wanted() {
                if *self.applied().borrow() >= last {
                    self.raft().trigger().snapshot().await.map_err(io::Error::other)?;
                }
            } else if self.log.bounds().start <= last {
                self.raft().trigger().purge_log(last).await.map_err(io::Error::other)?;
            } else {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        self.log.flush().await?;
        self.log.delete_segments_before(segment).await?;
        let state = Arc::clone(self.state());
        let snapshots = Arc::clone(self.snapshots());
        let path = self.folder.state();
        let finish = move || {
            snapshots.delete_earlier()?;
            state.save_anew(&path)?;
            snapshots.mark_erasure(erasure)
        };
        spawn_blocking(finish).await?
    }
}
