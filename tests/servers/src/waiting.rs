//! Waits for a condition. If it never holds, the failure shows what the last attempt passed to [`saw`].

use std::{
    cell::RefCell,
    fmt::{Debug, Write as _},
    thread,
    time::{Duration, Instant},
};

/// For anything that a test expects. Generous, because test machines are busy.
pub const TIMEOUT: Duration = Duration::from_secs(240);
const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_millis(250);

tokio::task_local! {
    /// Exists only during the last attempt, so that the others format nothing.
    static SEEN: RefCell<String>;
}

/// Polls until it gets a value. Panics after [`TIMEOUT`].
pub async fn eventually<T, F: Future<Output = Option<T>>>(what: &str, poll: impl FnMut() -> F) -> T {
    within(TIMEOUT, what, poll).await
}

async fn within<T, F: Future<Output = Option<T>>>(timeout: Duration, what: &str, mut poll: impl FnMut() -> F) -> T {
    let start = Instant::now();
    while start.elapsed() < timeout {
        if let Some(value) = poll().await {
            return value;
        }
        tokio::time::sleep(pause(start)).await;
    }
    Box::pin(SEEN.scope(RefCell::default(), async { poll().await.unwrap_or_else(|| give_up(what)) })).await
}

/// [`eventually`] outside async code, where polls start other programs.
pub fn eventually_blocking<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    while start.elapsed() < TIMEOUT {
        if let Some(value) = poll() {
            return value;
        }
        thread::sleep(PAUSE_MAX);
    }
    SEEN.sync_scope(RefCell::default(), || poll().unwrap_or_else(|| give_up(what)))
}

/// Polls take the servers' CPU time, so a long wait makes fewer.
fn pause(start: Instant) -> Duration {
    (start.elapsed() / 30).clamp(PAUSE_MIN, PAUSE_MAX)
}

fn give_up(what: &str) -> ! {
    panic!("timed out: {what}{}", SEEN.with(RefCell::take));
}

/// Returns `value`, which a wait will show if it fails.
pub fn saw<T: Debug>(value: T) -> T {
    note(&value);
    value
}

fn note(value: &dyn Debug) {
    let _ = SEEN.try_with(|seen| write!(seen.borrow_mut(), "\nlast saw: {value:?}"));
}

/// [`saw`] for results.
pub trait Seen<T> {
    /// Like [`Result::ok`], but a wait that fails will show the value or the error.
    fn seen(self) -> Option<T>;
}

impl<T: Debug, E: Debug> Seen<T> for Result<T, E> {
    fn seen(self) -> Option<T> {
        saw(self).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic = "timed out: two replicas\nlast saw: 1\nlast saw: Err(\"refused\")"]
    fn a_wait_that_fails_says_what_it_last_saw() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(within(3 * PAUSE_MIN, "two replicas", || async {
            saw(1);
            Err::<(), _>("refused").seen()
        }));
    }
}
