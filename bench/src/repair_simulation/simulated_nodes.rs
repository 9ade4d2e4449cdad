//! Virtual nodes: disks are counters, and clones take as long as disk and network bandwidth dictate.

use std::collections::BTreeMap;

use microtome_proto::internal::{Heartbeat, Incoming};
use microtome_proto::node::NodeReport;
use microtome_proto::{Generation, MaterialId, NodeId};

/// Bytes per second of a node in each direction, shared by its clones.
pub(crate) const BANDWIDTH: u64 = 256 << 20;
/// How much slower a slow node is.
pub(crate) const SLOWDOWN: u64 = 10;

/// A clone in progress.
#[derive(Debug)]
pub(crate) struct Pull {
    pub(crate) generation: Generation,
    pub(crate) size: u64,
    pub(crate) offset: u64,
    pub(crate) sources: Vec<usize>,
}

/// A virtual node.
#[derive(Debug)]
pub(crate) struct VirtualNode {
    pub(crate) id: NodeId,
    /// Whether the node is running and reachable.
    pub(crate) is_up: bool,
    /// Bytes per second.
    pub(crate) bandwidth: u64,
    pub(crate) disk_total: u64,
    /// Bytes in complete replicas.
    pub(crate) stored: u64,
    pub(crate) materials: u64,
    pub(crate) pulls: BTreeMap<MaterialId, Pull>,
    /// Whether the node's orders may have changed since it last fetched them.
    pub(crate) needs_orders: bool,
}

impl VirtualNode {
    /// Fraction of the disk used by complete replicas.
    pub(crate) fn used(&self) -> f64 {
        self.stored as f64 / self.disk_total as f64
    }

    fn report(&self) -> NodeReport {
        let arrived: u64 = self.pulls.values().map(|pull| pull.offset).sum();
        let reserved = self.pulls.values().map(|pull| pull.size - pull.offset).sum();
        NodeReport {
            disk_total: self.disk_total,
            disk_free: self.disk_total.saturating_sub(self.stored + arrived),
            disk_promised: reserved,
            stored: self.stored,
            materials: self.materials,
            ..NodeReport::default()
        }
    }

    pub(crate) fn heartbeat(&self) -> Heartbeat {
        let incoming = |(material, pull): (&MaterialId, &Pull)| Incoming {
            material: material.clone(),
            generation: pull.generation,
            offset: pull.offset,
            check: None,
        };
        Heartbeat {
            instance: String::new(),
            report: self.report(),
            incoming: self.pulls.iter().map(incoming).collect(),
            ..Heartbeat::default()
        }
    }
}

pub(crate) struct CompletedClone {
    pub(crate) nth: usize,
    pub(crate) material: MaterialId,
    pub(crate) generation: Generation,
    pub(crate) size: u64,
}

/// Advances all clones by `elapsed_ms`. Returns the completed clones and the bytes transferred.
pub(crate) fn advance(nodes: &mut [VirtualNode], elapsed_ms: u64) -> (Vec<CompletedClone>, u64) {
    let mut readers = vec![0u64; nodes.len()];
    for pull in nodes.iter().filter(|node| node.is_up).flat_map(|node| node.pulls.values()) {
        pull.sources.iter().for_each(|&source| readers[source] += 1);
    }
    // Bandwidth that each node offers per reader.
    let send_rates: Vec<u64> = nodes
        .iter()
        .zip(&readers)
        .map(|(node, &readers)| if node.is_up { node.bandwidth / readers.max(1) } else { 0 })
        .collect();
    let (mut arrived, mut moved) = (Vec::new(), 0);
    for (nth, node) in nodes.iter_mut().enumerate().filter(|(_, node)| node.is_up && !node.pulls.is_empty()) {
        let receive_rate = node.bandwidth / node.pulls.len() as u64;
        for (material, pull) in &mut node.pulls {
            let send_rate: u64 = pull.sources.iter().map(|&source| send_rates[source]).sum();
            let step = (receive_rate.min(send_rate) * elapsed_ms / 1_000).min(pull.size - pull.offset);
            pull.offset += step;
            moved += step;
            node.needs_orders |= send_rate == 0;
            if pull.offset == pull.size {
                let (material, generation, size) = (material.clone(), pull.generation, pull.size);
                arrived.push(CompletedClone { nth, material, generation, size });
            }
        }
        node.pulls.retain(|_, pull| pull.offset < pull.size);
    }
    for CompletedClone { nth, size, .. } in &arrived {
        nodes[*nth].stored += size;
        nodes[*nth].materials += 1;
    }
    (arrived, moved)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn node(nth: u64, bandwidth: u64) -> VirtualNode {
        VirtualNode {
            id: NodeId::from_counter(nth),
            is_up: true,
            bandwidth,
            disk_total: 1_000,
            stored: 0,
            materials: 0,
            pulls: BTreeMap::new(),
            needs_orders: false,
        }
    }

    #[test]
    fn clones_share_the_bandwidth_of_both_ends() {
        let mut nodes = [node(1, 100), node(2, 100), node(3, 10)];
        let mut pull = |nth: usize, id: &str, size| {
            let pull = Pull { generation: Generation(1), size, offset: 0, sources: vec![0] };
            nodes[nth].pulls.insert(id.parse().unwrap(), pull);
        };
        pull(1, "m-a", 300);
        pull(2, "m-b", 10);
        // The first node gives 50 to each; the third takes no more than 10.
        let (arrived, moved) = advance(&mut nodes, 1_000);
        assert_eq!((arrived.len(), moved, nodes[2].stored), (1, 60, 10));
        let (arrived, moved) = advance(&mut nodes, 1_000);
        assert_eq!((arrived.len(), moved), (0, 100));
        nodes[0].is_up = false;
        assert_eq!(advance(&mut nodes, 1_000).1, 0);
        assert!(nodes[1].needs_orders, "the node should request new sources");
    }
}
