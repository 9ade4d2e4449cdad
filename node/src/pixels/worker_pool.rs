//! A pool for blocking work with limits on concurrency and queue length. Excess requests get `too_many_requests`.
//!
//! Queueing happens in the request's future. If the viewer disconnects, the future is dropped and the work never
//! starts. Work for a disk that lags gives up its place in the pool, so that the other disks are not kept waiting.

use crate::storage::disk::latency::{DiskLatency, POLL_INTERVAL};
use microtome_incoming_http::traces::SPANS;
use microtome_proto::{Code, Problem};
use parking_lot::Mutex;
use std::{
    pin::pin,
    sync::{
        Arc, Weak,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{AcquireError, OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

/// Maximum time in the queue.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// Limits the use of tokio's blocking threads.
pub(crate) struct BlockingPool {
    name: &'static str,
    permits: Arc<Semaphore>,
    running: Mutex<Vec<Weak<Running>>>,
    waiting: AtomicUsize,
    waiting_max: usize,
}

struct Running {
    disk: Arc<DiskLatency>,
    permit: Mutex<Option<OwnedSemaphorePermit>>,
}

impl BlockingPool {
    pub(crate) fn new(name: &'static str, permits: usize, waiting_max: usize) -> Self {
        Self {
            name,
            permits: Arc::new(Semaphore::new(permits)),
            running: Mutex::default(),
            waiting: AtomicUsize::new(0),
            waiting_max,
        }
    }

    pub(crate) fn queue_length(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    /// Runs `work`, which reads from `disk`, on a blocking thread once a permit is available.
    ///
    /// # Errors
    /// `too_many_requests` if the queue is full or the wait times out, `internal` if `work` panics.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        disk: Arc<DiskLatency>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let permit = self.admit(disk).await?;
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

    async fn admit(&self, disk: Arc<DiskLatency>) -> Result<Arc<Running>, Problem> {
        let permit = match Arc::clone(&self.permits).try_acquire_owned() {
            Ok(permit) => permit,
            Err(_) => self.wait().await?,
        };
        if disk.lags() {
            drop(permit);
            let Ok(Ok(permit)) = timeout(WAIT_MAX, Arc::clone(&disk.own_threads).acquire_owned()).await else {
                return Err(Problem::new(Code::TooManyRequests, "too many reads wait for a slow disk of the node"));
            };
            return Ok(Arc::new(Running { disk, permit: Mutex::new(Some(permit)) }));
        }
        let admitted = Arc::new(Running { disk, permit: Mutex::new(Some(permit)) });
        let mut running = self.running.lock();
        running.retain(|work| work.strong_count() > 0);
        running.push(Arc::downgrade(&admitted));
        Ok(admitted)
    }

    async fn next_permit(&self) -> Result<OwnedSemaphorePermit, AcquireError> {
        let mut acquiring = pin!(Arc::clone(&self.permits).acquire_owned());
        loop {
            if let Ok(acquired) = timeout(2 * POLL_INTERVAL, &mut acquiring).await {
                return acquired;
            }
            for work in self.running.lock().iter().filter_map(Weak::upgrade).filter(|work| work.disk.lags()) {
                work.permit.lock().take();
            }
        }
    }

    async fn wait(&self) -> Result<OwnedSemaphorePermit, Problem> {
        let _span = tracing::info_span!(target: SPANS, "image queue");
        let waiting = QueueGuard::enter(&self.waiting);
        if waiting.before >= self.waiting_max {
            let detail =
                format!("the node is busy: {} requests are already waiting for {}", self.waiting_max, self.name);
            return Err(Problem::new(Code::TooManyRequests, detail));
        }
        match timeout(WAIT_MAX, self.next_permit()).await {
            Ok(Ok(permit)) => Ok(permit),
            Ok(Err(_)) => Err(Problem::new(Code::NotReady, "the node is stopping")),
            Err(_) => Err(self.timed_out()),
        }
    }

    fn timed_out(&self) -> Problem {
        Problem::new(
            Code::TooManyRequests,
            format!(
                "the node is busy: the request gave up after {} seconds of waiting for {}",
                WAIT_MAX.as_secs(),
                self.name
            ),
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
            pool.run(Arc::default(), move || {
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
        let problem = pool.run(Arc::default(), || ()).await.unwrap_err();
        assert_eq!((problem.code, problem.retry_after_s), (Code::TooManyRequests, Some(1)));
        blocked.end().await;
        pool.run(Arc::default(), || ()).await.unwrap();
    }

    #[tokio::test]
    async fn cancelled_work_never_starts() {
        let pool = Arc::new(BlockingPool::new("pixels", 1, 1));
        let blocked = blocked(&pool).await;
        let ran = Arc::new(AtomicBool::new(false));
        let gone = {
            let (pool, ran) = (Arc::clone(&pool), Arc::clone(&ran));
            tokio::spawn(async move { pool.run(Arc::default(), move || ran.store(true, Ordering::SeqCst)).await })
        };
        while pool.waiting.load(Ordering::SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
        gone.abort();
        assert!(gone.await.unwrap_err().is_cancelled());
        blocked.end().await;
        pool.run(Arc::default(), || ()).await.unwrap();
        assert!(!ran.load(Ordering::SeqCst));
        assert_eq!(pool.waiting.load(Ordering::SeqCst), 0);
    }
}
