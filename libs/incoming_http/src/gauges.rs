//! Gauges that are computed when the metrics are scraped.

use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric as _},
    metrics::{MetricType, gauge::ConstGauge},
};
use std::fmt;

/// The gauges of one scrape. Names get the prefix `microtome_`, and each may be added only once.
pub struct Gauges<'a> {
    encoder: DescriptorEncoder<'a>,
    result: fmt::Result,
}

impl Gauges<'_> {
    /// Adds a gauge without labels.
    pub fn add(&mut self, name: &str, help: &str, value: impl TryInto<i64>) {
        let encoder = self.encoder.encode_descriptor(name, help, None, MetricType::Gauge);
        self.result = self.result.and(encoder.and_then(|encoder| gauge(value).encode(encoder)));
    }

    /// Adds a gauge with one series per row. A row has the values of `labels`, and the gauge's value.
    pub fn add_labelled<L: AsRef<str>, V: TryInto<i64>, const N: usize>(
        &mut self,
        name: &str,
        labels: [&str; N],
        help: &str,
        rows: impl IntoIterator<Item = ([L; N], V)>,
    ) {
        let encoder = self.encoder.encode_descriptor(name, help, None, MetricType::Gauge);
        self.result = self.result.and(encoder.and_then(|mut encoder| {
            rows.into_iter().try_for_each(|(values, value)| {
                let pairs: Vec<_> = labels.into_iter().zip(values.iter().map(AsRef::as_ref)).collect();
                gauge(value).encode(encoder.encode_family(&pairs)?)
            })
        }));
    }

    /// Adds the lengths of this server's queues, by name.
    pub fn add_queues<V: TryInto<i64>>(&mut self, queues: impl IntoIterator<Item = (&'static str, V)>) {
        let rows = queues.into_iter().map(|(queue, length)| ([queue], length));
        self.add_labelled("queue_length", ["queue"], "Items that wait in a queue", rows);
    }
}

fn gauge(value: impl TryInto<i64>) -> ConstGauge {
    ConstGauge::new(value.try_into().unwrap_or(i64::MAX))
}

/// Calls a function at each scrape.
pub(crate) struct GaugeCollector<F>(pub(crate) F);

impl<F> fmt::Debug for GaugeCollector<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GaugeCollector")
    }
}

impl<F: Fn(&mut Gauges<'_>) + Send + Sync + 'static> Collector for GaugeCollector<F> {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut gauges = Gauges { encoder, result: Ok(()) };
        self.0(&mut gauges);
        gauges.result
    }
}
