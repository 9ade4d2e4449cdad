//! `export --follow`: keeps exported folders up to date.
//!
//! After an initial full synchronisation, cluster events drive the updates. If events may have been missed, for example
//! after a lost connection, everything is synchronised again.

use super::{ExportArgs, space::SpaceTree};
use crate::{
    commands::Context,
    failure::{ExitStatus, Interrupted, report},
    terminal::note,
};
use futures_util::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use microtome_client::{Client, ClientError};
use microtome_proto::{MaterialId, event::Event, material::Material};
use std::{collections::BTreeMap, path::Path, time::Duration};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::mpsc::{self, error::TrySendError},
    time::{Instant, sleep, timeout, timeout_at},
};

/// Servers close event streams after five minutes, so a new one is opened earlier.
const RENEW_AFTER: Duration = Duration::from_secs(200);
/// How long the old stream is still read after a renewal.
const OVERLAP: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// Changes within this interval are applied together.
const DEBOUNCE: Duration = Duration::from_millis(200);
const EVENT_BUFFER: usize = 1024;
/// Delay of the full synchronisation that follows a failure.
const RESYNC_DELAY: Duration = Duration::from_secs(60);

/// Follows the spaces until interrupted.
pub(super) async fn run(context: &Context, options: &ExportArgs) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let (sender, events) = mpsc::channel(EVENT_BUFFER);
    let listening = tokio::spawn(listen(context.client.clone(), sender));
    let ended = tokio::select! {
        ended = follow(context, options, events) => ended,
        _ = interrupt.recv() => {
            let text = format!("stopped updating {}: run the same command to resume", options.dir().display());
            Err(Interrupted(text).into())
        }
    };
    listening.abort();
    ended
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

async fn follow(
    context: &Context,
    options: &ExportArgs,
    mut events: mpsc::Receiver<Result<Event, ClientError>>,
) -> anyhow::Result<()> {
    let mut trees = BTreeMap::new();
    let mut sync_at: Option<Instant> = None;
    loop {
        let first = match sync_at {
            Some(at) => timeout_at(at, events.recv()).await.unwrap_or(Some(Ok(Event::Missed))),
            None => events.recv().await,
        };
        let Some(first) = first else { anyhow::bail!("the event stream has stopped") };
        let changes = gather(first?, &mut events).await?;
        if changes.iter().any(|change| matches!(change, Event::Missed)) {
            let all_succeeded = sync_all(context, options, &mut trees).await?;
            sync_at = (!all_succeeded).then(|| Instant::now() + RESYNC_DELAY);
            continue;
        }
        for change in latest(changes) {
            if let Err(error) = apply(context, options, &mut trees, change).await {
                report(&error);
                sync_at.get_or_insert(Instant::now() + RESYNC_DELAY);
            }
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

/// Keeps only the last change of each material.
fn latest(changes: Vec<Event>) -> impl Iterator<Item = (MaterialId, Option<Box<Material>>)> {
    let mut last = BTreeMap::new();
    for change in changes {
        match change {
            Event::Material(material) => last.insert(material.id.clone(), Some(material)),
            Event::MaterialDeleted(id) => last.insert(id, None),
            _ => None,
        };
    }
    last.into_iter()
}

/// Synchronises all spaces. Returns true if all succeeded.
async fn sync_all<'a>(
    context: &'a Context,
    options: &'a ExportArgs,
    trees: &mut BTreeMap<String, SpaceTree<'a>>,
) -> anyhow::Result<bool> {
    let spaces = match options.spaces(context).await {
        Ok(spaces) => spaces,
        Err(error) if ExitStatus::of(&error) == ExitStatus::Unreachable => {
            report(&error);
            return Ok(false);
        }
        Err(error) => return Err(error),
    };
    trees.retain(|space, _| spaces.contains(space));
    let mut all_succeeded = true;
    for space in spaces {
        let tree = options.tree(context, &space);
        let synced = match tree {
            Ok(mut tree) => tree.sync().await.map(|synced| (tree, synced)),
            Err(error) => Err(error),
        };
        match synced {
            Ok((tree, synced)) => {
                let is_new = trees.insert(space.clone(), tree).is_none();
                if synced.linked + synced.copied + synced.removed > 0 || is_new {
                    note(&format!("{space}: {}", synced.describe()));
                }
            }
            Err(error) => {
                report(&error.context(space));
                all_succeeded = false;
            }
        }
    }
    Ok(all_succeeded)
}

/// Applies one change.
async fn apply<'a>(
    context: &'a Context,
    options: &'a ExportArgs,
    trees: &mut BTreeMap<String, SpaceTree<'a>>,
    (id, material): (MaterialId, Option<Box<Material>>),
) -> anyhow::Result<()> {
    // A file leaves its space when it is deleted, trashed or moved to a case.
    let material = material.filter(|material| material.trashed_until.is_none());
    let space = material.as_ref().and_then(|material| material.terms.space.clone());
    for (_, tree) in trees.iter_mut().filter(|(name, _)| Some(*name) != space.as_ref()) {
        if let Some(path) = tree.forget(&id)? {
            print_change(context, "removed", &path)?;
        }
    }
    let Some((material, space)) = material.zip(space) else { return Ok(()) };
    if let Some(tree) = trees.get_mut(&space) {
        return match tree.update(&material).await? {
            Some(path) => print_change(context, "written", &path),
            None => Ok(()),
        };
    }
    if options.is_selected(&space) && material.blake3.is_some() {
        let mut tree = options.tree(context, &space)?;
        tree.sync().await?;
        print_change(context, "written", &options.dir_of(&space))?;
        trees.insert(space, tree);
    }
    Ok(())
}

fn print_change(context: &Context, action: &str, path: &Path) -> anyhow::Result<()> {
    match context.terminal.json {
        true => context.terminal.record(&serde_json::json!({ action: path })),
        false => context.terminal.line(&format!("{action} {}", path.display())),
    }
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
