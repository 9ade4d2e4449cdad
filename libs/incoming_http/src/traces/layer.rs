//! Chooses the spans of `tracing` that become those of a trace.

use opentelemetry::{
    Context,
    global::{self, BoxedSpan},
    trace::{SpanBuilder, TraceContextExt as _, Tracer},
};
use std::sync::atomic::{AtomicBool, Ordering};
use tracing::{Metadata, Subscriber, level_filters::LevelFilter, subscriber::Interest};
use tracing_subscriber::{Layer, filter::DynFilterFn, registry::LookupSpan};

/// The target of the spans that are exported.
pub const SPANS: &str = "spans";
/// The spans that can start a trace. Others are exported only as part of one.
const TRACE_STARTS: [&str; 3] = ["request", "run", "clone"];

/// Set if traces are configured. Like the subscriber, this holds for the whole process.
pub(super) static IS_TRACING: AtomicBool = AtomicBool::new(false);

/// Returns the layer that a server's subscriber needs for traces. It sees no line of the log.
pub fn trace_layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    let filter = DynFilterFn::new(|metadata, _| is_traced(metadata))
        .with_callsite_filter(|metadata| if is_ours(metadata) { Interest::sometimes() } else { Interest::never() })
        .with_max_level_hint(LevelFilter::INFO);
    tracing_opentelemetry::layer().with_tracer(GlobalTracer).with_tracked_inactivity(false).with_filter(filter)
}

fn is_ours(metadata: &Metadata<'_>) -> bool {
    metadata.is_span() && metadata.target() == SPANS
}

fn is_traced(metadata: &Metadata<'_>) -> bool {
    if !IS_TRACING.load(Ordering::Relaxed) || !is_ours(metadata) {
        return false;
    }
    TRACE_STARTS.contains(&metadata.name()) || Context::map_current(Context::has_active_span)
}

/// Looks the tracer up for each span, because the log starts before a server knows its name and settings.
struct GlobalTracer;

impl Tracer for GlobalTracer {
    type Span = BoxedSpan;

    fn build_with_context(&self, builder: SpanBuilder, parent: &Context) -> BoxedSpan {
        global::tracer("microtome").build_with_context(builder, parent)
    }
}
