//! `/v1/events`: a stream of changes as server-sent events, filtered by the listener's read access.

use super::{App, Shared, addresses::Addresses};
use crate::{
    core::{
        access::Principal,
        tables::{Batches, Materials, Runs},
        view::Typed as _,
    },
    news::Changed,
    raft::Leader,
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderName, HeaderValue},
    response::{
        IntoResponse, Response,
        sse::{self, KeepAlive, Sse},
    },
};
use microtome_proto::{Problem, event::Event};
use microtome_server::{ClientAddresses, auth::Asker};
use std::{
    collections::{BTreeSet, VecDeque},
    convert::Infallible,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::broadcast::{
        Receiver,
        error::{RecvError, TryRecvError},
    },
    time::{Instant, sleep, timeout},
};

/// Changes to one object within this window are merged into one event.
const GATHER: Duration = Duration::from_millis(100);
/// Interval at which an idle stream rechecks leadership and authorisation.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Streams end after this time, so that clients reconnect and authenticate again.
const ASKED_AGAIN_AFTER: Duration = Duration::from_secs(300);
/// Keep-alive interval. Proxies close idle connections.
const ALIVE_EVERY: Duration = Duration::from_secs(15);

/// Disables response buffering in nginx and compatible proxies.
pub(super) const UNBUFFERED: HeaderName = HeaderName::from_static("x-accel-buffering");

struct Listener {
    app: Arc<App>,
    asker: Asker,
    client: ClientAddresses,
    news: Receiver<Changed>,
    told: VecDeque<Event>,
    until: Instant,
}

/// `GET /v1/events`.
pub(super) async fn listen(
    State(app): Shared,
    Extension(asker): Extension<Asker>,
    client: ClientAddresses,
) -> Result<Response, Problem> {
    app.principal(&asker)?;
    let news = app.group.news().listen();
    let listener =
        Listener { app, asker, client, news, told: VecDeque::new(), until: Instant::now() + ASKED_AGAIN_AFTER };
    let events = futures_util::stream::unfold(listener, |mut listener| async move {
        let event = listener.next().await?;
        Some((Ok::<_, Infallible>(written(&event)), listener))
    });
    let mut response = Sse::new(events).keep_alive(KeepAlive::new().interval(ALIVE_EVERY)).into_response();
    response.headers_mut().insert(UNBUFFERED, HeaderValue::from_static("no"));
    Ok(response)
}

/// Encodes an event. Its kind becomes the SSE event name, on which browsers dispatch.
fn written(event: &Event) -> sse::Event {
    let json = serde_json::to_value(event).unwrap_or_default();
    let data = json.get("data").map(ToString::to_string).unwrap_or_else(|| "{}".to_owned());
    sse::Event::default().event(json["event"].as_str().unwrap_or_default()).data(data)
}

impl Listener {
    /// Returns the next event, or `None` once this coordinator is no longer the leader or the session has ended.
    async fn next(&mut self) -> Option<Event> {
        loop {
            if let Some(event) = self.told.pop_front() {
                return Some(event);
            }
            let first = timeout(LOOK_EVERY, self.news.recv()).await;
            if self.app.group.leader() != Leader::Own || self.until <= Instant::now() {
                return None;
            }
            let asker = self.app.principal(&self.asker).ok()?;
            let mut changed = BTreeSet::new();
            match first {
                Err(_) => continue,
                Ok(Err(RecvError::Closed)) => return None,
                Ok(Err(RecvError::Lagged(_))) => return Some(Event::Missed),
                Ok(Ok(first)) => changed.insert(first),
            };
            sleep(GATHER).await;
            loop {
                match self.news.try_recv() {
                    Ok(more) => drop(changed.insert(more)),
                    Err(TryRecvError::Lagged(_)) => return Some(Event::Missed),
                    Err(TryRecvError::Empty | TryRecvError::Closed) => break,
                }
            }
            for changed in changed {
                match self.event(&asker, changed) {
                    Ok(event) => self.told.extend(event),
                    Err(problem) => tracing::debug!(%problem, "cannot build an event for a listener"),
                }
            }
        }
    }

    /// Builds an event with the object's current state, if the caller may read it.
    fn event(&self, asker: &Principal, changed: Changed) -> Result<Option<Event>, Problem> {
        let app = &self.app;
        let everything = app.books(|view| asker.is_administrator(view))?;
        Ok(match changed {
            Changed::Run(id) => {
                // For a shard, report the split run, whose progress depends on it.
                let whole = app.books(|view| {
                    Ok(view.get_record::<Runs>(&id)?.and_then(|run| run.part_of().map(|(of, _)| of.clone())))
                })?;
                let id = whole.unwrap_or(id);
                let may = app.books(|view| match view.get_record::<Runs>(&id)? {
                    Some(run) => Ok(everything || asker.rights_on_run(view, &run)?.read),
                    None => Ok(false),
                })?;
                let run = if may { app.glance(|scene| scene.run(&id))? } else { None };
                run.map(|run| Event::Run(Box::new(run)))
            }
            Changed::Batch(id) => {
                let batch = app.books(|view| view.get_record::<Batches>(&id))?;
                let may = batch.is_some_and(|batch| everything || asker.owns(batch.owner.as_ref()));
                let batch = if may { app.glance(|scene| scene.batch(&id))? } else { None };
                batch.map(|batch| Event::Batch(Box::new(batch)))
            }
            Changed::Material(id) => match app.books(|view| view.get_record::<Materials>(&id))? {
                // The owner is no longer known, and the id alone reveals nothing.
                None => Some(Event::MaterialDeleted(id)),
                Some(record) if record.is_partial() => None,
                Some(record) if app.books(|view| asker.rights_on(view, &id, &record))?.read => {
                    app.glance(|scene| scene.material(&id))?.map(|found| Event::Material(Box::new(self.shown(found))))
                }
                Some(_) => None,
            },
            Changed::Node(id) => match app.glance(|scene| scene.node(&id))? {
                Some(node) => Some(Event::Node(Box::new(self.shown(node)))),
                None => Some(Event::NodeRemoved(id)),
            },
        })
    }

    fn shown<T: Addresses>(&self, mut told: T) -> T {
        super::addresses::rewrite(&self.client, &mut told);
        told
    }
}
