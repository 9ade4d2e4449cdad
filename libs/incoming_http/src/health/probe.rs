//! Runs a blocking check on request. A disk that hangs holds up neither the response nor more than one thread.

use microtome_proto::internal::Aged;
use parking_lot::Mutex;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// How long a request waits for its check.
const WAIT: Duration = Duration::from_secs(2);
/// A check that took less is repeated for every request.
const CHEAP: Duration = Duration::from_millis(100);

/// A check and its last result.
pub struct Probe<T> {
    pause_factor: u32,
    /// Locked during a check.
    paused_until: Arc<tokio::sync::Mutex<Instant>>,
    last: Arc<Mutex<Option<(Instant, T)>>>,
}

impl<T: Clone + Send + 'static> Probe<T> {
    /// A slow check is followed by a pause of `pause_factor` times its duration.
    pub fn new(pause_factor: u32) -> Self {
        Self { pause_factor, paused_until: Arc::new(Instant::now().into()), last: Arc::default() }
    }

    /// Returns the result of `check`, or the last one if it takes too long, pauses or gives none.
    pub async fn run(&self, check: impl FnOnce() -> Option<T> + Send + 'static) -> Option<Aged<T>> {
        self.run_within(WAIT, check).await
    }

    /// Like [`Self::run`], with another time to wait.
    pub async fn run_within(
        &self,
        wait: Duration,
        check: impl FnOnce() -> Option<T> + Send + 'static,
    ) -> Option<Aged<T>> {
        let (last, pause_factor) = (Arc::clone(&self.last), self.pause_factor);
        let refresh = async {
            let mut paused_until = Arc::clone(&self.paused_until).lock_owned().await;
            tokio::task::spawn_blocking(move || {
                let started = Instant::now();
                if started >= *paused_until
                    && let Some(value) = check()
                {
                    *last.lock() = Some((started, value));
                    *paused_until = Instant::now() + started.elapsed().saturating_sub(CHEAP) * pause_factor;
                }
            })
            .await
        };
        let _ = tokio::time::timeout(wait, refresh).await;
        let (started, value) = self.last.lock().clone()?;
        Some(Aged { age_ms: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX), value })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_check_that_hangs_leaves_the_last_result_to_age_and_starts_no_other() {
        let probe = Probe::new(0);
        probe.run(|| Some(1)).await;
        let (release, hang) = std::sync::mpsc::channel();
        let (hung, next) = tokio::join!(probe.run(move || hang.recv().ok()), probe.run(|| Some(3)));
        for result in [hung.unwrap(), next.unwrap()] {
            assert!(result.value == 1 && result.age_ms >= 2_000, "{result:?}");
        }
        release.send(2).unwrap();
        assert_eq!(probe.run(|| Some(4)).await.unwrap().value, 4);
    }
}
