//! Turns the spans of `tracing` into those of a trace. It never reads their fields.

use super::{
    context::SpanContext,
    exporter::SpanQueue,
    span::{Operation, SpanData},
};
use http::{HeaderValue, StatusCode};
use std::{
    sync::OnceLock,
    time::{Duration, Instant, SystemTime},
};
use tracing::{
    Span, Subscriber,
    span::{Attributes, Id},
};
use tracing_subscriber::{
    Layer, Registry,
    layer::Context,
    registry::{LookupSpan, SpanRef},
};

/// The target of the spans that are exported. One with `parent: None` starts a trace, and others join their parent's.
pub const SPANS: &str = "spans";

/// Set if traces are configured. Like the subscriber, there is one per process.
pub(super) static RECORDER: OnceLock<Recorder> = OnceLock::new();

pub(super) struct Recorder {
    pub(super) queue: SpanQueue,
    pub(super) sample_percent: u32,
}

/// A sampled span that has not ended.
struct OpenSpan {
    data: SpanData,
    start: Instant,
}

/// The layer that a server's subscriber needs for traces.
pub struct TraceLayer;

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for TraceLayer {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        if let Some(recorder) = RECORDER.get()
            && attributes.metadata().target() == SPANS
            && let Some(span) = context.span(id)
        {
            let parent = context_of(&span);
            if parent.is_some() || attributes.is_root() {
                recorder.start(&span, parent, Operation::Step(span.name()));
            }
        }
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        if let Some(recorder) = RECORDER.get()
            && let Some(span) = context.span(&id)
        {
            recorder.end(&span, None);
        }
    }
}

impl Recorder {
    pub(super) fn start<'a>(
        &self,
        span: &SpanRef<'a, impl LookupSpan<'a>>,
        parent: Option<SpanContext>,
        operation: Operation,
    ) {
        let context = parent
            .map_or_else(|| SpanContext::root(rand::random_range(0..100) < self.sample_percent), SpanContext::child);
        let (mut extensions, parent_id) = (span.extensions_mut(), parent.map(|parent| parent.span_id));
        extensions.replace(context);
        if context.is_sampled {
            let data =
                SpanData { context, parent_id, operation, started_at: SystemTime::now(), duration: Duration::ZERO };
            extensions.replace(OpenSpan { data, start: Instant::now() });
        }
    }

    /// A request ends with its response, although tasks that it has spawned may keep its span open.
    pub(super) fn end<'a>(&self, span: &SpanRef<'a, impl LookupSpan<'a>>, response: Option<StatusCode>) {
        let Some(OpenSpan { mut data, start }) = span.extensions_mut().remove() else { return };
        if let Operation::Request { status, .. } = &mut data.operation {
            *status = response;
        }
        self.queue.push(SpanData { duration: start.elapsed(), ..data });
    }
}

fn context_of<'a>(span: &SpanRef<'a, impl LookupSpan<'a>>) -> Option<SpanContext> {
    span.scope().find_map(|span| span.extensions().get().copied())
}

/// Calls `read` if traces are configured.
pub(super) fn with_recorder<T>(span: &Span, read: impl FnOnce(&Recorder, &SpanRef<'_, Registry>) -> T) -> Option<T> {
    let recorder = RECORDER.get()?;
    span.with_subscriber(|(id, subscriber)| Some(read(recorder, &subscriber.downcast_ref::<Registry>()?.span(id)?)))?
}

/// Returns the `traceparent` for a request to another server of the cluster, if the current span is part of a trace.
pub fn trace_parent() -> Option<HeaderValue> {
    with_recorder(&Span::current(), |_, span| context_of(span))??.to_header()
}
