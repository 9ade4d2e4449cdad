//! The span of each request, and OpenTelemetry traces, which the header `traceparent` links across servers.
//!
//! The log shows the fields of spans. A trace has only their names and a request's method, route pattern and status,
//! because ids, paths, queries, headers and error details can identify a patient or contain a token.

mod exporter;
mod layer;
#[cfg(test)]
mod tests;

pub use layer::{SPANS, trace_layer};

use crate::{FastPath, Metrics, external_requests, middleware::from_fn};
use axum::{
    Router,
    extract::{MatchedPath, Request},
    middleware::Next,
    response::Response,
};
use exporter::SpanQueue;
use http::HeaderValue;
use layer::IS_TRACING;
use microtome_proto::proxy::TRACE_PARENT;
use opentelemetry::{
    Context, KeyValue, global,
    propagation::TextMapPropagator as _,
    trace::{Status, TraceContextExt as _},
};
use opentelemetry_sdk::{
    Resource,
    propagation::TraceContextPropagator,
    trace::{Sampler, SdkTracerProvider},
};
use std::{
    collections::HashMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;
use tracing::{Instrument as _, info_span};
use tracing_opentelemetry::OpenTelemetrySpanExt as _;

// The only attributes that are exported, by their names in OpenTelemetry's conventions for HTTP servers.
const METHOD_KEY: &str = "http.request.method";
const ROUTE_KEY: &str = "http.route";
const STATUS_KEY: &str = "http.response.status_code";

/// Timeout of the last batch, which delays the server's exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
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
pub struct Tracer(Option<SdkTracerProvider>);

impl Tracer {
    /// `role` is `coordinator` or `node`, and `instance` is the server's name in the traces.
    pub fn new(settings: Option<&TraceSettings>, role: &str, instance: &str, metrics: &Metrics) -> Self {
        let Some(settings) = settings else { return Self(None) };
        let queue = match SpanQueue::new(&settings.url, metrics) {
            Ok(queue) => queue,
            Err(error) => {
                tracing::warn!(%error, "cannot export traces: unset the variables that begin with OTEL_EXPORTER_");
                return Self(None);
            }
        };
        let resource = Resource::builder_empty().with_service_name(format!("microtome-{role}")).with_attributes([
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new("service.instance.id", instance.to_owned()),
        ]);
        // The first server decides for all, so that traces are complete.
        let share = Sampler::TraceIdRatioBased(f64::from(settings.sample_percent) / 100.0);
        let provider = SdkTracerProvider::builder()
            .with_resource(resource.build())
            .with_sampler(Sampler::ParentBased(Box::new(share)))
            .with_span_processor(queue)
            .build();
        global::set_tracer_provider(provider.clone());
        IS_TRACING.store(true, Ordering::Relaxed);
        Self(Some(provider))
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
            let parent = request.headers().get(TRACE_PARENT).and_then(parse_parent);
            if parent.is_some_and(|parent| parent.span().span_context().is_sampled()) {
                None
            } else {
                fast_path(request)
            }
        })
    }

    /// Waits until `stop` is cancelled, and then sends the last spans to the collector.
    pub async fn export(self, stop: CancellationToken) {
        if let Some(provider) = self.0 {
            stop.cancelled().await;
            let _ = spawn_blocking(move || provider.shutdown_with_timeout(SHUTDOWN_TIMEOUT)).await;
        }
    }
}

/// Returns the `traceparent` for a request to another server of the cluster, if the current span is part of a trace.
pub fn trace_parent() -> Option<HeaderValue> {
    let mut headers = HashMap::new();
    TraceContextPropagator::new().inject(&mut headers);
    headers.remove(TRACE_PARENT)?.try_into().ok()
}

/// Reads `traceparent` without its companion `tracestate`, which is text from the caller and would be exported.
fn parse_parent(header: &HeaderValue) -> Option<Context> {
    let headers = HashMap::from([(TRACE_PARENT.to_owned(), header.to_str().ok()?.to_owned())]);
    let parent = TraceContextPropagator::new().extract_with_context(&Context::new(), &headers);
    Some(parent).filter(Context::has_active_span)
}

async fn in_span(mut request: Request, next: Next) -> Response {
    let is_tracing = IS_TRACING.load(Ordering::Relaxed);
    // Removed, so that a forwarded request names this server's span as its parent.
    let header = if is_tracing { request.headers_mut().remove(TRACE_PARENT) } else { None };
    let parent = header.as_ref().and_then(parse_parent);
    if parent.is_none() && is_routine(request.uri().path()) {
        return next.run(request).await;
    }
    let method = METHODS.into_iter().find(|known| *known == request.method().as_str()).unwrap_or("_OTHER");
    let route = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let span = info_span!(target: SPANS, "request", %method, route = route.map(tracing::field::display));
    if !is_tracing {
        return next.run(request).instrument(span).await;
    }
    if let Some(parent) = parent {
        // Fails only without the layer.
        let _ = span.set_parent(parent);
    }
    let trace = span.context();
    trace.span().update_name(route.map_or_else(|| method.to_owned(), |route| format!("{method} {route}")));
    trace.span().set_attribute(KeyValue::new(METHOD_KEY, method));
    trace.span().set_attributes(route.map(|route| KeyValue::new(ROUTE_KEY, route.to_owned())));
    let response = next.run(request).instrument(span.clone()).await;
    trace.span().set_attribute(KeyValue::new(STATUS_KEY, i64::from(response.status().as_u16())));
    if response.status().is_server_error() {
        trace.span().set_status(Status::error(""));
    }
    // A request ends with its response, although tasks that it has spawned may keep its span open.
    trace.span().end();
    response
}

/// Whether requests to this path are too frequent and uniform to start a trace, such as heartbeats.
fn is_routine(path: &str) -> bool {
    path.starts_with("/internal/") || ["/healthz", "/readyz", "/metrics"].contains(&path)
}
