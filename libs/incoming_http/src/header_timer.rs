//! A reusable timer for hyper's header timeout, which is set for each request and rarely fires.
//!
//! Registering and removing a Tokio timer takes a lock, which is significant for responses that take microseconds.
//! Extending one is cheap, so each connection reuses a single timer.

use hyper::rt::{Sleep, Timer};
use std::{
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
    time::{Duration, Instant},
};

/// Holds the timer between deadlines.
type TimerSlot = Arc<Mutex<Option<Pin<Box<tokio::time::Sleep>>>>>;

/// The timer of one connection.
#[derive(Debug, Default)]
pub(crate) struct ReusableTimer(TimerSlot);

impl Timer for ReusableTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(Instant::now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        let kept = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        let timer = match kept {
            Some(mut timer) => {
                timer.as_mut().reset(deadline.into());
                timer
            }
            None => Box::pin(tokio::time::sleep_until(deadline.into())),
        };
        Box::pin(Deadline { timer: Some(timer), slot: Arc::clone(&self.0) })
    }
}

#[derive(Debug)]
struct Deadline {
    /// `None` only during drop.
    timer: Option<Pin<Box<tokio::time::Sleep>>>,
    slot: TimerSlot,
}

impl Sleep for Deadline {}

impl Future for Deadline {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.timer.as_mut().map_or(Poll::Ready(()), |timer| timer.as_mut().poll(context))
    }
}

impl Drop for Deadline {
    fn drop(&mut self) {
        *self.slot.lock().unwrap_or_else(PoisonError::into_inner) = self.timer.take();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_timer_is_reused_for_later_earlier_and_expired_deadlines() {
        let deadlines = ReusableTimer::default();
        for ms in [20_000, 5, 30, 20_000] {
            let start = Instant::now();
            let deadline = deadlines.sleep(Duration::from_millis(ms));
            match tokio::time::timeout(Duration::from_millis(500), deadline).await {
                Ok(()) => assert!(start.elapsed() >= Duration::from_millis(ms), "{ms} ms"),
                Err(_) => assert!(ms > 500, "{ms} ms"),
            }
            assert!(deadlines.0.lock().unwrap().is_some(), "the timer is kept");
        }
    }
}
