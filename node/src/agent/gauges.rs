//! The node's gauges. Disk figures come from the last heartbeat, so a scrape neither waits for the disk nor visits the
//! replicas. docs/reference/metrics.md lists every metric.

use crate::node::Node;
use microtome_incoming_http::Gauges;
use microtome_proto::{disk::Disk, node::NodeReport};
use parking_lot::Mutex;
use std::sync::{Arc, atomic::Ordering};

/// The report of the last heartbeat.
pub(super) type LastReport = Arc<Mutex<NodeReport>>;

pub(super) fn register(node: &Arc<Node>, last_report: LastReport) {
    node.metrics.describe_server("node");
    // The node owns its metrics, so a strong reference would be a cycle.
    let weak = Arc::downgrade(node);
    node.metrics.collect(move |gauges| {
        let report = last_report.lock().clone();
        add_disk(gauges, &report);
        add_each_disk(gauges, &report.disks);
        if let Some(node) = weak.upgrade() {
            add_load(gauges, &node);
        }
    });
}

fn add_disk(gauges: &mut Gauges<'_>, report: &NodeReport) {
    let help = "1 while another process has filled the disk and the node accepts no new data";
    gauges.add("disk_full", help, report.disk_full);
    gauges.add("damaged_replicas", "Damaged replicas that have not been repaired yet", report.damaged);
    let scrub_left = report.scrub.as_ref().map_or(0, |scrub| scrub.left);
    gauges.add("scrub_left_bytes", "Bytes left to read in the current scrub", scrub_left);
    // The disk has not been measured. Zeros would look like a full disk and distort the forecast.
    if report.disk_total == 0 {
        return;
    }
    gauges.add("disk_size_bytes", "Size of the node's disks", report.disk_total);
    gauges.add("disk_available_bytes", "Bytes available for new replicas", report.available_bytes());
    gauges.add("stored_bytes", "Bytes of the replicas on this node", report.stored);
    gauges.add("stored_replicas", "Replicas on this node", report.materials);
}

fn add_each_disk(gauges: &mut Gauges<'_>, disks: &[Disk]) {
    let states = disks.iter().map(|disk| ([disk.folder.as_str(), disk.state.as_str()], 1));
    gauges.add_labelled("data_folder_state", ["folder", "state"], "1 for the state of each disk", states);
    let mut add = |name, help, value: fn(&Disk) -> u64| {
        let in_use = disks.iter().filter(|disk| disk.state.is_in_use());
        gauges.add_labelled(name, ["folder"], help, in_use.map(|disk| ([disk.folder.as_str()], value(disk))));
    };
    add("data_folder_size_bytes", "Size of the disk", |disk| disk.size);
    add("data_folder_room_bytes", "Bytes of the disk that new replicas can take", |disk| disk.room);
    add("data_folder_stored_bytes", "Bytes of the replicas on the disk", |disk| disk.stored);
    add("data_folder_damaged_replicas", "Replicas that the disk has damaged in 30 days", |disk| disk.damaged);
}

fn add_load(gauges: &mut Gauges<'_>, node: &Node) {
    gauges.add("requests_active", "Requests in progress", node.requests_active.load(Ordering::Relaxed));
    gauges.add("run_slots", "Maximum number of concurrent runs", node.runs.limit());
    let (rendering, disk_reads) = node.pixels.queue_lengths();
    let checks = node.transfers.uploads.progress().iter().filter(|upload| upload.check.is_some()).count();
    gauges.add_queues([("rendering", rendering), ("disk_reads", disk_reads), ("upload_checks", checks)]);
}
