//! The span of each request, and OpenTelemetry traces, which the header `traceparent` links across servers.
//!
//! The log shows the fields of spans. A trace has only their names and a request's method, route pattern and status,
//! because ids, paths, queries, headers and error details can identify a patient or contain a token.

mod context;
mod exporter;
mod layer;
mod otlp;
mod span;

pub use layer::{SPANS, TraceLayer, trace_parent};

use crate::{FastPath, Metrics, external_requests, middleware::from_fn};
use axum::{
    Router,
    extract::{MatchedPath, Request},
    middleware::Next,
    response::Response,
};
use context::SpanContext;
use exporter::Exporter;
use layer::{RECORDER, Recorder, with_recorder};
use microtome_proto::proxy::TRACE_PARENT;
use span::Operation;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use tracing::{Instrument as _, info_span};

/// Other methods are text from the caller, and are recorded as `_OTHER`.
const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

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

/// Exports a server's spans, if traces are configured.
pub struct Tracer(Option<Exporter>);

impl Tracer {
    /// `role` is `coordinator` or `node`, and `instance` is the server's name in the traces.
    pub fn new(settings: Option<&TraceSettings>, role: &str, instance: &str, metrics: &Metrics) -> Self {
        Self(settings.map(|settings| {
            let (queue, exporter) = Exporter::new(&settings.url, otlp::resource(role, instance), metrics);
            RECORDER.get_or_init(|| Recorder { queue, sample_percent: settings.sample_percent });
            exporter
        }))
    }

    /// Adds a span to the requests of all routes.
    pub fn instrument(&self, router: Router) -> Router {
        router.layer(from_fn(in_span))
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
        if let Some(exporter) = self.0 {
            exporter.run(&stop).await;
        }
    }
}

async fn in_span(mut request: Request, next: Next) -> Response {
    // Removed, so that a forwarded request names this server's span as its parent.
    let parent = RECORDER.get().and_then(|_| SpanContext::parse(&request.headers_mut().remove(TRACE_PARENT)?));
    if parent.is_none() && is_routine(request.uri().path()) {
        return next.run(request).await;
    }
    let method = METHODS.into_iter().find(|known| *known == request.method().as_str()).unwrap_or("_OTHER");
    let route = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let span = info_span!(target: SPANS, "request", %method, route = route.map(tracing::field::display));
    with_recorder(&span, |recorder, span| {
        recorder.start(span, parent, Operation::Request { method, route: route.map(str::to_owned), status: None });
    });
    let response = next.run(request).instrument(span.clone()).await;
    with_recorder(&span, |recorder, span| recorder.end(span, Some(response.status())));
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
