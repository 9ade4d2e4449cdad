//! Limits the number of connections, and tells when callers have to wait for one.

use crate::open_file_limit::raise_open_files_max;
use microtome_proto::internal::ConnectionLimit;
use parking_lot::Mutex;
use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

/// Further connections wait in the kernel's backlog.
const CONNECTIONS_MAX: u64 = 20_000;
/// The limit counts as reached for this long, because the calls that it has made fail are reported later.
const MEMORY: Duration = Duration::from_secs(10);

/// One for the process, like the limit on open files.
static LAST_REACHED: Mutex<Option<(Instant, ConnectionLimit)>> = Mutex::new(None);

/// Returns the limit on connections if this process has reached it in the last seconds.
pub fn reached_connection_limit() -> Option<ConnectionLimit> {
    let (at, limit) = (*LAST_REACHED.lock())?;
    (at.elapsed() < MEMORY).then_some(limit)
}

pub(crate) struct ConnectionSlots {
    free: Arc<Semaphore>,
    limit: ConnectionLimit,
}

impl ConnectionSlots {
    /// Leaves half of the open files for other work.
    pub(crate) fn new() -> Self {
        let open_files = raise_open_files_max();
        let connections = (open_files / 2).clamp(1, CONNECTIONS_MAX);
        let limit = ConnectionLimit { connections, open_files: (connections < CONNECTIONS_MAX).then_some(open_files) };
        Self { free: Arc::new(Semaphore::new(connections as usize)), limit }
    }

    /// Waits until the server may take another connection.
    pub(crate) async fn take(&self) -> io::Result<OwnedSemaphorePermit> {
        loop {
            if self.free.available_permits() == 0 {
                self.note_reached();
            }
            if let Ok(slot) = timeout(MEMORY / 2, Arc::clone(&self.free).acquire_owned()).await {
                return slot.map_err(io::Error::other);
            }
        }
    }

    fn note_reached(&self) {
        if reached_connection_limit().is_none() {
            tracing::warn!("this server has {}: further callers wait", self.limit);
        }
        *LAST_REACHED.lock() = Some((Instant::now(), self.limit));
    }
}
