//! Helpers for blocking work and for work that must outlive its caller.

use microtome_proto::{Code, Problem};
use std::io;
use tokio_util::task::TaskTracker;
use tracing::Instrument as _;

/// Runs `work` on the blocking pool. A panic becomes an error.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}

/// Runs `work` in a separate task, so that it completes even if the client disconnects. A retrying client then waits
/// for the same work. A panic becomes an error.
pub(crate) async fn in_task<T: Send + 'static>(
    tasks: &TaskTracker,
    work: impl Future<Output = Result<T, Problem>> + Send + 'static,
) -> Result<T, Problem> {
    tasks.spawn(work.in_current_span()).await.map_err(|error| Problem::new(Code::Internal, error.to_string()))?
}
