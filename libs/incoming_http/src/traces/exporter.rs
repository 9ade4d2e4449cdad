//! Sends spans to the collector in batches, without their fields. A request never waits for the collector: spans that
//! do not fit into the queue, or that the collector does not accept, are counted and dropped.

use super::{METHOD_KEY, ROUTE_KEY, STATUS_KEY};
use crate::{Metrics, external_requests::post_json};
use bytes::Bytes;
use http::{Request, Response};
use opentelemetry::{
    Context,
    trace::{SpanKind, Status},
};
use opentelemetry_http::{HttpClient, HttpError};
use opentelemetry_otlp::{ExporterBuildError, Protocol, RetryPolicy, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::{
    Resource,
    error::OTelSdkResult,
    trace::{BatchConfigBuilder, BatchSpanProcessor, Span, SpanData, SpanEvents, SpanExporter, SpanProcessor},
};
use prometheus_client::metrics::counter::Counter;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{runtime::Handle, sync::Semaphore};

/// Maximum number of spans that wait or are being sent.
const QUEUE_LEN_MAX: usize = 8192;
/// Time for more spans to join a batch.
const BATCH_DELAY: Duration = Duration::from_secs(1);
const EXPORT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct Counts {
    /// The free places in the queue. The library does not tell when it drops a span for lack of one.
    room: Semaphore,
    exported: Counter,
    dropped: Counter,
}

/// Accepts finished spans.
#[derive(Debug)]
pub(super) struct SpanQueue {
    batches: BatchSpanProcessor,
    counts: Arc<Counts>,
}

impl SpanQueue {
    pub(super) fn new(url: &str, metrics: &Metrics) -> Result<Self, ExporterBuildError> {
        let exported = Counter::default();
        let dropped = Counter::default();
        metrics.register(|registry| {
            registry.register("spans_exported", "Spans that the trace collector has accepted", exported.clone());
            registry.register("spans_dropped", "Spans that did not reach the trace collector", dropped.clone());
        });
        let counts = Arc::new(Counts { room: Semaphore::new(QUEUE_LEN_MAX), exported, dropped });
        let otlp = opentelemetry_otlp::SpanExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpJson)
            .with_endpoint(url)
            .with_http_client(Collector { runtime: Handle::current(), is_failing: AtomicBool::new(false) })
            .with_retry_policy(RetryPolicy::disabled())
            .build()?;
        let config = BatchConfigBuilder::default().with_max_queue_size(QUEUE_LEN_MAX).with_scheduled_delay(BATCH_DELAY);
        let batches = BatchSpanProcessor::new(CountingExporter { otlp, counts: Arc::clone(&counts) }, config.build());
        Ok(Self { batches, counts })
    }
}

impl SpanProcessor for SpanQueue {
    fn on_start(&self, _: &mut Span, _: &Context) {}

    fn on_end(&self, span: SpanData) {
        let Ok(place) = self.counts.room.try_acquire() else {
            self.counts.dropped.inc();
            return;
        };
        place.forget();
        self.batches.on_end(for_export(span));
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.batches.force_flush()
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.batches.shutdown_with_timeout(timeout)
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.batches.set_resource(resource);
    }
}

/// Removes all that the library has made of a span's fields: attributes, and for an error an event and a text.
fn for_export(mut span: SpanData) -> SpanData {
    span.attributes.retain(|attribute| [METHOD_KEY, ROUTE_KEY, STATUS_KEY].contains(&attribute.key.as_str()));
    span.events = SpanEvents::default();
    if matches!(span.status, Status::Error { .. }) {
        span.status = Status::error("");
    }
    // Otherwise only a field can set the kind, and the log would show it in each line.
    if span.attributes.iter().any(|attribute| attribute.key.as_str() == METHOD_KEY) {
        span.span_kind = SpanKind::Server;
    }
    span
}

#[derive(Debug)]
struct CountingExporter {
    otlp: opentelemetry_otlp::SpanExporter,
    counts: Arc<Counts>,
}

impl SpanExporter for CountingExporter {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let len = batch.len();
        let outcome = self.otlp.export(batch).await;
        let counter = if outcome.is_ok() { &self.counts.exported } else { &self.counts.dropped };
        counter.inc_by(len as u64);
        self.counts.room.add_permits(len);
        outcome
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.otlp.set_resource(resource);
    }
}

/// Calls the collector like any server outside the cluster, and so follows no redirect. It leaves out the library's
/// headers, which may have credentials from `OTEL_EXPORTER_OTLP_HEADERS` that are meant for another collector.
#[derive(Debug)]
struct Collector {
    /// The library's thread has none.
    runtime: Handle,
    /// Whether the last batch failed. An outage is logged once.
    is_failing: AtomicBool,
}

#[async_trait::async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let url = request.uri().to_string();
        let sending = async move { post_json(&url, request.into_body().into(), EXPORT_TIMEOUT).await };
        let outcome = match self.runtime.spawn(sending).await? {
            Ok((status, body)) if status.is_success() => Ok(Response::new(Bytes::from(body))),
            Ok((status, _)) => Err(format!("the collector responded with {status}")),
            Err(error) => Err(error),
        };
        let was_failing = self.is_failing.swap(outcome.is_err(), Ordering::Relaxed);
        match &outcome {
            Err(error) if !was_failing => {
                tracing::warn!(error, "cannot export traces: check the collector, and 'url' under [traces]");
            }
            Ok(_) if was_failing => tracing::info!("traces are exported again"),
            _ => {}
        }
        Ok(outcome?)
    }
}
