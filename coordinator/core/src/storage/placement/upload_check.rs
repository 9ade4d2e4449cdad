//! Keeps uploads from a node that lacks the cluster's upload check.
//!
//! The cluster has a check as long as one member has. That is in the member's record, so it counts while the member is
//! down.

use super::{
    layout::Layout,
    room::{NodeRoom, Room},
};
use crate::nodes::{records::NodeRecord, status::NodeStatus};
use microtome_proto::node::UPLOAD_CHECK_LABEL;

impl NodeRecord {
    pub(crate) fn checks_uploads(&self) -> bool {
        self.labels.contains_key(UPLOAD_CHECK_LABEL)
    }
}

impl Layout {
    /// A node of version 0.9.0 does not tell whether it has a check. It takes uploads only if no newer node can.
    pub(crate) fn lacks_upload_check(&self, node: &NodeStatus<'_>) -> bool {
        self.has_upload_check && !node.record.checks_uploads() && !node.lacks_second_copies()
    }
}

impl<'a> Room<'a> {
    /// Returns the nodes that can receive an upload, or join its parts. The others still take replicas.
    pub(crate) fn taking_uploads(&self) -> impl Iterator<Item = &NodeRoom<'a>> {
        self.accepting_work().filter(|node| !self.layout.lacks_upload_check(node.status))
    }
}
