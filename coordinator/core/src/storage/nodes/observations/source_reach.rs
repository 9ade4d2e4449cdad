//! Which nodes reach a source. Like heartbeats, this is only in the leader's memory.

use crate::{
    data::records::sources::SourceRecord,
    storage::nodes::status::{NodeStatus, NodeStatuses},
};
use microtome_proto::{NodeId, internal::sources::Reach};
use std::collections::BTreeMap;

/// What the nodes have last said about one source.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceReach {
    pub(crate) nodes: BTreeMap<NodeId, Reach>,
    has_failed_scan: bool,
    /// The node whose scan is under way.
    scanning: Option<NodeId>,
}

impl SourceReach {
    pub fn note(&mut self, source: &SourceRecord, node: &NodeId, reach: Option<Reach>) {
        self.has_failed_scan = source.scans.failure().is_some();
        self.nodes.remove(node);
        self.nodes.extend(reach.map(|reach| (node.clone(), reach)));
        self.nodes.retain(|node, _| source.admits(node));
    }

    pub fn set_scanning(&mut self, node: Option<NodeId>) {
        self.scanning = node;
    }

    fn reaching(&self, statuses: &NodeStatuses<'_>) -> Vec<(&NodeId, &Reach)> {
        let mut nodes: Vec<_> = self.nodes.iter().collect();
        nodes.retain(|(node, reach)| reach.problem.is_none() && statuses.is(node, NodeStatus::is_up));
        nodes
    }

    /// If no node knows the source again, its files may all have moved, which only a scan can tell.
    fn candidates(&self, statuses: &NodeStatuses<'_>) -> Vec<(&NodeId, &Reach)> {
        let mut nodes = self.reaching(statuses);
        if nodes.iter().any(|(_, reach)| reach.is_familiar) {
            nodes.retain(|(_, reach)| reach.is_familiar);
        }
        nodes
    }

    pub(crate) fn keeper(&self, statuses: &NodeStatuses<'_>) -> Option<&NodeId> {
        // Nodes notice a rename at different times. A new keeper would not report what the last one has recorded.
        if let Some(scanning) = &self.scanning
            && self.reaching(statuses).iter().any(|(node, _)| *node == scanning)
        {
            return Some(scanning);
        }
        self.candidates(statuses).first().map(|(node, _)| *node)
    }

    pub(crate) fn readers(&self, statuses: &NodeStatuses<'_>) -> Vec<&NodeId> {
        let candidates = self.candidates(statuses).into_iter();
        candidates.filter(|(_, reach)| reach.is_familiar || !self.has_failed_scan).map(|(node, _)| node).collect()
    }
}
