//! `/v1/events`: a stream of changes as server-sent events, filtered by the listener's read access.
//!
//! Events are built when they are sent, so those of a resumed stream follow the listener's present rights.

use super::{App, Shared, response_url_rewriting::HasAddresses};
use crate::{
    change_broadcast::{ChangePosition, ChangedObject},
    core::{
        answers::worklist::name_if_allowed,
        data::{
            encoding::stored_records::StateError,
            records::{batches::Batches, cases::Cases, cluster::Meta, materials::Materials, runs::Runs},
            state::reader::{StateReader, TableReader as _},
        },
        people::access::{Action, Resource, Subject},
        storage::cluster::create_or_restore::founding,
    },
    http::safekeeping::audit::clinical_data::Reader,
    raft::Leader,
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, HeaderName, HeaderValue},
    response::{
        IntoResponse, Response,
        sse::{self, KeepAlive, Sse},
    },
};
use microtome_incoming_http::{ClientAddresses, auth::Caller};
use microtome_proto::{Problem, event::Event, protocol::HEARD_CHANGES};
use std::{collections::VecDeque, convert::Infallible, fmt::Display, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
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
/// Changes whose events are built in one go.
const BATCH_LEN: usize = 256;

/// Disables response buffering in nginx and compatible proxies.
pub(super) const UNBUFFERED: HeaderName = HeaderName::from_static("x-accel-buffering");

const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

struct EventListener {
    app: Arc<App>,
    caller: Caller,
    reader: Reader,
    client: ClientAddresses,
    news: watch::Receiver<()>,
    /// The start of its ids. See [`history`].
    history: Option<String>,
    /// The changes up to here have been looked at.
    position: ChangePosition,
    /// Whether more changes were waiting than the last batch took.
    is_behind: bool,
    /// When the last id was given out.
    told_at: Instant,
    pending: VecDeque<sse::Event>,
    until: Instant,
}

pub(super) async fn listen(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    client: ClientAddresses,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    // A new leader may not have applied all that the former one has told.
    app.group.linearize().await?;
    let mut listener = EventListener {
        news: app.group.changes().subscribe(),
        history: app.read_state(history)?,
        position: app.group.changes().end(),
        app,
        caller,
        reader,
        client,
        is_behind: true,
        told_at: Instant::now(),
        pending: VecDeque::new(),
        until: Instant::now() + STREAM_LIFETIME,
    };
    listener.begin(headers.get(LAST_EVENT_ID).filter(|id| !id.is_empty()));
    let events = futures_util::stream::unfold(listener, |mut listener| async move {
        let event = listener.next().await?;
        Some((Ok::<_, Infallible>(event), listener))
    });
    let mut response = Sse::new(events).keep_alive(KeepAlive::new().interval(KEEP_ALIVE_INTERVAL)).into_response();
    response.headers_mut().insert(UNBUFFERED, HeaderValue::from_static("no"));
    Ok(response)
}

/// Names the log in which positions count. Another cluster has another, and so has this one after a restore.
///
/// `None` while the next leader may be one that would ignore an id without saying so.
fn history(view: &dyn StateReader) -> Result<Option<String>, StateError> {
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    if meta.protocol() < HEARD_CHANGES {
        return Ok(None);
    }
    let origin = serde_json::json!([meta.cluster, meta.restored_at, founding(view)?.lineage]);
    Ok(Some(format!("{:.12}", blake3::hash(origin.to_string().as_bytes()).to_hex().as_str())))
}

/// An event that only carries an id, for a listener to whom nothing else happens.
fn position_event() -> sse::Event {
    sse::Event::default().event("position").data("{}")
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
    fn begin(&mut self, last_id: Option<&HeaderValue>) {
        let Some(last_id) = last_id else { return self.tell(position_event()) };
        let Some(position) = self.position_to_resume(last_id) else { return self.tell_gap() };
        self.position = position;
        self.tell(position_event());
    }

    fn position_to_resume(&self, id: &HeaderValue) -> Option<ChangePosition> {
        let rest = id.to_str().ok()?.strip_prefix(self.history.as_ref()?)?;
        let (entry, number) = rest.strip_prefix('-')?.split_once('-')?;
        let position = ChangePosition { entry: entry.parse().ok()?, number: number.parse().ok()? };
        self.app.group.changes().after(position, 0)?;
        Some(position)
    }

    /// Queues an event, with the present position as its id.
    fn tell(&mut self, mut event: sse::Event) {
        if let Some(history) = &self.history {
            event = event.id(format!("{history}-{}-{}", self.position.entry, self.position.number));
        }
        self.told_at = Instant::now();
        self.pending.push_back(event);
    }

    fn tell_gap(&mut self) {
        self.position = self.app.group.changes().end();
        self.tell(to_sse(&Event::Missed));
    }

    /// Returns the next event, or `None` once this coordinator is no longer the leader or the session has ended.
    async fn next(&mut self) -> Option<sse::Event> {
        loop {
            if let Some(event) = self.pending.pop_front() {
                return Some(event);
            }
            if self.is_behind {
                tokio::task::yield_now().await;
            } else if timeout(RECHECK_INTERVAL, self.news.changed()).await.is_ok() {
                sleep(DEBOUNCE).await;
            }
            if self.app.group.leader() != Leader::Local || self.until <= Instant::now() {
                return None;
            }
            let caller = self.app.subject(&self.caller).ok()?;
            if let Err(problem) = self.take_batch(&caller) {
                tracing::warn!(%problem, "cannot build an event for a listener");
                self.tell_gap();
            }
            if !self.pending.is_empty() {
                self.app.reads.until_written().await.ok()?;
            }
        }
    }

    fn take_batch(&mut self, caller: &Subject) -> Result<(), Problem> {
        self.news.mark_unchanged();
        let Some(changes) = self.app.group.changes().after(self.position, BATCH_LEN) else {
            self.tell_gap();
            return Ok(());
        };
        self.is_behind = changes.len() == BATCH_LEN;
        for (position, changed) in changes {
            self.position = position;
            match self.event(caller, changed)? {
                Some(event) => self.tell(event),
                // Otherwise the changes of others would push its last id out of reach.
                None if self.told_at.elapsed() >= KEEP_ALIVE_INTERVAL => self.tell(position_event()),
                None => {}
            }
        }
        Ok(())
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
