//! Connection threads: one per processor, each with a single-threaded runtime.
//!
//! A connection stays on one thread, so the fast path responds without cross-thread wake-ups or work stealing. This
//! matters for responses that take microseconds. These threads must never wait for a disk or compute for long. Tasks
//! that the router spawns go to the main runtime.

use hyper::body::{Body, Frame, SizeHint};
use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    thread,
};
use tokio::{
    runtime::{Builder, Handle},
    sync::oneshot,
};

/// Dropping this stops the thread and closes its connections.
#[derive(Debug)]
struct ConnectionThread {
    runtime: Handle,
    /// The reference count tracks the number of connections.
    connections: Arc<()>,
    _running: Option<oneshot::Sender<()>>,
}

impl ConnectionThread {
    fn start(number: usize) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let (running, ended) = oneshot::channel::<()>();
        thread::Builder::new().name(format!("connections-{number}")).spawn(move || {
            let _ = runtime.block_on(ended);
        })?;
        Ok(Self { runtime: handle, connections: Arc::default(), _running: Some(running) })
    }
}

#[derive(Debug)]
pub(crate) struct ConnectionThreads(Vec<ConnectionThread>);

impl ConnectionThreads {
    /// Starts one thread per processor. Falls back to the current runtime on failure.
    pub(crate) fn start() -> Self {
        let count = thread::available_parallelism().map_or(1, Into::into);
        let pool = (0..count).map(ConnectionThread::start).collect::<io::Result<_>>();
        pool.map(Self).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot start the connection threads, using the main runtime");
            Self::on_current_runtime()
        })
    }

    /// Serves connections on the current runtime.
    pub(crate) fn on_current_runtime() -> Self {
        Self(vec![ConnectionThread { runtime: Handle::current(), connections: Arc::default(), _running: None }])
    }

    /// Serves a connection on the thread that has the fewest.
    pub(crate) fn spawn(&self, connection: impl Future<Output = ()> + Send + 'static) {
        let Some(worker) = self.0.iter().min_by_key(|worker| Arc::strong_count(&worker.connections)) else { return };
        let counted = Arc::clone(&worker.connections);
        worker.runtime.spawn(async move {
            connection.await;
            drop(counted);
        });
    }
}

/// Polls a future or body in the context of `runtime`, so that its tasks, blocking work and timers run there.
pub(crate) struct InRuntime<T> {
    runtime: Handle,
    inner: T,
}

impl<T> InRuntime<T> {
    pub(crate) fn new(runtime: Handle, inner: T) -> Self {
        Self { runtime, inner }
    }
}

impl<F: Future + Unpin> Future for InRuntime<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Self { runtime, inner } = &mut *self;
        let _within = runtime.enter();
        Pin::new(inner).poll(context)
    }
}

impl<B: Body + Unpin> Body for InRuntime<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        let Self { runtime, inner } = &mut *self;
        let _within = runtime.enter();
        Pin::new(inner).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{collections::BTreeMap, sync::mpsc, time::Duration};

    #[tokio::test]
    async fn connections_are_spread_evenly_and_end_with_their_threads() {
        let pool = ConnectionThreads::start();
        let (sender, threads) = mpsc::channel();
        let (running, mut ended) = tokio::sync::mpsc::channel::<()>(1);
        for _ in 0..3 * pool.0.len() {
            let (sender, running) = (sender.clone(), running.clone());
            pool.spawn(async move {
                sender.send(thread::current().name().map(str::to_owned)).unwrap();
                std::future::pending::<()>().await;
                drop(running);
            });
        }
        let mut counts = BTreeMap::new();
        for _ in 0..3 * pool.0.len() {
            *counts.entry(threads.recv_timeout(Duration::from_secs(10)).unwrap()).or_insert(0) += 1;
        }
        assert_eq!(counts.len(), pool.0.len());
        assert!(counts.values().all(|&count| count == 3), "{counts:?}");
        drop((pool, running));
        assert!(ended.recv().await.is_none());
    }
}
