//! Combines concurrent calls to one server into one request, which saves both sides most of their work per call.
//!
//! A call is sent at once unless a request is in flight. Calls that arrive meanwhile form the next request.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::{sync::oneshot, task::yield_now, time::timeout};

/// Most calls in one request.
const COMBINED_CALLS_MAX: usize = 64;
/// Longest wait for the request in flight, so that a slow one does not hold up later calls.
const WAIT_MAX: Duration = Duration::from_millis(20);

/// The calls that have joined the first call of the next request. `None` if there is no first call.
type Joined<C, R> = Mutex<Option<Vec<(C, oneshot::Sender<R>)>>>;

/// Combines calls `C` with results `R`.
#[derive(Debug)]
pub struct CallCombiner<C, R> {
    joined: Joined<C, R>,
    in_flight: tokio::sync::Mutex<()>,
}

impl<C, R> Default for CallCombiner<C, R> {
    fn default() -> Self {
        Self { joined: Mutex::default(), in_flight: tokio::sync::Mutex::default() }
    }
}

/// Ends the gathering when dropped, so that no call waits for a first call that was cancelled.
struct Gathering<'a, C, R>(&'a Joined<C, R>);

impl<C, R> Drop for Gathering<'_, C, R> {
    fn drop(&mut self) {
        self.0.lock().take();
    }
}

impl<C, R> CallCombiner<C, R> {
    /// Returns the result of `call`. `combined` sends several calls and returns their results in order. If it returns `None`
    /// or is cancelled, or if there is no other call, each caller awaits its `alone` instead.
    pub async fn call<F: Future<Output = Option<Vec<R>>>>(
        &self,
        call: C,
        alone: impl Future<Output = R>,
        combined: impl FnOnce(Vec<C>) -> F,
    ) -> R {
        let result = match self.join(call) {
            Ok(result) => result.await.ok(),
            Err(first) => {
                let gathering = Gathering(&self.joined);
                let _in_flight = timeout(WAIT_MAX, self.in_flight.lock()).await;
                // Calls that are ready to run can still join.
                yield_now().await;
                let joined = self.joined.lock().replace(Vec::new()).unwrap_or_default();
                drop(gathering);
                if joined.is_empty() {
                    return alone.await;
                }
                let (calls, senders): (Vec<_>, Vec<_>) = joined.into_iter().unzip();
                let results = combined([first].into_iter().chain(calls).collect()).await;
                let mut results = results.filter(|results| results.len() == senders.len() + 1).into_iter().flatten();
                let own = results.next();
                senders.into_iter().zip(results).for_each(|(sender, result)| drop(sender.send(result)));
                own
            }
        };
        match result {
            Some(result) => result,
            None => alone.await,
        }
    }

    /// Gives the call back if it is the first of the next request.
    fn join(&self, call: C) -> Result<oneshot::Receiver<R>, C> {
        let mut joined = self.joined.lock();
        let Some(joined) = joined.as_mut() else {
            *joined = Some(Vec::new());
            return Err(call);
        };
        let (sender, result) = oneshot::channel();
        if joined.len() + 1 < COMBINED_CALLS_MAX {
            joined.push((call, sender));
        }
        Ok(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{FutureExt as _, future::join_all};
    use std::future::{pending, ready};

    type Combiner = CallCombiner<usize, (usize, usize)>;

    /// Returns the call, and the number of calls in its request.
    async fn call(combiner: &Combiner, call: usize, is_supported: bool) -> (usize, usize) {
        let results = |calls: Vec<usize>| calls.iter().map(|call| (*call, calls.len())).collect();
        combiner.call(call, ready((call, 1)), |calls| ready(is_supported.then(|| results(calls)))).await
    }

    #[tokio::test]
    async fn concurrent_calls_share_a_request_and_get_their_own_results() {
        let combiner = Combiner::default();
        assert_eq!(call(&combiner, 7, true).await, (7, 1));
        assert_eq!(join_all((0..3).map(|nth| call(&combiner, nth, true))).await, [(0, 3), (1, 3), (2, 3)]);
        assert_eq!(join_all((0..3).map(|nth| call(&combiner, nth, false))).await, [(0, 1), (1, 1), (2, 1)]);
        let many = join_all((0..200).map(|nth| call(&combiner, nth, true))).await;
        assert!(many.iter().enumerate().all(|(nth, (call, len))| nth == *call && *len <= COMBINED_CALLS_MAX));
    }

    #[tokio::test]
    async fn a_call_outlives_a_hanging_request_and_a_cancelled_first_call() {
        let combiner = Combiner::default();
        let hanging = combiner.call(0, pending(), |_| pending());
        let later = async {
            while combiner.joined.lock().is_some() {
                yield_now().await;
            }
            let (mut first, mut second) = (call(&combiner, 1, true).boxed(), call(&combiner, 2, true).boxed());
            assert_eq!(((&mut first).now_or_never(), (&mut second).now_or_never()), (None, None));
            drop(first);
            (second.await, call(&combiner, 3, true).await)
        };
        tokio::select! {
            biased;
            _ = hanging => panic!("it cannot end"),
            results = later => assert_eq!(results, ((2, 1), (3, 1))),
        }
    }
}
