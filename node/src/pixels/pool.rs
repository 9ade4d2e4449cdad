//! A pool for blocking work with limits on concurrency and queue length. Excess requests get `too_many_requests`.
//!
//! Queueing happens in the request's future. If the viewer disconnects, the future is dropped and the work never
//! starts.

use microtome_proto::{Code, Problem};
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
pub(crate) struct Pool {
    name: &'static str,
    places: Arc<Semaphore>,
    waiting: AtomicUsize,
    waiting_max: usize,
}

impl Pool {
    pub(crate) fn new(name: &'static str, places: usize, waiting_max: usize) -> Self {
        Self { name, places: Arc::new(Semaphore::new(places)), waiting: AtomicUsize::new(0), waiting_max }
    }

    /// Runs `work` on a blocking thread once a permit is available.
    ///
    /// # Errors
    /// `too_many_requests` if the queue is full or the wait times out, `internal` if `work` panics.
    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Problem> {
        let place = match Arc::clone(&self.places).try_acquire_owned() {
            Ok(place) => place,
            Err(_) => self.wait().await?,
        };
        let done = tokio::task::spawn_blocking(move || {
            let done = work();
            drop(place);
            done
        });
        done.await.map_err(|error| {
            tracing::error!(pool = self.name, %error, "image task panicked or was cancelled");
            Problem::new(Code::Internal, "image processing failed unexpectedly")
        })
    }

    async fn wait(&self) -> Result<tokio::sync::OwnedSemaphorePermit, Problem> {
        let waiting = Waiting::enter(&self.waiting);
        if waiting.before >= self.waiting_max {
            return Err(self.busy());
        }
        match tokio::time::timeout(WAIT_MAX, Arc::clone(&self.places).acquire_owned()).await {
            Ok(Ok(place)) => Ok(place),
            Ok(Err(_)) => Err(Problem::new(Code::NotReady, "the node is stopping")),
            Err(_) => Err(self.busy()),
        }
    }

    fn busy(&self) -> Problem {
        Problem::new(Code::TooManyRequests, format!("{} requests are already waiting for {}", self.waiting_max, self.name))
    }
}

/// Counts a queued request until dropped.
struct Waiting<'a> {
    counter: &'a AtomicUsize,
    before: usize,
}

impl<'a> Waiting<'a> {
    fn enter(counter: &'a AtomicUsize) -> Self {
        let before = counter.fetch_add(1, Ordering::Relaxed);
        Self { counter, before }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.counter.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{atomic::AtomicBool, mpsc};

    /// A running task that blocks until it is released.
    struct Blocked {
        go: mpsc::Sender<()>,
        work: tokio::task::JoinHandle<Result<(), Problem>>,
    }

    impl Blocked {
        async fn end(self) {
            self.go.send(()).unwrap();
            self.work.await.unwrap().unwrap();
        }
    }

    async fn blocked(pool: &Arc<Pool>) -> Blocked {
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
        Blocked { go, work }
    }

    #[tokio::test]
    async fn rejects_work_when_the_queue_is_full() {
        let pool = Arc::new(Pool::new("pixels", 1, 0));
        let blocked = blocked(&pool).await;
        let problem = pool.run(|| ()).await.unwrap_err();
        assert_eq!((problem.code, problem.retry_after_s), (Code::TooManyRequests, Some(1)));
        blocked.end().await;
        pool.run(|| ()).await.unwrap();
    }

    #[tokio::test]
    async fn cancelled_work_never_starts() {
        let pool = Arc::new(Pool::new("pixels", 1, 1));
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
