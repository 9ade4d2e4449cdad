//! Collects the node statistics sent with each heartbeat.

use super::gauges::{self, LastReport};
use crate::{node::Node, storage::disk_set::Blobs};
use microtome_proto::{node::NodeReport, protocol::PROTOCOL};
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
};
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
    let (materials, stored) = node.store.blobs.totals();
    NodeReport {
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
        ..disk_figures(&node.store.blobs)
    }
}

/// Adds up the disks that take new data. A file system counts once.
fn disk_figures(blobs: &Blobs) -> NodeReport {
    let (mut sum, mut counted) = (NodeReport { disk_full: true, ..NodeReport::default() }, BTreeSet::new());
    for disk in blobs.disks() {
        if disk.is_draining() {
            sum.disk_promised += disk.blobs.totals().1;
        } else if counted.insert(disk.space.file_system.clone()) {
            match disk.space.refresh() {
                Ok(usage) => {
                    sum.disk_total += usage.total;
                    sum.disk_free += usage.free;
                }
                Err(error) => tracing::warn!(%error, "cannot determine the free space of a data folder"),
            }
            sum.disk_reserve = sum.disk_reserve.saturating_add(disk.space.reserve());
            sum.disk_promised = sum.disk_promised.saturating_add(disk.space.reserved_for_transfers());
            sum.disk_full &= disk.space.is_full();
        }
    }
    sum
}
