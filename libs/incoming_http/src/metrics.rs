//! Metrics in the OpenMetrics text format, served at `/metrics`.

use crate::gauges::{GaugeCollector, Gauges};
use axum::{
    extract::{MatchedPath, Request, State},
    http::header,
    middleware::Next,
    response::{IntoResponse, Response},
};
use microtome_proto::{Code, Problem};
use prometheus_client::{
    encoding::{EncodeLabelSet, text::encode},
    metrics::{counter::Counter, family::Family, histogram::Histogram},
    registry::Registry,
};
use std::{
    sync::{Arc, Mutex},
    time::Instant,
};

/// Labels of a request: the route's pattern, never the path, so that their number stays small.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RouteLabels {
    route: String,
    status: u16,
}

/// Label of a request's duration. It omits the status, because each histogram has many series.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DurationLabels {
    route: String,
}

/// Returns a histogram for durations from 0.1 ms to 10 s.
pub fn duration_histogram() -> Histogram {
    Histogram::new([0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0])
}

/// The server's metrics. Clones share them.
#[derive(Clone)]
pub struct Metrics {
    registry: Arc<Mutex<Registry>>,
    requests: Family<RouteLabels, Counter>,
    seconds: Family<DurationLabels, Histogram>,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("microtome");
        let requests = Family::default();
        let seconds: Family<_, _> = Family::new_with_constructor(duration_histogram);
        registry.register("http_requests", "Requests handled, by route and status", requests.clone());
        registry.register("http_request_seconds", "Time until the response headers are ready", seconds.clone());
        Self { registry: Arc::new(Mutex::new(registry)), requests, seconds }
    }
}

impl Metrics {
    /// Registers a component's metrics.
    pub fn register(&self, add: impl FnOnce(&mut Registry)) {
        add(&mut self.registry.lock().unwrap_or_else(std::sync::PoisonError::into_inner));
    }

    /// Calls `add` at each scrape, on a thread that may block. Its cost must not grow with the number of materials.
    pub fn collect(&self, add: impl Fn(&mut Gauges<'_>) + Send + Sync + 'static) {
        self.register(|registry| registry.register_collector(Box::new(GaugeCollector(add))));
    }

    /// Adds the server's role and version.
    pub fn describe_server(&self, role: &'static str) {
        self.collect(move |gauges| {
            let row = ([role, env!("CARGO_PKG_VERSION")], 1);
            gauges.add_labelled("build_info", ["role", "version"], "The server's role and version", [row]);
        });
    }

    /// Handler of `GET /metrics`.
    pub async fn render(State(metrics): State<Self>) -> Response {
        let encoding = tokio::task::spawn_blocking(move || {
            let mut text = String::new();
            let registry = metrics.registry.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            encode(&mut text, &registry).map(|()| text)
        });
        let Ok(Ok(text)) = encoding.await else {
            return Problem::new(Code::Internal, "the metrics cannot be collected").into_response();
        };
        ([(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")], text).into_response()
    }

    /// Returns the metrics for a route's 200 responses, for the fast path, which bypasses the middleware.
    pub fn route(&self, route: &str) -> RouteMetrics {
        let labels = RouteLabels { route: route.to_owned(), status: 200 };
        let seconds = self.seconds.get_or_create_owned(&DurationLabels { route: route.to_owned() });
        RouteMetrics { requests: self.requests.get_or_create_owned(&labels), seconds }
    }

    /// Middleware that counts and times requests.
    pub async fn count(State(metrics): State<Self>, request: Request, next: Next) -> Response {
        let route = request.extensions().get::<MatchedPath>().map_or("none", MatchedPath::as_str).to_owned();
        let start = Instant::now();
        let response = next.run(request).await;
        let labels = DurationLabels { route };
        metrics.seconds.get_or_create(&labels).observe(start.elapsed().as_secs_f64());
        metrics.requests.get_or_create(&RouteLabels { route: labels.route, status: response.status().as_u16() }).inc();
        response
    }
}

/// Counts and times the 200 responses of one route.
#[derive(Debug, Clone)]
pub struct RouteMetrics {
    requests: Counter,
    seconds: Histogram,
}

impl RouteMetrics {
    /// Records a request that started at `start`.
    pub fn count(&self, start: Instant) {
        self.seconds.observe(start.elapsed().as_secs_f64());
        self.requests.inc();
    }
}
