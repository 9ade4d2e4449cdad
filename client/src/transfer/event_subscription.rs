//! A subscription to the changes of materials that outlasts lost connections, for commands with `--follow`.

use crate::{Client, ClientError};
use microtome_proto::event::Event;
use std::time::Duration;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout, timeout_at},
};
use tokio_util::task::AbortOnDropHandle;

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

/// Forwards cluster events. Each connection goes on where the last one has ended.
async fn listen(client: Client, sender: mpsc::Sender<Result<Event, ClientError>>) {
    let mut last_id = None;
    loop {
        match client.events(last_id.as_deref()).await {
            Ok(mut events) => {
                if last_id.is_none() && sender.send(Ok(Event::Missed)).await.is_err() {
                    return;
                }
                while let Ok(Some(event)) = events.next().await {
                    let is_wanted = matches!(event, Event::Material(_) | Event::MaterialDeleted(_) | Event::Missed);
                    if is_wanted && sender.send(Ok(event)).await.is_err() {
                        return;
                    }
                }
                last_id = events.last_id().map(str::to_owned);
            }
            Err(ClientError::Unreachable { .. }) => {}
            Err(ClientError::Problem(problem)) if problem.is_retryable() => {}
            Err(error) => {
                let _ = sender.send(Err(error)).await;
                return;
            }
        }
        sleep(RETRY_AFTER).await;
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
