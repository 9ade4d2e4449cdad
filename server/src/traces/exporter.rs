//! Sends spans to the collector in batches. A request never waits for the collector: spans that do not fit into the
//! queue, or that the collector does not accept, are counted and dropped.

use super::{otlp, span::SpanData};
use crate::{Metrics, external_requests::post_json};
use prometheus_client::metrics::counter::Counter;
use serde_json::Value;
use std::time::Duration;
use tokio::{sync::mpsc, time::sleep};
use tokio_util::sync::CancellationToken;

/// Maximum number of queued spans, and so of spans in one batch.
const QUEUE_LEN_MAX: usize = 4096;
/// Time for more spans to join a batch.
const BATCH_DELAY: Duration = Duration::from_secs(1);
const EXPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout of the last batch, which delays the server's exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// Accepts finished spans.
#[derive(Clone)]
pub(super) struct SpanQueue {
    sender: mpsc::Sender<SpanData>,
    dropped: Counter,
}

impl SpanQueue {
    pub(super) fn push(&self, span: SpanData) {
        if self.sender.try_send(span).is_err() {
            self.dropped.inc();
        }
    }
}

pub(super) struct Exporter {
    url: String,
    resource: Value,
    receiver: mpsc::Receiver<SpanData>,
    batch: Vec<SpanData>,
    exported: Counter,
    dropped: Counter,
    /// Whether the last batch failed. An outage is logged once.
    is_failing: bool,
}

impl Exporter {
    pub(super) fn new(url: &str, resource: Value, metrics: &Metrics) -> (SpanQueue, Self) {
        let (sender, receiver) = mpsc::channel(QUEUE_LEN_MAX);
        let (exported, dropped) = (Counter::default(), Counter::default());
        metrics.register(|registry| {
            registry.register("spans_exported", "Spans that the trace collector has accepted", exported.clone());
            registry.register("spans_dropped", "Spans that did not reach the trace collector", dropped.clone());
        });
        let queue = SpanQueue { sender, dropped: dropped.clone() };
        let url = url.to_owned();
        (queue, Self { url, resource, receiver, batch: Vec::new(), exported, dropped, is_failing: false })
    }

    pub(super) async fn run(mut self, stop: &CancellationToken) {
        stop.run_until_cancelled(async {
            while self.receiver.recv_many(&mut self.batch, 1).await > 0 {
                sleep(BATCH_DELAY).await;
                self.send_queued(EXPORT_TIMEOUT).await;
            }
        })
        .await;
        self.send_queued(SHUTDOWN_TIMEOUT).await;
    }

    async fn send_queued(&mut self, timeout: Duration) {
        while self.batch.len() < QUEUE_LEN_MAX
            && let Ok(span) = self.receiver.try_recv()
        {
            self.batch.push(span);
        }
        let batch = std::mem::take(&mut self.batch);
        if batch.is_empty() {
            return;
        }
        let failure = match post_json(&self.url, otlp::encode(&self.resource, &batch), timeout).await {
            Ok((status, _)) if status.is_success() => None,
            Ok((status, _)) => Some(format!("the collector responded with {status}")),
            Err(error) => Some(error),
        };
        match (&failure, self.is_failing) {
            (Some(error), false) => {
                tracing::warn!(error, "cannot export traces: check the collector, and 'url' under [traces]");
            }
            (None, true) => tracing::info!("traces are exported again"),
            _ => {}
        }
        self.is_failing = failure.is_some();
        let counter = if self.is_failing { &self.dropped } else { &self.exported };
        counter.inc_by(batch.len() as u64);
    }
}
