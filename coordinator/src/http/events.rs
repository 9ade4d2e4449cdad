//! `/v1/events`: a stream of changes as server-sent events, filtered by the listener's read access.

use super::{App, Shared, audit::clinical_data::Reader, response_url_rewriting::HasAddresses};
use crate::{
    change_broadcast::ChangedObject,
    core::{
        access::{Action, Resource, Subject},
        accounts::records::Cases,
        batches::records::Batches,
        materials::records::Materials,
        runs::records::Runs,
        state::reader::TableReader as _,
        worklist::views::name_if_allowed,
    },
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
use microtome_server::{ClientAddresses, auth::Caller};
use std::{
    collections::{BTreeSet, VecDeque},
    convert::Infallible,
    fmt::Display,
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
const DEBOUNCE: Duration = Duration::from_millis(100);
/// Interval at which an idle stream rechecks leadership and authorisation.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Streams end after this time, so that clients reconnect and authenticate again.
const STREAM_LIFETIME: Duration = Duration::from_secs(300);
/// Keep-alive interval. Proxies close idle connections.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// Disables response buffering in nginx and compatible proxies.
pub(super) const UNBUFFERED: HeaderName = HeaderName::from_static("x-accel-buffering");

struct EventListener {
    app: Arc<App>,
    caller: Caller,
    reader: Reader,
    client: ClientAddresses,
    changes: Receiver<ChangedObject>,
    pending: VecDeque<sse::Event>,
    until: Instant,
}

pub(super) async fn listen(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
) -> Result<Response, Problem> {
    let changes = app.group.changes().subscribe();
    let listener = EventListener {
        app,
        caller,
        reader,
        client,
        changes,
        pending: VecDeque::new(),
        until: Instant::now() + STREAM_LIFETIME,
    };
    let events = futures_util::stream::unfold(listener, |mut listener| async move {
        let event = listener.next().await?;
        Some((Ok::<_, Infallible>(event), listener))
    });
    let mut response = Sse::new(events).keep_alive(KeepAlive::new().interval(KEEP_ALIVE_INTERVAL)).into_response();
    response.headers_mut().insert(UNBUFFERED, HeaderValue::from_static("no"));
    Ok(response)
}

/// Encodes an event. Its kind becomes the SSE event name, on which browsers dispatch.
fn to_sse(event: &Event) -> sse::Event {
    let json = serde_json::to_value(event).unwrap_or_default();
    let data = json.get("data").map(ToString::to_string).unwrap_or_else(|| "{}".to_owned());
    sse::Event::default().event(json["event"].as_str().unwrap_or_default()).data(data)
}

/// For kinds that are no variants of [`Event`], because programs match on that exhaustively.
fn with_id(kind: &str, id: &dyn Display) -> sse::Event {
    sse::Event::default().event(kind).data(format!("\"{id}\""))
}

impl EventListener {
    /// Returns the next event, or `None` once this coordinator is no longer the leader or the session has ended.
    async fn next(&mut self) -> Option<sse::Event> {
        loop {
            if let Some(event) = self.pending.pop_front() {
                return Some(event);
            }
            let first = timeout(RECHECK_INTERVAL, self.changes.recv()).await;
            if self.app.group.leader() != Leader::Local || self.until <= Instant::now() {
                return None;
            }
            self.app.subject(&self.caller).ok()?;
            let mut changed = BTreeSet::new();
            match first {
                Err(_) => continue,
                Ok(Err(RecvError::Closed)) => return None,
                Ok(Err(RecvError::Lagged(_))) => return Some(to_sse(&Event::Missed)),
                Ok(Ok(first)) => changed.insert(first),
            };
            sleep(DEBOUNCE).await;
            loop {
                match self.changes.try_recv() {
                    Ok(more) => drop(changed.insert(more)),
                    Err(TryRecvError::Lagged(_)) => return Some(to_sse(&Event::Missed)),
                    Err(TryRecvError::Empty | TryRecvError::Closed) => break,
                }
            }
            let caller = self.app.subject(&self.caller).ok()?;
            for changed in changed {
                match self.event(&caller, changed) {
                    Ok(event) => self.pending.extend(event),
                    Err(problem) => tracing::debug!(%problem, "cannot build an event for a listener"),
                }
            }
            self.app.reads.until_written().await.ok()?;
        }
    }

    /// Builds an event with the object's current state, if the caller may read it.
    fn event(&self, caller: &Subject, changed: ChangedObject) -> Result<Option<sse::Event>, Problem> {
        let app = &self.app;
        let event = match changed {
            ChangedObject::Case(id) => {
                let can_read = app.read_state(|view| match view.get_record::<Cases>(&id)? {
                    Some(case) => caller.may(view, Action::See, Resource::Team(&case.team)),
                    None => Ok(false),
                })?;
                return Ok(can_read.then(|| with_id("case", &id)));
            }
            ChangedObject::Annotations(id) => {
                let Some(record) = app.read_state(|view| view.get_record::<Materials>(&id))? else { return Ok(None) };
                let can_read = app.may(caller, Action::ReadAnnotations, Resource::Material(&id, &record))?;
                return Ok(can_read.then(|| with_id("annotations", &id)));
            }
            ChangedObject::Notes(topic) => {
                let allowed = app.read_state(|view| name_if_allowed(view, caller, Action::Annotate, &topic))?;
                return Ok(allowed.map(|_| with_id("notes", &topic.id())));
            }
            ChangedObject::Run(id) => {
                // For a shard, report the split run, whose progress depends on it.
                let parent = app.read_state(|view| {
                    Ok(view.get_record::<Runs>(&id)?.and_then(|run| run.shard_of().map(|(of, _)| of.clone())))
                })?;
                let id = parent.unwrap_or(id);
                let can_read = app.read_state(|view| match view.get_record::<Runs>(&id)? {
                    Some(run) => caller.may(view, Action::See, Resource::Run(&run)),
                    None => Ok(false),
                })?;
                let run = if can_read {
                    app.read_local(|snapshot| snapshot.runs_by_id(caller, [id.clone()]))?.pop()
                } else {
                    None
                };
                self.reader.got_runs(&run);
                run.map(|run| Event::Run(Box::new(run)))
            }
            ChangedObject::Batch(id) => {
                let batch = app.read_state(|view| view.get_record::<Batches>(&id))?;
                let can_read =
                    batch.map_or(Ok(false), |batch| app.may(caller, Action::See, Resource::Batch(&batch)))?;
                let batch = if can_read { app.read_local(|snapshot| snapshot.batch(caller, &id))? } else { None };
                return Ok(
                    batch.map(|batch| sse::Event::default().event("batch").data(serde_json::json!(batch).to_string()))
                );
            }
            ChangedObject::Material(id) => match app.read_state(|view| view.get_record::<Materials>(&id))? {
                // The owner is no longer known, and the id alone reveals nothing.
                None => Some(Event::MaterialDeleted(id)),
                Some(record) if record.is_partial() => None,
                Some(record) if app.may(caller, Action::See, Resource::Material(&id, &record))? => {
                    let found = app.read_local(|snapshot| snapshot.material_for(caller, &id))?;
                    self.reader.got_files(&found);
                    let data = found.map(|found| serde_json::json!(self.with_client_addresses(found)).to_string());
                    return Ok(data.map(|data| sse::Event::default().event("material").data(data)));
                }
                Some(record) => record.is_trashed().then_some(Event::MaterialDeleted(id)),
            },
            ChangedObject::Node(id) => match app.read_local(|snapshot| snapshot.node(&id))? {
                Some(node) => Some(Event::Node(Box::new(self.with_client_addresses(node)))),
                None => Some(Event::NodeRemoved(id)),
            },
        };
        Ok(event.as_ref().map(to_sse))
    }

    fn with_client_addresses<T: HasAddresses>(&self, mut value: T) -> T {
        super::response_url_rewriting::rewrite(&self.client, &mut value);
        value
    }
}
