//! Spans, which end when they are dropped.

use super::{
    context::{ActiveTrace, SpanContext},
    exporter::SpanQueue,
};
use http::{Method, StatusCode};
use std::time::{Duration, Instant, SystemTime};

/// Other methods are text from the caller, and are recorded as `_OTHER`.
const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

/// The kind of work that a span measures.
pub(super) enum Operation {
    /// A request, until its response headers are ready. It has no status if the caller disconnected first.
    Request { method: &'static str, route: Option<String>, status: Option<StatusCode> },
    /// A step in handling a request.
    Step(&'static str),
}

/// The contents of a span.
pub(super) struct SpanData {
    pub(super) context: SpanContext,
    pub(super) parent_id: Option<u64>,
    pub(super) operation: Operation,
    pub(super) started_at: SystemTime,
    pub(super) duration: Duration,
}

/// Measures the time until it is dropped. Does nothing outside a recorded trace.
#[must_use]
pub struct Span(Option<Box<(SpanData, Instant, SpanQueue)>>);

impl Span {
    /// Starts a step of the current request. The name is a constant, so that it cannot contain user data.
    pub fn step(name: &'static str) -> Self {
        let Some(trace) = ActiveTrace::current().filter(|trace| trace.context.is_sampled) else { return Self(None) };
        Self::start(trace.context.child(), Some(trace.context), Operation::Step(name), trace.queue)
    }

    pub(super) fn of_request(
        trace: &ActiveTrace,
        parent: Option<SpanContext>,
        method: &Method,
        route: Option<&str>,
    ) -> Self {
        if !trace.context.is_sampled {
            return Self(None);
        }
        let method = METHODS.into_iter().find(|known| *known == method.as_str()).unwrap_or("_OTHER");
        let operation = Operation::Request { method, route: route.map(str::to_owned), status: None };
        Self::start(trace.context, parent, operation, trace.queue.clone())
    }

    fn start(context: SpanContext, parent: Option<SpanContext>, operation: Operation, queue: SpanQueue) -> Self {
        let parent_id = parent.map(|parent| parent.span_id);
        let data = SpanData { context, parent_id, operation, started_at: SystemTime::now(), duration: Duration::ZERO };
        Self(Some(Box::new((data, Instant::now(), queue))))
    }

    pub(super) fn set_status(&mut self, code: StatusCode) {
        if let Some((SpanData { operation: Operation::Request { status, .. }, .. }, ..)) = self.0.as_deref_mut() {
            *status = Some(code);
        }
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        if let Some(active) = self.0.take() {
            let (data, start, queue) = *active;
            queue.push(SpanData { duration: start.elapsed(), ..data });
        }
    }
}
