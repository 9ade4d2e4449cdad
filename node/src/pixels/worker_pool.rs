//! A pool for blocking work with limits on concurrency and queue length. Excess requests get `too_many_requests`.
//!
//! Queueing happens in the request's future. If the viewer disconnects, the future is dropped and the work never
//! starts.

use microtome_proto::{Code, Problem};
use microtome_server::traces::SPANS;
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::sync::Semaphore;

/// Maximum time in the queue.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// Limits the use of tokio's blocking threads.
pub(crate) struct BlockingPool {
    name: &'static str,
    permits: Arc<Semaphore>,
    waiting: AtomicUsize,
    waiting_max: usize,
}

impl BlockingPool {
    pub(crate) fn new(name: &'static str, permits: usize, waiting_max: usize) -> Self {
        Self { name, permits: Arc::new(Semaphore::new(permits)), waiting: AtomicUsize::new(0), waiting_max }
    }

    pub(crate) fn queue_length(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    /// Runs `work` on a blocking thread once a permit is available.
    ///
    /// # Errors
    /// `too_many_requests` if the queue is full or the wait times out, `internal` if `work` panics.
    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Problem> {
        let permit = match Arc::clone(&self.permits).try_acquire_owned() {
            Ok(permit) => permit,
            Err(_) => self.wait().await?,
        };
        let _span = tracing::info_span!(target: SPANS, "image work");
        let done = tokio::task::spawn_blocking(move || {
            let done = work();
            drop(permit);
            done
        });
        done.await.map_err(|error| {
            tracing::error!(pool = self.name, %error, "image task panicked or was cancelled");
            Problem::new(Code::Internal, "image processing failed unexpectedly")
        })
    }

    async fn wait(&self) -> Result<tokio::sync::OwnedSemaphorePermit, Problem> {
        let _span = tracing::info_span!(target: SPANS, "image queue");
        let waiting = QueueGuard::enter(&self.waiting);
        if waiting.before >= self.waiting_max {
            return Err(self.busy());
        }
        match tokio::time::timeout(WAIT_MAX, Arc::clone(&self.permits).acquire_owned()).await {
            Ok(Ok(permit)) => Ok(permit),
            Ok(Err(_)) => Err(Problem::new(Code::NotReady, "the node is stopping")),
            Err(_) => Err(self.busy()),
        }
    }

    fn busy(&self) -> Problem {
        Problem::new(
            Code::TooManyRequests,
            format!("{} requests are already waiting for {}", self.waiting_max, self.name),
        )
    }
}

/// Counts a queued request until dropped.
struct QueueGuard<'a> {
    counter: &'a AtomicUsize,
    before: usize,
}

impl<'a> QueueGuard<'a> {
    fn enter(counter: &'a AtomicUsize) -> Self {
        let before = counter.fetch_add(1, Ordering::Relaxed);
        Self { counter, before }
    }
}

impl Drop for QueueGuard<'_> {
    fn drop(&mut self) {
        self.counter.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{atomic::AtomicBool, mpsc};

    /// A running task that blocks until it is released.
    struct BlockedTask {
        go: mpsc::Sender<()>,
        work: tokio::task::JoinHandle<Result<(), Problem>>,
    }

    impl BlockedTask {
        async fn end(self) {
            self.go.send(()).unwrap();
            self.work.await.unwrap().unwrap();
        }
    }

    async fn blocked(pool: &Arc<BlockingPool>) -> BlockedTask {
        let (go, gate) = mpsc::channel::<()>();
        let (started, has_started) = tokio::sync::oneshot::channel();
        let pool = Arc::clone(pool);
        let work = tokio::spawn(async move {
            pool.run(move || {
                let _ = started.send(());
                let _ = gate.recv();
            })
            .await
        });
        has_started.await.unwrap();
        BlockedTask { go, work }
    }

    #[tokio::test]
    async fn rejects_work_when_the_queue_is_full() {
        let pool = Arc::new(BlockingPool::new("pixels", 1, 0));
        let blocked = blocked(&pool).await;
        let problem = pool.run(|| ()).await.unwrap_err();
        assert_eq!((problem.code, problem.retry_after_s), (Code::TooManyRequests, Some(1)));
        blocked.end().await;
        pool.run(|| ()).await.unwrap();
    }

    #[tokio::test]
    async fn cancelled_work_never_starts() {
        let pool = Arc::new(BlockingPool::new("pixels", 1, 1));
        let blocked = blocked(&pool).await;
        let ran = Arc::new(AtomicBool::new(false));
        let gone = {
            let (pool, ran) = (Arc::clone(&pool), Arc::clone(&ran));
            tokio::spawn(async move { pool.run(move || ran.store(true, Ordering::SeqCst)).await })
        };
        while pool.waiting.load(Ordering::SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
        gone.abort();
        assert!(gone.await.unwrap_err().is_cancelled());
        blocked.end().await;
        pool.run(|| ()).await.unwrap();
        assert!(!ran.load(Ordering::SeqCst));
        assert_eq!(pool.waiting.load(Ordering::SeqCst), 0);
    }
}
