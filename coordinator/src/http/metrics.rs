//! Coordinator metrics, collected at scrape time.

use super::App;
use crate::core::{state::reader::StateError, views::ClusterSnapshot};
use microtome_server::Metrics;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric as _},
    metrics::gauge::ConstGauge,
};
use std::{
    fmt,
    sync::{Arc, Weak},
};

pub(super) fn register(metrics: &Metrics, app: &Arc<App>) {
    let gauges = Gauges(Arc::downgrade(app));
    metrics.register(|registry| registry.register_collector(Box::new(gauges)));
}

/// Holds a weak reference so that it does not keep the server alive.
struct Gauges(Weak<App>);

impl fmt::Debug for Gauges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Gauges")
    }
}

impl Collector for Gauges {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(app) = self.0.upgrade() else { return Ok(()) };
        let (term, applied) = app.group.position();
        let leads = app.group.leads_in_term().is_some();
        let mut gauges = vec![
            ("raft_term", "Raft's term", term),
            ("raft_is_leader", "1 if this coordinator is the leader", u64::from(leads)),
            ("raft_last_applied", "Index of the last log entry applied", applied),
            ("passwords_hashed", "Passwords hashed since the start", app.passwords.computed()),
        ];
        // Only the leader receives heartbeats.
        let read = |snapshot: ClusterSnapshot<'_>| {
            Ok::<_, StateError>((snapshot.overview()?, snapshot.observations.clock_offset_max_ms()))
        };
        if leads && let Ok((overview, clocks_ms)) = app.read_local(read) {
            gauges.extend([
                ("nodes", "Nodes that belong to the cluster", overview.nodes),
                ("nodes_up", "Nodes that are up", overview.nodes_up),
                ("nodes_clock_offset_max_ms", "Largest clock offset of any node, in milliseconds", clocks_ms),
                ("materials", "Materials", overview.materials),
                ("materials_bytes", "Bytes of materials, each counted once", overview.bytes),
            ]);
        }
        if let Some(healing) = app.control.last_repair_status() {
            gauges.extend([
                ("healing_materials", "Under-replicated materials", healing.materials),
                ("healing_copies", "Clones in progress", healing.copies),
                ("healing_bytes_left", "Bytes still to copy", healing.bytes_left),
            ]);
        }
        let gauges =
            gauges.into_iter().map(|(name, help, value)| (name, help, i64::try_from(value).unwrap_or(i64::MAX)));
        let offset_ms = app.control.coordinator_clock_offset(app.group.id()).unwrap_or(0);
        let clock = ("clock_offset_ms", "Milliseconds that this clock is ahead of most servers'", offset_ms);
        for (name, help, value) in gauges.chain([clock]) {
            let gauge = ConstGauge::new(value);
            gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)?;
        }
        Ok(())
    }
}
