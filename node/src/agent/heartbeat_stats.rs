//! Collects the node statistics sent with each heartbeat.

use super::{
    disk_reports,
    gauges::{self, LastReport},
    processor_use::ProcessorUse,
};
use crate::{
    node::Node,
    storage::disk_set::{Blobs, Disk},
};
use futures_util::future::join_all;
use microtome_proto::{
    internal::node_credentials::{NodeNews, ServerUrls},
    node::NodeReport,
    protocol::PROTOCOL,
};
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};
use sysinfo::System;

/// A disk that takes longer to tell its free space is reported with the last figures.
const SPACE_WAIT: Duration = Duration::from_millis(100);
/// Time between two questions for the other nodes' addresses. It grows with their number, as the answer does.
const URLS_INTERVAL: Duration = Duration::from_millis(500);

/// Samples system statistics. CPU usage is averaged since the previous sample.
pub(super) struct StatsReporter {
    node: Arc<Node>,
    processors: Arc<Mutex<ProcessorUse>>,
    last_report: LastReport,
    asked_for_urls: Option<Instant>,
    other_urls: usize,
}

impl StatsReporter {
    pub(super) fn new(node: Arc<Node>) -> Self {
        let last_report = LastReport::default();
        gauges::register(&node, Arc::clone(&last_report));
        Self { node, processors: Arc::default(), last_report, asked_for_urls: None, other_urls: 0 }
    }

    pub(super) fn news(&mut self) -> NodeNews {
        let disks = self.node.store.blobs.disks();
        let mut news =
            NodeNews { has_sick_disk: disks.iter().any(|disk| disk.layout.latency.is_sick()), ..NodeNews::default() };
        news.has_lost_its_disks = disks.iter().all(|disk| disk.has_vanished.load(Ordering::Relaxed));
        news.connection_limit = microtome_incoming_http::reached_connection_limit();
        news.failed_calls = self.node.calls.failed_calls();
        news.room_lacking = disks.iter().map(|disk| disk.space.lacking()).fold(0, u64::saturating_add);
        if disks.len() > 1 {
            news.file_size_max = disks.iter().filter(|disk| !disk.is_draining()).map(|disk| disk.space.room()).max();
        }
        let interval = URLS_INTERVAL * (1 + self.other_urls as u32 / 4);
        if self.asked_for_urls.is_none_or(|at| at.elapsed() >= interval) {
            self.asked_for_urls = Some(Instant::now());
            news.wants_urls = true;
        }
        news
    }

    pub(super) fn take_urls(&mut self, urls: &ServerUrls) {
        self.other_urls = urls.of_other_nodes.len();
        self.node.other_hosts.set(urls);
    }

    /// Returns the current report. Unavailable values are zero.
    pub(super) async fn report(&self) -> NodeReport {
        join_all(self.node.store.blobs.disks().iter().map(refresh_space)).await;
        let node = Arc::clone(&self.node);
        let processors = Arc::clone(&self.processors);
        let sampling = tokio::task::spawn_blocking(move || sample(&node, &mut processors.lock()));
        let report = sampling.await.unwrap_or_default();
        self.last_report.lock().clone_from(&report);
        report
    }
}

fn sample(node: &Node, processors: &mut ProcessorUse) -> NodeReport {
    let mut system = System::new();
    system.refresh_memory();
    let disks = disk_reports::of_all(&node.store);
    let stored = disks.iter().map(|disk| disk.stored).sum();
    NodeReport {
        stored,
        materials: disks.iter().map(|disk| disk.replicas).sum(),
        disks,
        damaged: node.store.blobs.damaged().len() as u64,
        unknown_copies: node.recovery.unknown_count(),
        mended: node.store.blobs.repair_context().repaired_groups().get(),
        scrub: node.scrub.report(stored),
        cpu: processors.sample(),
        memory_total: system.total_memory().min(crate::memory_limit::limit()),
        memory_free: system.available_memory().min(crate::memory_limit::unused()),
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

async fn refresh_space(disk: &Arc<Disk>) {
    let space = Arc::clone(&disk.space);
    let refresh = move || {
        if let Err(error) = space.refresh() {
            tracing::warn!(%error, "cannot determine the free space of a data folder");
        }
        None
    };
    disk.space_probe.run_within(SPACE_WAIT, refresh).await;
}

/// Adds up the disks that take new data. A file system counts once.
fn disk_figures(blobs: &Blobs) -> NodeReport {
    let (mut sum, mut counted) = (NodeReport { disk_full: true, ..NodeReport::default() }, BTreeSet::new());
    for disk in blobs.disks() {
        if disk.is_draining() {
            sum.disk_promised += disk.blobs.totals().1;
        } else if counted.insert(disk.space.file_system.clone()) {
            let usage = disk.space.last_usage();
            sum.disk_total += usage.total;
            sum.disk_free += usage.free;
            sum.disk_reserve = sum.disk_reserve.saturating_add(disk.space.reserve());
            sum.disk_promised = sum.disk_promised.saturating_add(disk.space.reserved_for_transfers());
            sum.disk_full &= disk.space.is_full();
        }
    }
    sum
}
