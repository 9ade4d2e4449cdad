//! What is exported of a span.

use super::context::SpanContext;
use http::StatusCode;
use std::time::{Duration, SystemTime};

/// The kind of work that a span measures.
pub(super) enum Operation {
    /// A request, until its response headers are ready. It has no status if the caller disconnected first.
    Request { method: &'static str, route: Option<String>, status: Option<StatusCode> },
    /// Any other span, by its name, which is a constant of this program.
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
