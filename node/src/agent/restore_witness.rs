//! Remembers the newest change of the cluster state across restarts, so that the coordinators learn if they go back in time.

use microtome_proto::internal::ChangeMark;
use std::{
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};
use tokio::task::{JoinHandle, spawn_blocking};

const WRITE_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct RestoreWitness {
    path: PathBuf,
    pub(super) last_change: Option<ChangeMark>,
    written: Option<ChangeMark>,
    last_write: Option<(Instant, JoinHandle<()>)>,
}

impl RestoreWitness {
    pub(super) fn open(path: PathBuf) -> Self {
        let written = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Self { path, last_change: written, written, last_write: None }
    }

    /// Never waits for the disk. The file is not synced, because an older mark is only less telling.
    pub(super) fn remember(&mut self, last_change: Option<ChangeMark>) {
        self.last_change = last_change;
        let is_due =
            self.last_write.as_ref().is_none_or(|(at, task)| at.elapsed() >= WRITE_INTERVAL && task.is_finished());
        if !is_due || std::mem::replace(&mut self.written, last_change) == last_change {
            return;
        }
        let (path, new) = (self.path.clone(), self.path.with_extension("new"));
        let task = spawn_blocking(move || {
            if let Err(error) =
                fs::write(&new, serde_json::json!(last_change).to_string()).and_then(|()| fs::rename(new, path))
            {
                tracing::debug!(%error, "cannot write last-change.json");
            }
        });
        self.last_write = Some((Instant::now(), task));
    }
}
