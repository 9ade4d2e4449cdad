//! A subscription to the changes of materials that outlasts lost connections, for commands with `--follow`.

use crate::{Client, ClientError};
use futures_util::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use microtome_proto::event::Event;
use std::time::Duration;
use tokio::{
    sync::mpsc::{self, error::TrySendError},
    time::{Instant, sleep, timeout, timeout_at},
};
use tokio_util::task::AbortOnDropHandle;

/// Servers close event streams after five minutes, so a new one is opened earlier.
const RENEW_AFTER: Duration = Duration::from_secs(200);
/// How long the old stream is still read after a renewal.
const OVERLAP: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// Changes within this interval are applied together.
const DEBOUNCE: Duration = Duration::from_millis(200);
const EVENT_BUFFER: usize = 1024;

/// The changes of materials. [`Event::Missed`] comes first, and again whenever events may have been lost.
pub(crate) struct MaterialEvents {
    events: mpsc::Receiver<Result<Event, ClientError>>,
    _listener: AbortOnDropHandle<()>,
}

impl MaterialEvents {
    pub(crate) fn subscribe(client: &Client) -> Self {
        let (sender, events) = mpsc::channel(EVENT_BUFFER);
        Self { events, _listener: AbortOnDropHandle::new(tokio::spawn(listen(client.clone(), sender))) }
    }

    /// Waits for an event, and returns it with those that closely follow it. At `deadline`, returns [`Event::Missed`].
    pub(crate) async fn next_batch(&mut self, deadline: Option<Instant>) -> anyhow::Result<Vec<Event>> {
        let first = match deadline {
            Some(at) => timeout_at(at, self.events.recv()).await.unwrap_or(Some(Ok(Event::Missed))),
            None => self.events.recv().await,
        };
        let Some(first) = first else { anyhow::bail!("the event stream has stopped") };
        Ok(gather(first?, &mut self.events).await?)
    }
}

/// Forwards cluster events. Sends [`Event::Missed`] whenever some may have been lost.
async fn listen(client: Client, sender: mpsc::Sender<Result<Event, ClientError>>) {
    let mut is_first = true;
    loop {
        let mut forwarder = match EventForwarder::open(&client).await {
            Ok(forwarder) => forwarder,
            Err(ClientError::Unreachable { .. }) => {
                sleep(RETRY_AFTER).await;
                continue;
            }
            Err(ClientError::Problem(problem)) if problem.is_retryable() => {
                sleep(RETRY_AFTER).await;
                continue;
            }
            Err(error) => {
                let _ = sender.send(Err(error)).await;
                return;
            }
        };
        // This also triggers the initial synchronisation.
        if sender.send(Ok(Event::Missed)).await.is_err() {
            return;
        }
        if !is_first {
            tracing::debug!("event stream reconnected");
        }
        is_first = false;
        while timeout(RENEW_AFTER, forwarder.forward(&sender)).await.is_err() {
            let Ok(next) = EventForwarder::open(&client).await else { break };
            tokio::spawn(std::mem::replace(&mut forwarder, next).finish(sender.clone()));
        }
        sleep(RETRY_AFTER).await;
    }
}

struct EventForwarder {
    events: BoxStream<'static, Event>,
    /// Set once the channel was full. Cancelling the blocked send loses that event and all unread ones.
    was_blocked: bool,
}

impl EventForwarder {
    async fn open(client: &Client) -> Result<Self, ClientError> {
        let events = stream::unfold(client.events().await?, |mut events| async move {
            let event = events.next().await.ok()??;
            Some((event, events))
        });
        Ok(Self { events: events.boxed(), was_blocked: false })
    }

    /// Forwards events until the stream ends.
    async fn forward(&mut self, sender: &mpsc::Sender<Result<Event, ClientError>>) {
        while let Some(event) = self.events.next().await {
            if !matches!(event, Event::Material(_) | Event::MaterialDeleted(_) | Event::Missed) {
                continue;
            }
            let is_sent = match sender.try_send(Ok(event)) {
                Ok(()) => true,
                Err(TrySendError::Full(event)) => {
                    self.was_blocked = true;
                    sender.send(event).await.is_ok()
                }
                Err(TrySendError::Closed(_)) => false,
            };
            if !is_sent {
                return;
            }
        }
    }

    /// Drains this stream after its successor was opened.
    async fn finish(mut self, sender: mpsc::Sender<Result<Event, ClientError>>) {
        let _ = timeout(OVERLAP, self.forward(&sender)).await;
        if self.was_blocked {
            let _ = sender.send(Ok(Event::Missed)).await;
        }
    }
}

/// Collects `first` and the events that closely follow it.
async fn gather(
    first: Event,
    events: &mut mpsc::Receiver<Result<Event, ClientError>>,
) -> Result<Vec<Event>, ClientError> {
    let mut changes = vec![first];
    // Check the length first, or a received event would be dropped.
    while changes.len() < EVENT_BUFFER
        && let Ok(Some(more)) = timeout(DEBOUNCE, events.recv()).await
    {
        changes.push(more?);
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gone(number: usize) -> Event {
        Event::MaterialDeleted(format!("m-{number}").parse().unwrap())
    }

    #[tokio::test]
    async fn a_renewal_that_loses_events_triggers_a_full_sync() {
        let forwarder =
            |events: Vec<Event>| EventForwarder { events: stream::iter(events).boxed(), was_blocked: false };
        let (sender, mut events) = mpsc::channel(1);
        let mut before = forwarder(vec![gone(1), gone(2)]);
        // The second event is still blocked on the full channel at the timeout.
        assert!(timeout(Duration::from_millis(20), before.forward(&sender)).await.is_err());
        tokio::spawn(before.finish(sender));
        assert_eq!(events.recv().await.unwrap().unwrap(), gone(1));
        assert_eq!(events.recv().await.unwrap().unwrap(), Event::Missed);
        assert!(events.recv().await.is_none());

        let (sender, mut events) = mpsc::channel(2);
        forwarder(vec![gone(1)]).finish(sender).await;
        assert_eq!(events.recv().await.unwrap().unwrap(), gone(1));
        assert!(events.recv().await.is_none());
    }

    #[tokio::test]
    async fn no_event_is_lost_between_two_rounds() {
        let (sender, mut events) = mpsc::channel(EVENT_BUFFER);
        for number in 1..=EVENT_BUFFER {
            sender.try_send(Ok(gone(number))).unwrap();
        }
        drop(sender);
        assert_eq!(gather(gone(0), &mut events).await.unwrap().len(), EVENT_BUFFER);
        assert_eq!(events.recv().await.unwrap().unwrap(), gone(EVENT_BUFFER));
    }
}
