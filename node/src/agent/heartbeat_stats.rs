//! Collects the node statistics sent with each heartbeat.

use super::gauges::{self, LastReport};
use crate::node::Node;
use microtome_proto::{node::NodeReport, protocol::PROTOCOL};
use parking_lot::Mutex;
use std::sync::{Arc, atomic::Ordering};
use sysinfo::System;

/// Samples system statistics. CPU usage is averaged since the previous sample.
pub(super) struct StatsReporter {
    node: Arc<Node>,
    system: Arc<Mutex<System>>,
    last_report: LastReport,
}

impl StatsReporter {
    pub(super) fn new(node: Arc<Node>) -> Self {
        let last_report = LastReport::default();
        gauges::register(&node, Arc::clone(&last_report));
        Self { node, system: Arc::new(Mutex::new(System::new())), last_report }
    }

    /// Returns the current report. Unavailable values are zero.
    pub(super) async fn report(&self) -> NodeReport {
        let (node, system) = (Arc::clone(&self.node), Arc::clone(&self.system));
        let sampling = tokio::task::spawn_blocking(move || sample(&node, &mut system.lock()));
        let report = sampling.await.unwrap_or_default();
        self.last_report.lock().clone_from(&report);
        report
    }
}

fn sample(node: &Node, system: &mut System) -> NodeReport {
    system.refresh_cpu_usage();
    system.refresh_memory();
    let usage = node.store.space.refresh();
    if let Err(error) = &usage {
        tracing::warn!(%error, "cannot determine the free space of the data folder");
    }
    let (materials, stored) = node.store.blobs.totals();
    NodeReport {
        disk_total: usage.as_ref().map_or(0, |usage| usage.total),
        disk_free: usage.as_ref().map_or(0, |usage| usage.free),
        disk_reserve: node.store.space.reserve(),
        disk_promised: node.store.space.reserved_for_transfers(),
        disk_full: node.store.space.is_full(),
        stored,
        materials,
        damaged: node.store.blobs.damaged().len() as u64,
        unknown_copies: node.recovery.unknown_count(),
        mended: node.store.blobs.repair_context().repaired_groups().get(),
        scrub: node.scrub.report(stored),
        cpu: f64::from(system.global_cpu_usage() / 100.0).clamp(0.0, 1.0),
        memory_total: system.total_memory(),
        memory_free: system.available_memory(),
        load: System::load_average().one,
        requests_active: node.requests_active.load(Ordering::Relaxed),
        protocol: PROTOCOL,
        runs_max: u32::try_from(node.runs.limit()).ok(),
        programs: Some(Box::new(node.runs.capacity())),
        tiles_served: node.tiles_served.load(Ordering::Relaxed),
        uptime_s: node.started.elapsed().as_secs(),
    }
}
