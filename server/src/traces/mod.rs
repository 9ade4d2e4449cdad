//! OpenTelemetry traces: one span per request, linked across servers by the header `traceparent`.
//!
//! A span holds only the method, the route's pattern, the status and constants of this program. Paths, queries, headers
//! and error details can identify a patient or contain a token, so they are never recorded. For the same reason, spans
//! are not derived from the log.
//!
//! Without [`TraceSettings`], neither the middleware nor the exporter is installed.

mod context;
mod exporter;
mod otlp;
mod span;

pub use context::{in_current_trace, trace_parent};
pub use span::Span;

use crate::{FastPath, Metrics, external_requests};
use axum::{
    Router,
    extract::{MatchedPath, Request, State},
    middleware::{Next, from_fn_with_state},
    response::Response,
};
use context::{ActiveTrace, SpanContext};
use exporter::{Exporter, SpanQueue};
use microtome_proto::proxy::TRACE_PARENT;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Where a server sends its spans, and for which share of the requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceSettings {
    url: String,
    sample_percent: u32,
}

impl TraceSettings {
    /// A `url` without a path gets OTLP's default, `/v1/traces`. A `sample_percent` above 100 counts as 100.
    ///
    /// # Errors
    /// Returns a message if the URL is invalid.
    pub fn new(url: &str, sample_percent: u32) -> Result<Self, String> {
        let uri = external_requests::parse_url(url)?;
        let url = match (uri.path(), uri.query()) {
            ("/", None) => format!("{}/v1/traces", url.trim_end_matches('/')),
            _ => url.to_owned(),
        };
        Ok(Self { url, sample_percent })
    }
}

/// Records a server's requests, if traces are configured.
pub struct Tracer(Option<(Recorder, Exporter)>);

#[derive(Clone)]
struct Recorder {
    queue: SpanQueue,
    sample_percent: u32,
}

impl Tracer {
    /// `role` is `coordinator` or `node`, and `instance` is the server's name in the traces.
    pub fn new(settings: Option<&TraceSettings>, role: &str, instance: &str, metrics: &Metrics) -> Self {
        Self(settings.map(|settings| {
            let (queue, exporter) = Exporter::new(&settings.url, otlp::resource(role, instance), metrics);
            (Recorder { queue, sample_percent: settings.sample_percent }, exporter)
        }))
    }

    /// Adds a span to the requests of all routes.
    pub fn instrument(&self, router: Router) -> Router {
        match &self.0 {
            Some((recorder, _)) => router.layer(from_fn_with_state(recorder.clone(), record)),
            None => router,
        }
    }

    /// Passes requests whose caller records a trace to the router, because the fast path has no spans.
    pub fn bypass(&self, fast_path: FastPath) -> FastPath {
        if self.0.is_none() {
            return fast_path;
        }
        Arc::new(move |request| {
            let parent = request.headers().get(TRACE_PARENT).and_then(SpanContext::parse);
            if parent.is_some_and(|parent| parent.is_sampled) { None } else { fast_path(request) }
        })
    }

    /// Sends the spans to the collector until `stop` is cancelled.
    pub async fn export(self, stop: CancellationToken) {
        if let Some((_, exporter)) = self.0 {
            exporter.run(&stop).await;
        }
    }
}

async fn record(State(recorder): State<Recorder>, mut request: Request, next: Next) -> Response {
    // Removed, so that a forwarded request names this server's span as its parent.
    let parent = request.headers_mut().remove(TRACE_PARENT).as_ref().and_then(SpanContext::parse);
    let context = match parent {
        Some(parent) => parent.child(),
        None if is_routine(request.uri().path()) => return next.run(request).await,
        None => SpanContext::root(rand::random_range(0..100) < recorder.sample_percent),
    };
    let trace = ActiveTrace { context, queue: recorder.queue };
    let route = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let mut span = Span::of_request(&trace, parent, request.method(), route);
    let response = trace.scope(next.run(request)).await;
    span.set_status(response.status());
    response
}

/// Whether requests to this path are too frequent and uniform to start a trace, such as heartbeats.
fn is_routine(path: &str) -> bool {
    path.starts_with("/internal/") || ["/healthz", "/readyz", "/metrics"].contains(&path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_without_a_path_gets_the_default_path() {
        let url = |text| TraceSettings::new(text, 1).map(|settings| settings.url);
        assert_eq!(url("http://otel:4318").unwrap(), "http://otel:4318/v1/traces");
        assert_eq!(url("http://otel:4318/").unwrap(), "http://otel:4318/v1/traces");
        assert_eq!(url("https://otel/otlp/v1/traces").unwrap(), "https://otel/otlp/v1/traces");
        assert!(url("otel:4318").is_err() && url("grpc://otel:4317").is_err());
    }
}
